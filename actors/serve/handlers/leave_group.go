package handlers

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
)

func (*Handler) authorizeLeaveGroup(a *permissions, q *kmsg.LeaveGroupRequest) restricted {
	return a.requireGroup(toRead, q.Group, q)
}

// auditLeaveGroup records every departure, because operators remove members with this request too.
func auditLeaveGroup(d *audit.Details, q *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse) {
	group := audit.Truncate(q.Group)
	d.Routine = true
	if len(resp.Members) == 0 {
		d.Add(resp.ErrorCode, "%s: remove member %s", group, q.MemberID)
	}
	for _, m := range resp.Members {
		d.Add(cmp.Or(m.ErrorCode, resp.ErrorCode), "%s: remove member %s", group, orElse(m.InstanceID, m.MemberID))
	}
}
