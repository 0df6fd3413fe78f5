package why

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

// Viewer decides which names the caller sees.
type Viewer struct {
	// Denied reports whether a deny ACL hides a name. Unlike May, it is false for an ordinary word.
	Denied func(kind kmsg.ACLResourceType, name string) bool
	// May reports whether the caller has a permission.
	May func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool
}

const hiddenName = "(hidden)"

func (v Viewer) name(kind kmsg.ACLResourceType, name string) string {
	if !v.May(kmsg.ACLOperationDescribe, kind, name) {
		return hiddenName
	}
	return name
}

func (v Viewer) hidesTopic(name string) bool {
	return !v.May(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, name)
}

// principal returns a principal or a quota's entity to a caller who may change ACLs or list quotas.
func (v Viewer) principal(name string) string {
	for _, op := range []kmsg.ACLOperation{kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs} {
		if v.May(op, kmsg.ACLResourceTypeCluster, authz.ClusterName) {
			return name
		}
	}
	return hiddenName
}

var topicName = regexp.MustCompile(`[\w.-]+`)

// detail returns a client's reason for a change, unless it names a hidden topic or one of its
// partitions. topics are the names that the group is known to have used.
func (v Viewer) detail(s string, topics map[string]bool) string {
	hides := func(name string) bool {
		return topics[name] && v.hidesTopic(name) || v.Denied(kmsg.ACLResourceTypeTopic, name)
	}
	for _, word := range topicName.FindAllString(s, -1) {
		trimmed := strings.TrimRight(word, ".")
		if hides(word) || hides(trimmed) || hides(strings.TrimSuffix(strings.TrimRight(trimmed, "0123456789"), "-")) {
			return hiddenName
		}
	}
	return s
}

// byTopic groups sorted partitions and omits hidden topics.
func (v Viewer) byTopic(all []groupfsm.TopicPartition) []adminapi.TopicPartitions {
	out := []adminapi.TopicPartitions{}
	for _, tp := range all {
		if n := len(out); n > 0 && out[n-1].Topic == tp.Topic {
			out[n-1].Partitions = append(out[n-1].Partitions, tp.Partition)
		} else if !v.hidesTopic(tp.Topic) {
			out = append(out, adminapi.TopicPartitions{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
		}
	}
	return out
}

func (p *progress) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.TopicPartition.Partition) }

// partitions names the first partition and counts the others.
func partitions(all []*progress) string {
	if len(all) == 1 {
		return all[0].String()
	}
	return fmt.Sprintf("%s and %s", all[0], count(len(all)-1, "other partition"))
}

// stall describes the symptom of a partition.
func (p *progress) stall() string {
	switch {
	case !p.committed:
		return fmt.Sprintf("%s holds %s, and the group has committed no offset", p, count(p.lag(), "record"))
	case p.isStalled():
		return fmt.Sprintf("%s has stayed at offset %d for %v with a lag of %d", p, p.offset, round(p.waited()), p.lag())
	}
	return fmt.Sprintf("%s has a lag of %d, and its oldest unread record is %v old", p, p.lag(), round(p.behind))
}

// change describes an entry of the history.
func (a *analysis) change(c *groupfsm.Change) string {
	s := fmt.Sprintf("%v ago: %s", round(a.since(c.AtMs)), c.Reason)
	if c.Member != "" {
		s += " of " + ClientOf(c.ClientID, c.ClientHost).String()
	}
	if c.Detail != "" {
		s += fmt.Sprintf(" (%q)", a.detail(c.Detail, usedTopics(a.g, true)))
	}
	return s
}

// String describes the client in a sentence.
func (c Client) String() string { return fmt.Sprintf("client %q at %s", c.ID, c.Host) }

func member(m *groupfsm.MemberFacts) string { return fmt.Sprintf("%q (%v)", m.ID, clientOf(m)) }

func count[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func round(d time.Duration) time.Duration { return d.Round(time.Second) }

var plainWord = regexp.MustCompile(`^[\w@:=,./][\w@:=,./-]*$`)

// arg quotes a name for a command that the operator may paste into a shell.
func arg(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
