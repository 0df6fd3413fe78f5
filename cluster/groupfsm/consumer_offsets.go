package groupfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// The first versions whose clients know member epochs and their errors.
const (
	epochCommitVersion    = 9
	epochFetchVersion     = 9
	epochTxnCommitVersion = 6
)

// admitConsumer checks a commit to a consumer group. A member may use an older epoch for partitions
// that it has owned since then (KIP-1251). A commit renews no session.
func (c *Coordinator) admitConsumer(d *draft, who committer) int16 {
	anonymous := who.memberID == "" && who.instanceID == nil
	if who.generation < 0 && (len(d.members) == 0 || who.transactional && anonymous) {
		return codeNone
	}
	m := d.members[who.memberID]
	switch {
	case m == nil:
		return codeUnknownMemberID
	case !m.classic() && !who.transactional && !who.knowsEpochs:
		return codeUnsupportedVersion
	case who.generation == m.current.Epoch, who.generation < m.current.Epoch && c.ownsAll(m, who):
		return codeNone
	case m.classic() || !who.knowsEpochs:
		return codeIllegalGeneration
	default:
		return codeStaleMemberEpoch
	}
}

// ownsAll reports whether a member has owned every partition of a commit since the commit's epoch.
// Partitions that do not exist get their own errors.
func (c *Coordinator) ownsAll(m *consumer, who committer) bool {
	owns := func(name string, id [16]byte, byID bool, partition int32) bool {
		topic, code := c.resolve(name, id, byID)
		if c.checkCommit(topic, code, partition, nil) != codeNone {
			return true
		}
		since, ok := m.current.Assigned.find(topic.id, partition)
		if !ok {
			since, ok = m.current.Revoking.find(topic.id, partition)
		}
		return ok && since <= who.generation
	}
	all := true
	switch r := who.request.(type) {
	case *kmsg.OffsetCommitRequest:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all = all && owns(t.Topic, t.TopicID, r.Version >= topicIDCommitVersion, p.Partition)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all = all && owns(t.Topic, t.TopicID, r.Version >= txnTopicIDVersion, p.Partition)
			}
		}
	}
	return all
}

// admitFetch checks the member that an OffsetFetch names, if the group is a consumer group.
func (c *Coordinator) admitFetch(q *kmsg.OffsetFetchRequestGroup, version int16) int16 {
	logged := c.state.consumerGroup(q.Group)
	if logged == nil || version < epochFetchVersion || deref(q.MemberID) == "" && q.MemberEpoch < 0 {
		return codeNone
	}
	switch m, ok := logged.members[deref(q.MemberID)]; {
	case !ok:
		return codeUnknownMemberID
	case q.MemberEpoch == m.current.Epoch:
		return codeNone
	case m.classic():
		return codeIllegalGeneration
	default:
		return codeStaleMemberEpoch
	}
}

// subscribes reports whether any member subscribes to a topic, by name or by expression.
func (d *draft) subscribes(topic string) bool {
	for _, e := range d.regexes {
		if contains(e.Topics, topic) {
			return true
		}
	}
	return d.topics[topic] > 0
}
