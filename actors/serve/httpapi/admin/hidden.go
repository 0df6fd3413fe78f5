package admin

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/chaos"
	"chronik/actors/serve/httpapi"
	"chronik/protocol/adminapi"
)

// filter removes hidden names from responses. Its methods never modify their arguments.
type filter httpapi.Hidden

func hiddenFrom(r *http.Request) filter { return filter(httpapi.HiddenFrom(r)) }

// hiddenName replaces a name where the entry that holds it must remain.
const hiddenName = "(hidden)"

func (h filter) topic(name string) bool { return h != nil && h(kmsg.ACLResourceTypeTopic, name) }

func (h filter) group(name string) bool { return h != nil && h(kmsg.ACLResourceTypeGroup, name) }

// without returns a copy of all without the elements that are hidden.
func without[T any](all []T, hidden func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), hidden)
}

// partitionInText matches the topic in an actor's path, partition/TOPIC/0, and in a description,
// partition TOPIC-0.
var partitionInText = regexp.MustCompile(`partition(?:/([\w.-]+)| ([\w.-]+)-\d+\b)`)

// text replaces the hidden topics in the partition names of a text.
func (h filter) text(s string) string {
	if h == nil {
		return s
	}
	return partitionInText.ReplaceAllStringFunc(s, func(match string) string {
		groups := partitionInText.FindStringSubmatch(match)
		topic := groups[1] + groups[2]
		if !h.topic(topic) {
			return match
		}
		const start = len("partition/")
		return match[:start] + hiddenName + match[start+len(topic):]
	})
}

func (h filter) texts(all []string) []string {
	all = slices.Clone(all)
	for i := range all {
		all[i] = h.text(all[i])
	}
	return all
}

func (h filter) cluster(c *adminapi.Cluster) *adminapi.Cluster {
	if h == nil || c == nil {
		return c
	}
	out := *c
	out.Moves = slices.Clone(c.Moves)
	for i := range out.Moves {
		if m := &out.Moves[i]; h.topic(m.Topic) {
			m.Topic, m.Problem = hiddenName, strings.ReplaceAll(m.Problem, m.Topic, hiddenName)
		}
	}
	return &out
}

func (h filter) overview(o *adminapi.Overview) *adminapi.Overview {
	out := *o
	out.Cluster, out.Findings = h.cluster(o.Cluster), h.findings(o.Findings)
	out.Topics = without(o.Topics, func(t adminapi.TopicLoad) bool { return h.topic(t.Topic) })
	out.Groups = without(o.Groups, func(g adminapi.GroupLag) bool { return h.group(g.Group) || h.topic(g.Topic) })
	return &out
}

// findings keeps every finding, so that a cluster with a problem never looks healthy.
func (h filter) findings(all []adminapi.Finding) []adminapi.Finding {
	if h == nil {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		f := &all[i]
		if h.isInText(f) {
			f.Subject = hiddenName
			f.Problem = "a finding of the kind " + f.Kind + " concerns a topic, group or transactional id that an ACL hides from you"
			f.Advice = "run 'chronik doctor check' as a user who may describe it"
		}
		f.Topics = without(f.Topics, func(t adminapi.TopicPartitions) bool { return h.topic(t.Topic) })
		f.Groups = without(f.Groups, h.group)
	}
	return all
}

// isInText reports whether the sentences of a finding hold a hidden name. A finding lists each
// topic and group that they name. Those of a finding about shards name none.
func (h filter) isInText(f *adminapi.Finding) bool {
	if f.Shard != 0 || len(f.Shards) > 0 {
		return false
	}
	text := f.Subject + "\n" + f.Problem + "\n" + f.Advice
	return f.Kind == adminapi.KindHangingTxn && h(kmsg.ACLResourceTypeTransactionalId, f.Subject) ||
		slices.ContainsFunc(f.Topics, func(t adminapi.TopicPartitions) bool { return h.topic(t.Topic) && strings.Contains(text, t.Topic) }) ||
		slices.ContainsFunc(f.Groups, func(g string) bool { return h.group(g) && strings.Contains(text, g) })
}

func (h filter) faults(all []chaos.Fault) []chaos.Fault {
	all = slices.Clone(all)
	for i := range all {
		all[i].Target, all[i].Hits = h.text(all[i].Target), h.texts(all[i].Hits)
	}
	return all
}
