package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

func (h *Handler) restrictCommit(a *permissions, q *kmsg.OffsetCommitRequest) restricted {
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
