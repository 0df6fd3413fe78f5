package topicconfig

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// coarseKeys are defaults of topic keys in larger units, sorted so that the finer unit, which takes
// precedence, comes first.
var coarseKeys = []BrokerKey{
	{Name: "log.retention.minutes", Type: Int, Scope: ClusterWide, Topic: "retention.ms", unitMs: 60_000, Doc: "Default of retention.ms in minutes, unless log.retention.ms is set."},
	{Name: "log.retention.hours", Type: Int, Default: "168", Scope: ClusterWide, Topic: "retention.ms", unitMs: 3_600_000, Doc: "Default of retention.ms in hours, unless log.retention.ms or log.retention.minutes is set."},
	{Name: "log.roll.hours", Type: Int, Default: "168", Scope: ClusterWide, Topic: "segment.ms", unitMs: 3_600_000, Doc: "Default of segment.ms in hours, unless log.roll.ms is set."},
}

// defaultKey returns the row of the broker key that is the default of a topic key. It is dynamic
// only if the value changes what a topic does.
func defaultKey(k *Key) BrokerKey {
	b := BrokerKey{Name: k.Synonym, Type: k.Type, Default: k.Default, Topic: k.Name, Doc: "Default of " + k.Name + ". " + k.Doc}
	if k.Honoured != NoEffect && k.Honoured != Inherent && k.Name != "min.insync.replicas" {
		b.Scope = ClusterWide
	}
	return b
}

// Synonyms returns the broker keys that can give a topic key its default, in order of precedence.
func (k *Key) Synonyms() []string {
	if k.Synonym == "" {
		return nil
	}
	names := []string{k.Synonym}
	for i := range coarseKeys {
		if coarseKeys[i].Topic == k.Name {
			names = append(names, coarseKeys[i].Name)
		}
	}
	return names
}

// TopicValue validates a value of the default of a topic key, and returns it in that key's unit.
func (k *BrokerKey) TopicValue(value string) (string, error) {
	if k.unitMs != 0 {
		low := int64(1)
		if k.Topic == "retention.ms" {
			low = Unlimited
		}
		n, err := parseInt(value, low, maxInt)
		if err != nil {
			return "", &Error{Key: k.Name, Reason: err.Error()}
		}
		value = strconv.FormatInt(max(n*k.unitMs, Unlimited), 10)
	}
	c := defaults
	row, _ := Lookup(k.Topic)
	if err := row.set(&c, value); err != nil {
		return "", &Error{Key: k.Name, Reason: err.Error()}
	}
	if c.RetentionMs == 0 { // As in Kafka: it would delete the records of all topics.
		return "", &Error{Key: k.Name, Reason: "the value must be at least 1, or -1 for no limit"}
	}
	return strings.TrimSpace(value), nil
}

// Inherited returns the values that topics inherit from a cluster's defaults, by topic key. It skips
// the values that this version does not understand.
func Inherited(cluster iter.Seq2[string, string]) map[string]string {
	stored, out := maps.Collect(cluster), make(map[string]string)
	for i := range table {
		for _, name := range slices.Backward(table[i].Synonyms()) {
			k, _ := LookupBroker(name)
			if value, ok := stored[name]; ok && k.Scope != Static {
				if v, err := k.TopicValue(value); err == nil {
					out[k.Topic] = v
				}
			}
		}
	}
	return out
}
