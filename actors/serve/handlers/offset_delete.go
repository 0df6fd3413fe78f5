package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
)

func (*Handler) authorizeOffsetDelete(a *permissions, q *kmsg.OffsetDeleteRequest) restricted {
	if denied := a.requireGroup(toDelete, q.Group, q); denied.answer != nil {
		return denied
	}
	var rest []kmsg.OffsetDeleteRequestTopic
	q.Topics, rest = split(a, toRead, aTopic, q.Topics, func(t *kmsg.OffsetDeleteRequestTopic) string { return t.Topic })
	if len(rest) == 0 {
		return restricted{}
	}
	refused := q.ResponseKind().(*kmsg.OffsetDeleteResponse)
	for i := range rest {
		t := kmsg.NewOffsetDeleteResponseTopic()
		t.Topic = rest[i].Topic
		for j := range rest[i].Partitions {
			p := kmsg.NewOffsetDeleteResponseTopicPartition()
			p.Partition, p.ErrorCode = rest[i].Partitions[j].Partition, kerr.TopicAuthorizationFailed.Code
			t.Partitions = append(t.Partitions, p)
		}
		refused.Topics = append(refused.Topics, t)
	}
	return addTo(refused, len(q.Topics) == 0, func(r *kmsg.OffsetDeleteResponse) {
		if r.ErrorCode == 0 {
			r.Topics = append(r.Topics, refused.Topics...)
		}
	})
}

func auditOffsetDelete(d *audit.Details, q *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	d.TopLevel = resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.SetResult(audit.Target{Name: t.Topic, Index: p.Partition}, p.ErrorCode)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			d.Add(d.Code(audit.Target{Name: t.Topic, Index: p.Partition}), "%s: %s/%d", audit.Truncate(q.Group), audit.Truncate(t.Topic), p.Partition)
		}
	}
}
