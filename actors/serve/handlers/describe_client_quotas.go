package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// quotaEntities are the valid entity types.
var quotaEntities = []string{"user", "client-id", "ip"}

// describeClientQuotas serves DescribeClientQuotas (KIP-546). The result is always empty.
// kafka-configs needs this response before it lists users.
func (h *Handler) describeClientQuotas(_ *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeClientQuotasRequest)
	resp := q.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	for i := range q.Components {
		c := &q.Components[i]
		twice := slices.ContainsFunc(q.Components[:i], func(o kmsg.DescribeClientQuotasRequestComponent) bool { return o.EntityType == c.EntityType })
		exact := c.MatchType == kmsg.QuotasMatchTypeExact
		switch {
		case c.EntityType == "" || twice || exact != (c.Match != nil) || c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
			resp.ErrorCode, resp.ErrorMessage = h.count(kerr.InvalidRequest), new("Invalid quota filter. Name each entity type once, with match type 0 and a name, or with match type 1 or 2 and no name.")
			return resp
		case !slices.Contains(quotaEntities, c.EntityType):
			resp.ErrorCode, resp.ErrorMessage = h.count(kerr.UnsupportedVersion), new("Unsupported entity type. Use user, client-id or ip.")
			return resp
		}
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	return resp
}
