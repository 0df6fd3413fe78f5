package groupfsm

import (
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicIDCommitVersion and topicIDFetchVersion are the first versions that
// name topics by id; txnTopicIDVersion is that of TxnOffsetCommit.
const (
	topicIDCommitVersion = 10
	topicIDFetchVersion  = 10
	txnTopicIDVersion    = 6
)

// committer identifies the sender of a commit.
type committer struct {
	group         string
	memberID      string
	instanceID    *string
	generation    int32
	transactional bool
	knowsEpochs   bool // the request's version has the errors of the consumer protocol
	request       kmsg.Request
}

// admit checks that a commit is allowed and returns its group. It creates the simple groups of
// clients that assign partitions themselves.
func (c *Coordinator) admit(who committer, nowMs int64) (*group, int16) {
	if !storable(who.group) {
		return nil, codeInvalidGroupID
	}
	g := c.lookup(who.group, nowMs)
	if g == nil {
		if who.generation >= 0 { // unlike Kafka's GROUP_ID_NOT_FOUND, this makes a classic member rejoin
			return nil, codeIllegalGeneration
		}
		g = newGroup(who.group, c.stampMs(nowMs))
		c.groups[who.group] = g
		return g, codeNone
	}
	if g.consumer != nil {
		return g, c.admitConsumer(g.consumer, who)
	}
	if who.generation < 0 && g.state == Empty {
		return g, codeNone
	}
	if who.generation < 0 && who.memberID == "" && who.instanceID == nil {
		if who.transactional {
			return g, codeNone
		}
		return nil, codeUnknownMemberID
	}
	m, code := g.validate(who.memberID, who.instanceID)
	switch {
	case code != codeNone:
		return nil, code
	case !g.isCurrent(m, who.generation):
		return nil, codeIllegalGeneration
	case !who.transactional && g.state == CompletingRebalance:
		// The generation is right but the assignment is not known yet.
		return nil, codeRebalanceInProgress
	}
	c.touch(g, m, nowMs) // a commit counts as a heartbeat
	return g, codeNone
}

// offsetCommit handles OffsetCommit v2-v10. It checks each partition, writes the valid ones
// together and responds once they have applied.
func (c *Coordinator) offsetCommit(call Call, r *kmsg.OffsetCommitRequest) {
	g, code := c.admit(committer{
		group: r.Group, memberID: r.MemberID, instanceID: r.InstanceID, generation: r.Generation,
		knowsEpochs: r.Version >= epochCommitVersion, request: r,
	}, call.NowMs)
	if code != codeNone {
		c.respondWith(g, call, r, ErrorResponse(r, code))
		return
	}
	expire := noTimestamp
	if r.Version >= 2 && r.Version <= 4 && r.RetentionTimeMillis >= 0 {
		expire = c.stampMs(call.NowMs) + r.RetentionTimeMillis
	}
	var w offsetWrite
	resp := commitError(r, codeNone)
	for i, t := range r.Topics {
		topic, code := c.resolve(t.Topic, t.TopicID, r.Version >= topicIDCommitVersion)
		for j, p := range t.Partitions {
			o := Offset{Offset: p.Offset, LeaderEpoch: noEpoch, Metadata: deref(p.Metadata), CommitTimestampMs: c.stampMs(call.NowMs), ExpireTimestampMs: expire}
			if r.Version >= 6 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			c.addOffset(&w, g, topic, p.Partition, o, c.checkCommit(topic, code, p.Partition, p.Metadata), &resp.Topics[i].Partitions[j].ErrorCode)
		}
	}
	c.writeOffsets(g, call.Token, resp, &w)
}

// txnOffsetCommit handles TxnOffsetCommit v0-v6. The offsets stay pending until the transaction's
// marker. The partition's log checks that the producer may write.
func (c *Coordinator) txnOffsetCommit(call Call, r *kmsg.TxnOffsetCommitRequest) {
	g, code := c.admit(committer{
		group: r.Group, memberID: r.MemberID, instanceID: r.InstanceID,
		generation: txnGeneration(r), transactional: true, knowsEpochs: r.Version >= epochTxnCommitVersion, request: r,
	}, call.NowMs)
	if code != codeNone {
		c.reply(call.Token, ErrorResponse(r, code))
		return
	}
	var w offsetWrite
	resp := txnCommitError(r, codeNone)
	for i, t := range r.Topics {
		topic, code := c.resolve(t.Topic, t.TopicID, r.Version >= txnTopicIDVersion)
		for j, p := range t.Partitions {
			o := Offset{Offset: p.Offset, LeaderEpoch: noEpoch, Metadata: deref(p.Metadata), CommitTimestampMs: c.stampMs(call.NowMs), ExpireTimestampMs: noTimestamp}
			if r.Version >= 2 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			c.addOffset(&w, g, topic, p.Partition, o, c.checkCommit(topic, code, p.Partition, p.Metadata), &resp.Topics[i].Partitions[j].ErrorCode)
		}
	}
	if len(w.records) > 0 {
		c.out.Transaction = &Transaction{ID: r.TransactionalID, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch, Guard: call.Guard}
	}
	c.writeOffsets(g, call.Token, resp, &w)
}

// txnGeneration is -1 where the request has none (before v3, KIP-447).
func txnGeneration(r *kmsg.TxnOffsetCommitRequest) int32 {
	if r.Version < 3 {
		return -1
	}
	return r.Generation
}

// offsetWrite holds a commit's records and, for each, its error field in the response.
type offsetWrite struct {
	records []Record
	codes   []*int16
}

// addOffset stores a partition's error code in the response and, if that is 0, adds its record.
func (c *Coordinator) addOffset(w *offsetWrite, g *group, topic resolved, partition int32, o Offset, code int16, answer *int16) {
	if *answer = code; code == codeNone {
		o.TopicID = topic.id
		c.noteCommit(g, TopicPartition{topic.name, partition}, o.Offset)
		w.records = append(w.records, offsetRecord(g.id, TopicPartition{topic.name, partition}, o))
		w.codes = append(w.codes, answer)
	}
}

// writeOffsets stages commits and sends resp once they have applied.
func (c *Coordinator) writeOffsets(g *group, token uint64, resp kmsg.Response, w *offsetWrite) {
	if len(w.records) == 0 {
		c.reply(token, resp)
		return
	}
	g.stage(w.records...)
	g.batch.commits += len(w.records)
	g.batch.waiting = append(g.batch.waiting, write{
		applied: func(int64) { c.reply(token, resp) },
		failed: func(code int16, _ int64) {
			for _, answer := range w.codes {
				*answer = offsetWriteError(code)
			}
			c.reply(token, resp)
		},
	})
}

// noTopicID is the id of a topic that is known by its name only.
var noTopicID [16]byte

// resolved is a topic that a request identified by name or by ID.
type resolved struct {
	name       string
	id         [16]byte
	partitions int32
	byID       bool // the client sent the ID, so it means this incarnation of the topic
}

func (c *Coordinator) resolve(name string, id [16]byte, byID bool) (resolved, int16) {
	if byID {
		var ok bool
		if name, ok = c.topics.Name(id); !ok {
			return resolved{id: id}, codeUnknownTopicID
		}
	}
	have, partitions, ok := c.topics.Topic(name)
	if !ok {
		return resolved{name: name}, codeUnknownTopicOrPartition
	}
	return resolved{name: name, id: have, partitions: partitions}, codeNone
}

// javaLen returns a string's length in UTF-16 code units, as Java counts it. That never exceeds its
// length in bytes.
func javaLen(s string) int {
	n := 0
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

// checkCommit returns the error of one partition of a commit; code is that of
// its topic.
func (c *Coordinator) checkCommit(topic resolved, code int16, partition int32, metadata *string) int16 {
	switch {
	case code != codeNone:
		return code
	case partition < 0 || partition >= topic.partitions:
		return codeUnknownTopicOrPartition
	case javaLen(deref(metadata)) > c.cfg.MaxMetadataBytes || !storable(deref(metadata)):
		return codeOffsetMetadataTooLarge
	default:
		return codeNone
	}
}
