package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/cluster/groupfsm"
)

func (*Handler) authorizeDeleteGroups(a *permissions, q *kmsg.DeleteGroupsRequest) restricted {
	rest := *q
	if q.Groups, rest.Groups = split(a, toDelete, aGroup, q.Groups, itself); len(rest.Groups) == 0 {
		return restricted{}
	}
	denied := groupfsm.ErrorResponse(&rest, kerr.GroupAuthorizationFailed.Code).(*kmsg.DeleteGroupsResponse)
	return addTo(denied, len(q.Groups) == 0, func(r *kmsg.DeleteGroupsResponse) { r.Groups = append(r.Groups, denied.Groups...) })
}

func auditDeleteGroups(d *audit.Details, _ *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse) {
	for _, g := range resp.Groups {
		d.Add(g.ErrorCode, "%s", g.Group)
	}
}
