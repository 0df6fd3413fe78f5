package handlers

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/cluster/groupfsm"
)

func (h *Handler) authorizeOffsetCommit(a *permissions, q *kmsg.OffsetCommitRequest) restricted {
	if denied := a.requireGroup(toRead, q.Group, q); denied.answer != nil {
		return denied
	}
	topics := h.newTopicChecker(a, toRead, q.Version >= commitByIDFrom)
	denied := q.ResponseKind().(*kmsg.OffsetCommitResponse)
	q.Topics, _ = splitIf(q.Topics, func(t *kmsg.OffsetCommitRequestTopic) bool {
		e := topics.check(t.Topic, t.TopicID)
		if e != nil {
			one := &kmsg.OffsetCommitRequest{Version: q.Version, Topics: []kmsg.OffsetCommitRequestTopic{*t}}
			denied.Topics = append(denied.Topics, groupfsm.ErrorResponse(one, e.Code).(*kmsg.OffsetCommitResponse).Topics...)
		}
		return e == nil
	})
	if len(denied.Topics) == 0 {
		return restricted{}
	}
	return addTo(denied, len(q.Topics) == 0, func(r *kmsg.OffsetCommitResponse) { r.Topics = append(r.Topics, denied.Topics...) })
}

func auditOffsetCommit(d *audit.Details, q *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	d.CommitGroup = &q.Group
	key := func(name string, id [16]byte) string {
		if q.Version >= commitByIDFrom {
			return string(id[:])
		}
		return name
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.SetResult(audit.Target{Name: key(t.Topic, t.TopicID), Index: p.Partition}, p.ErrorCode)
		}
	}
	group := audit.Truncate(q.Group)
	for _, t := range q.Topics {
		topic := audit.Truncate(d.Topic(t.Topic, t.TopicID))
		for _, p := range t.Partitions {
			d.Add(d.Code(audit.Target{Name: key(t.Topic, t.TopicID), Index: p.Partition}), "%s: %s/%d%s%d", group, topic, p.Partition, audit.ToOffset, p.Offset)
		}
	}
}

// isMemberCommit reports whether an OffsetCommit request names a generation. It reads only the
// first two fields, so that the commits of consumer groups cost no allocation.
func isMemberCommit(version int16, body []byte) bool {
	const flexibleFrom = 8
	var length uint64 // of the group's name
	var n int
	if version >= flexibleFrom {
		length, n = binary.Uvarint(body)
		length--
	} else if len(body) >= 2 {
		length, n = uint64(binary.BigEndian.Uint16(body)), 2
	}
	if n <= 0 || length >= uint64(len(body[n:])) {
		return false
	}
	return body[n:][length]&0x80 == 0 // the sign of the generation
}
