package handlers

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
)

// groupsFrom is the first version of OffsetFetch that has several groups.
const groupsFrom = 8

// authorizeOffsetFetch removes from an OffsetFetch the groups and topics that the client may not
// describe. Every topic of the response is checked as well: a request may name a group several
// times, with and without a list of topics.
func (h *Handler) authorizeOffsetFetch(a *permissions, q *kmsg.OffsetFetchRequest) restricted {
	if q.Version < groupsFrom {
		return authorizeSingleGroupFetch(a, q)
	}
	rest := *q
	q.Groups, rest.Groups = split(a, toDescribe, aGroup, q.Groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group })
	refused := groupfsm.ErrorResponse(&rest, kerr.GroupAuthorizationFailed.Code).(*kmsg.OffsetFetchResponse)
	topics := h.newTopicChecker(a, toDescribe, q.Version >= offsetsByIDFrom)
	denied := make(map[string][]kmsg.OffsetFetchResponseGroupTopic)
	allowedIDs := make(map[metafsm.TopicID]bool) // a topic that is deleted meanwhile has no name in the response
	for i := range q.Groups {
		g := &q.Groups[i]
		g.Topics, _ = splitIf(g.Topics, func(t *kmsg.OffsetFetchRequestGroupTopic) bool {
			e := topics.check(t.Topic, t.TopicID)
			if e != nil {
				denied[g.Group] = append(denied[g.Group], deniedOffsets(t, e))
			} else if topics.byID {
				allowedIDs[t.TopicID] = true
			}
			return e == nil
		})
	}
	return addTo(refused, len(q.Groups) == 0 && len(rest.Groups) > 0, func(r *kmsg.OffsetFetchResponse) {
		pending := maps.Clone(denied)
		for i := range r.Groups {
			g := &r.Groups[i]
			g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
				return !allowedIDs[t.TopicID] && !a.sees(toDescribe, aTopic, t.Topic)
			})
			if g.ErrorCode == 0 {
				g.Topics = append(g.Topics, pending[g.Group]...)
				delete(pending, g.Group)
			}
		}
		r.Groups = append(r.Groups, refused.Groups...)
	})
}

func deniedOffsets(q *kmsg.OffsetFetchRequestGroupTopic, e *kerr.Error) kmsg.OffsetFetchResponseGroupTopic {
	t := kmsg.NewOffsetFetchResponseGroupTopic()
	t.Topic, t.TopicID = q.Topic, q.TopicID
	for _, index := range q.Partitions {
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = index, -1, -1, new(""), e.Code
		t.Partitions = append(t.Partitions, p)
	}
	return t
}

// authorizeSingleGroupFetch is authorizeOffsetFetch for requests that name one group.
func authorizeSingleGroupFetch(a *permissions, q *kmsg.OffsetFetchRequest) restricted {
	if !a.may(toDescribe, aGroup, q.Group) {
		return restricted{answer: groupfsm.ErrorResponse(q, kerr.GroupAuthorizationFailed.Code)}
	}
	if q.Topics == nil {
		return restricted{complete: func(resp kmsg.Response) {
			r := resp.(*kmsg.OffsetFetchResponse)
			r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.OffsetFetchResponseTopic) bool { return !a.sees(toDescribe, aTopic, t.Topic) })
		}}
	}
	rest := *q
	q.Topics, rest.Topics = split(a, toDescribe, aTopic, q.Topics, func(t *kmsg.OffsetFetchRequestTopic) string { return t.Topic })
	if len(rest.Topics) == 0 {
		return restricted{}
	}
	rest.Version = 0 // puts the error into each partition
	hidden := groupfsm.ErrorResponse(&rest, kerr.TopicAuthorizationFailed.Code).(*kmsg.OffsetFetchResponse).Topics
	return restricted{complete: func(resp kmsg.Response) {
		if r := resp.(*kmsg.OffsetFetchResponse); r.ErrorCode == 0 {
			r.Topics = append(r.Topics, hidden...)
		}
	}}
}
