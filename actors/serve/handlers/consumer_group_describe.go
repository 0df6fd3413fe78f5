package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// authorizeConsumerGroupDescribe also hides a group whose assignments include a topic that the client
// may not describe, as Kafka does.
func (*Handler) authorizeConsumerGroupDescribe(a *permissions, q *kmsg.ConsumerGroupDescribeRequest) restricted {
	rest := *q
	q.Groups, rest.Groups = split(a, toDescribe, aGroup, q.Groups, itself)
	refused := groupfsm.ErrorResponse(&rest, kerr.GroupAuthorizationFailed.Code).(*kmsg.ConsumerGroupDescribeResponse)
	hidden := func(t kmsg.AssignmentTopicPartition) bool { return !a.sees(toDescribe, aTopic, t.Topic) }
	hasHidden := func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(m.Assignment.TopicPartitions, hidden) || slices.ContainsFunc(m.TargetAssignment.TopicPartitions, hidden)
	}
	return addTo(refused, len(q.Groups) == 0 && len(rest.Groups) > 0, func(r *kmsg.ConsumerGroupDescribeResponse) {
		for i := range r.Groups {
			if g := &r.Groups[i]; slices.ContainsFunc(g.Members, hasHidden) {
				*g = kmsg.ConsumerGroupDescribeResponseGroup{
					Group: g.Group, ErrorCode: kerr.TopicAuthorizationFailed.Code, AuthorizedOperations: noAuthorizedOperations,
					ErrorMessage: new("The group has described topic(s) that the client is not authorized to describe."),
				}
			} else if g.ErrorCode == 0 {
				g.AuthorizedOperations = a.authorized(q.IncludeAuthorizedOperations, aGroup, g.Group)
			}
		}
		r.Groups = append(r.Groups, refused.Groups...)
	})
}
