package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func restrictDelete(a *permissions, q *kmsg.OffsetDeleteRequest) restricted {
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
