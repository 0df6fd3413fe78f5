package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// quotaEntities are what quotas can be for.
var quotaEntities = []string{"user", "client-id", "ip"}

// describeClientQuotas serves DescribeClientQuotas 0-1 (KIP-546). There are no quotas, which is
// what kafka-configs wants to hear before it shows users.
func (h *Handler) describeClientQuotas(_ *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeClientQuotasRequest)
	resp := q.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	for i := range q.Components {
		c := &q.Components[i]
		twice := slices.ContainsFunc(q.Components[:i], func(o kmsg.DescribeClientQuotasRequestComponent) bool { return o.EntityType == c.EntityType })
		exact := c.MatchType == kmsg.QuotasMatchTypeExact
		switch {
		case c.EntityType == "" || twice || exact != (c.Match != nil) || c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			resp.ErrorCode, resp.ErrorMessage = h.count(kerr.InvalidRequest), new("Each entity type is asked for once, by a name with match type 0, or with 1 or 2 and no name.")
			return resp
		case !slices.Contains(quotaEntities, c.EntityType):
			resp.ErrorCode, resp.ErrorMessage = h.count(kerr.UnsupportedVersion), new("Entity types are user, client-id and ip.")
			return resp
		}
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	return resp
}
