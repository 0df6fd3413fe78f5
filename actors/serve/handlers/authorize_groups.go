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

// restrictGroup removes the denied items from a group request.
func (h *Handler) restrictGroup(a *permissions, req kmsg.Request) (out restricted) {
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
		if q.Groups, refused = split(a, toDelete, aGroup, q.Groups, itself); len(refused) > 0 {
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
