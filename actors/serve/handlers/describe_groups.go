package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

func (*Handler) authorizeDescribeGroups(a *permissions, q *kmsg.DescribeGroupsRequest) restricted {
	rest := *q
	q.Groups, rest.Groups = split(a, toDescribe, aGroup, q.Groups, itself)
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
