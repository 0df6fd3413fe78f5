package metafsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/topicconfig"
)

// Defaults are the cluster-wide values of dynamic broker keys. They are immutable. Only Overrides
// is replicated state; the rest is derived.
type Defaults struct {
	Overrides []Override // sorted by key
	topicconfig.Dynamic

	inherited map[string]string   // by topic key
	topic     *topicconfig.Config // of a topic without overrides
}

var noDefaults = Defaults{topic: &defaultConfig}

// newDefaults returns nil if there are no overrides.
func newDefaults(os []Override) *Defaults {
	if len(os) == 0 {
		return nil
	}
	d := &Defaults{Overrides: os, Dynamic: noDefaults.With(Pairs(os)), inherited: topicconfig.Inherited(Pairs(os))}
	d.topic = new(topicconfig.Resolve(maps.All(d.inherited))) // Each key has a field of its own, so order does not matter.
	return d
}

// Defaults returns the cluster's defaults. It never returns nil.
func (i *Image) Defaults() *Defaults { return cmp.Or(i.defaults, &noDefaults) }

// Override returns the value of a broker key that is set for the cluster.
func (d *Defaults) Override(key string) (string, bool) { return overrideOf(d.Overrides, key) }

// Inherited returns the value that a topic key gets from the defaults, unless the topic overrides
// it. Internal topics inherit nothing. t may be nil, for any other topic.
func (d *Defaults) Inherited(t *Topic, key string) (string, bool) {
	v, ok := d.inherited[key]
	return v, ok && (t == nil || !t.Internal)
}

const cleanupPolicy = "cleanup.policy"

// setDefaults replaces the defaults and derives the configuration of all topics again.
//
// A default cleanup policy that adds deletion or compaction would remove records that their owners
// expect to stay. The topics that inherit the former policy therefore keep it, as an override.
func (d *draft) setDefaults(os []Override) Result {
	before := d.image.Defaults()
	d.image.defaults = newDefaults(os)
	after := d.image.Defaults()
	if *before.topic == *after.topic {
		return Result{}
	}
	var keep []Override
	if after.topic.Cleanup&^before.topic.Cleanup != 0 {
		former, ok := before.Override(topicconfig.DefaultCleanupPolicy)
		if !ok {
			former = "delete"
		}
		keep = []Override{{Key: cleanupPolicy, Value: former}}
	}
	for _, old := range d.image.SortedTopics() {
		t := *old
		if _, own := t.Override(cleanupPolicy); keep != nil && !own && !t.Internal {
			if t.Overrides = alterOverrides(t.Overrides, keep, nil); !validOverrides(t.Overrides) {
				return refuse(kerr.InvalidConfig, "the configuration of topic '%s' is too large to keep its cleanup.policy", t.Name)
			}
		}
		if t.deriveConfig(&d.image); *t.Config != *old.Config || !slices.Equal(t.Overrides, old.Overrides) {
			d.putTopic(&t)
		}
	}
	return Result{}
}

// checkDefaults validates the keys that were set, and that the result is consistent.
func checkDefaults(i *Image, set []Override) Result {
	d := i.Defaults()
	for _, o := range set {
		k, _ := topicconfig.LookupBroker(o.Key)
		k.Name = o.Key
		if err := k.Check(o.Value); err != nil {
			return refuse(kerr.InvalidConfig, "%s", err.Error())
		}
		var reason string
		switch c := d.topic; {
		case o.Key == topicconfig.DefaultFactor:
			_, _, reason = ResolveFactor(d.Factor.Value, len(i.brokers))
		case o.Key == "num.partitions" && d.Partitions.Value > MaxPartitions:
			reason = fmt.Sprintf("a topic can have at most %d partitions", MaxPartitions)
		case (k.Topic == "min.compaction.lag.ms" || k.Topic == "max.compaction.lag.ms") && c.MinCompactionLagMs > c.MaxCompactionLagMs:
			reason = "log.cleaner.min.compaction.lag.ms must be no more than log.cleaner.max.compaction.lag.ms"
		}
		if reason != "" {
			return refuse(kerr.InvalidConfig, "%s", (&topicconfig.Error{Key: o.Key, Reason: reason}).Error())
		}
	}
	return Result{}
}
