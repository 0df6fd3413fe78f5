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

// committer is who wants to commit.
type committer struct {
	group         string
	memberID      string
	instanceID    *string
	generation    int32
	transactional bool
}

// admit checks that a commit may be made and returns its group. The simple
// groups of clients that manage partitions themselves come into being here.
func (c *Coordinator) admit(who committer, nowMs int64) (*group, int16) {
	if !storable(who.group) {
		return nil, codeInvalidGroupID
	}
	g := c.lookup(who.group, nowMs)
	if g == nil {
		if who.generation >= 0 {
			return nil, codeIllegalGeneration
		}
		g = newGroup(who.group, c.dayMs(nowMs))
		c.groups[who.group] = g
		return g, codeNone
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
	case who.generation != g.generation:
		return nil, codeIllegalGeneration
	case !who.transactional && g.state == CompletingRebalance:
		// The generation is right but the assignment is not known yet.
		return nil, codeRebalanceInProgress
	}
	c.touch(g, m, nowMs) // a commit is as good as a heartbeat
	return g, codeNone
}

// offsetCommit handles OffsetCommit v2-v10. Partitions are checked one by one;
// the good ones are written together and answered when they have applied.
func (c *Coordinator) offsetCommit(call Call, r *kmsg.OffsetCommitRequest) {
	g, code := c.admit(committer{
		group: r.Group, memberID: r.MemberID, instanceID: r.InstanceID, generation: r.Generation,
	}, call.NowMs)
	if code != codeNone {
		c.reply(call.Token, ErrorResponse(r, code))
		return
	}
	expire := noTimestamp
	if r.Version >= 2 && r.Version <= 4 && r.RetentionTimeMillis >= 0 {
		expire = c.dayMs(call.NowMs) + r.RetentionTimeMillis
	}
	var w offsetWrite
	resp := commitError(r, codeNone)
	for i, t := range r.Topics {
		topic, code := c.resolve(t.Topic, t.TopicID, r.Version >= topicIDCommitVersion)
		for j, p := range t.Partitions {
			o := Offset{Offset: p.Offset, LeaderEpoch: noEpoch, Metadata: deref(p.Metadata), CommitTimestampMs: c.dayMs(call.NowMs), ExpireTimestampMs: expire}
			if r.Version >= 6 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			w.add(g, topic, p.Partition, o, c.checkCommit(topic, code, p.Partition, p.Metadata), &resp.Topics[i].Partitions[j].ErrorCode)
		}
	}
	c.writeOffsets(g, call.Token, resp, &w)
}

// txnOffsetCommit handles TxnOffsetCommit v0-v6: the offsets stay pending
// until the transaction's marker. That the producer may write is checked by
// the partition's log.
func (c *Coordinator) txnOffsetCommit(call Call, r *kmsg.TxnOffsetCommitRequest) {
	g, code := c.admit(committer{
		group: r.Group, memberID: r.MemberID, instanceID: r.InstanceID,
		generation: txnGeneration(r), transactional: true,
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
			o := Offset{Offset: p.Offset, LeaderEpoch: noEpoch, Metadata: deref(p.Metadata), CommitTimestampMs: c.dayMs(call.NowMs), ExpireTimestampMs: noTimestamp}
			if r.Version >= 2 {
				o.LeaderEpoch = p.LeaderEpoch
			}
			w.add(g, topic, p.Partition, o, c.checkCommit(topic, code, p.Partition, p.Metadata), &resp.Topics[i].Partitions[j].ErrorCode)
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

// offsetWrite is what a commit writes, and where its answer has the error of each record.
type offsetWrite struct {
	records []Record
	codes   []*int16
}

// add notes the outcome of a partition's check in the answer, and its offset if that is good.
func (w *offsetWrite) add(g *group, topic resolved, partition int32, o Offset, code int16, answer *int16) {
	if *answer = code; code == codeNone {
		o.TopicID = topic.id
		w.records = append(w.records, offsetRecord(g.id, TopicPartition{topic.name, partition}, o))
		w.codes = append(w.codes, answer)
	}
}

// writeOffsets appends commits and answers resp after they have applied.
func (c *Coordinator) writeOffsets(g *group, token uint64, resp kmsg.Response, w *offsetWrite) {
	if len(w.records) == 0 {
		c.reply(token, resp)
		return
	}
	c.out.Commits += len(w.records)
	c.append(g, &write{
		applied: func(int64) { c.reply(token, resp) },
		failed: func(code int16, _ int64) {
			for _, answer := range w.codes {
				*answer = offsetWriteError(code)
			}
			c.reply(token, resp)
		},
	}, w.records...)
}

// noTopicID is the id of a topic that is known by its name only.
var noTopicID [16]byte

// resolved is a topic that a request named in one way or the other.
type resolved struct {
	name       string
	id         [16]byte
	partitions int32
	byID       bool // the client knows which topic of the name it means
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

// javaLen is the length of a string in Java: in units of UTF-16, of which a character has one
// or two, and never more than it has bytes here.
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
