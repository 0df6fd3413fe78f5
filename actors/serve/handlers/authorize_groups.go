package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/groupfsm"
)

// Coordinators do not authorize. Denied items are removed from a request before a coordinator
// sees it, and their errors are added to the response.

// restricted is the outcome of authorizing a request to a coordinator.
type restricted struct {
	// undeclared is set for a request type that has no declared permission.
	undeclared bool
	// answer is the whole response if nothing is left for the coordinator.
	answer kmsg.Response
	// complete adds the denied items to a response and removes what the client may not see; nil
	// if there is nothing to do. It may run concurrently for the response and for a timeout.
	complete func(kmsg.Response)
}

// finished ends a request that does not go to a coordinator, and reports whether it did.
func (h *Handler) finished(r *conn.Request, rest restricted) bool {
	switch {
	case rest.undeclared:
		r.Abort(undeclaredError(r.Header.Key))
	case rest.answer != nil:
		h.answerCoordinated(r, restricted{}, rest.answer)
	default:
		return false
	}
	return true
}

func itsName(s *string) string { return *s }

// restrictGroup removes the denied items from a group request.
func (h *Handler) restrictGroup(a *rights, req kmsg.Request) (out restricted) {
	if a.unrestricted {
		return out
	}
	whole := func(op kmsg.ACLOperation, group string) restricted {
		if a.may(op, aGroup, group) {
			return restricted{}
		}
		return restricted{answer: groupfsm.ErrorResponse(req, kerr.GroupAuthorizationFailed.Code)}
	}
	switch q := req.(type) {
	case *kmsg.JoinGroupRequest:
		return whole(toRead, q.Group)
	case *kmsg.SyncGroupRequest:
		return whole(toRead, q.Group)
	case *kmsg.HeartbeatRequest:
		return whole(toRead, q.Group)
	case *kmsg.LeaveGroupRequest:
		return whole(toRead, q.Group)
	case *kmsg.OffsetCommitRequest:
		if out = whole(toRead, q.Group); out.answer == nil {
			out = h.restrictCommit(a, q)
		}
	case *kmsg.OffsetDeleteRequest:
		if out = whole(toDelete, q.Group); out.answer == nil {
			out = restrictDelete(a, q)
		}
	case *kmsg.OffsetFetchRequest:
		return h.restrictFetch(a, q)
	case *kmsg.DescribeGroupsRequest:
		return restrictDescribe(a, q)
	case *kmsg.DeleteGroupsRequest:
		var refused []string
		if q.Groups, refused = split(a, toDelete, aGroup, q.Groups, itsName); len(refused) > 0 {
			rest := *q
			rest.Groups = refused
			more := groupfsm.ErrorResponse(&rest, kerr.GroupAuthorizationFailed.Code).(*kmsg.DeleteGroupsResponse)
			return addTo(more, len(q.Groups) == 0, func(r *kmsg.DeleteGroupsResponse) { r.Groups = append(r.Groups, more.Groups...) })
		}
	case *kmsg.ListGroupsRequest:
		if !a.sees(toDescribe, theCluster, authz.ClusterName) {
			out.complete = func(resp kmsg.Response) {
				r := resp.(*kmsg.ListGroupsResponse)
				r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !a.sees(toDescribe, aGroup, g.Group) })
			}
		}
	default:
		out.undeclared = true
	}
	return out
}

// addTo returns the denied items as the whole response, or the function that adds them to the
// coordinator's.
func addTo[T kmsg.Response](refused T, whole bool, add func(T)) restricted {
	if whole {
		return restricted{answer: refused}
	}
	return restricted{complete: func(resp kmsg.Response) { add(resp.(T)) }}
}

// Versions from which requests name topics by id.
const (
	commitByIDFrom    = 10
	txnCommitByIDFrom = 6
	offsetsByIDFrom   = 10
)

func (h *Handler) restrictCommit(a *rights, q *kmsg.OffsetCommitRequest) restricted {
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

func restrictDelete(a *rights, q *kmsg.OffsetDeleteRequest) restricted {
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

func restrictDescribe(a *rights, q *kmsg.DescribeGroupsRequest) restricted {
	rest := *q
	q.Groups, rest.Groups = split(a, toDescribe, aGroup, q.Groups, itsName)
	refused := groupfsm.ErrorResponse(&rest, kerr.GroupAuthorizationFailed.Code).(*kmsg.DescribeGroupsResponse)
	return addTo(refused, len(q.Groups) == 0 && len(rest.Groups) > 0, func(r *kmsg.DescribeGroupsResponse) {
		for i := range r.Groups {
			if g := &r.Groups[i]; g.ErrorCode == 0 {
				g.AuthorizedOperations = a.authorized(q.IncludeAuthorizedOperations, aGroup, g.Group)
			}
		}
		r.Groups = append(r.Groups, refused.Groups...)
	})
}
