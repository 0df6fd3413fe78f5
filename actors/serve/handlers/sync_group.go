package handlers

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// prepareSyncGroup checks the mandatory fields (KIP-559) and releases the request's frame, because
// members wait for the group's leader.
func (h *Handler) prepareSyncGroup(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.SyncGroupRequest)
	if q.Version >= 5 && (q.ProtocolType == nil || q.Protocol == nil) {
		return failTopLevel(q, h.count(kerr.InconsistentGroupProtocol))
	}
	for i := range q.GroupAssignment {
		q.GroupAssignment[i].MemberAssignment = bytes.Clone(q.GroupAssignment[i].MemberAssignment)
	}
	r.DropFrame()
	return nil
}

func (*Handler) authorizeSyncGroup(a *permissions, q *kmsg.SyncGroupRequest) restricted {
	return a.requireMember(q.Group, q)
}

// syncTimeLimit is how long members may wait for the leader's assignment.
func syncTimeLimit(kmsg.Request) time.Duration { return time.Minute }
