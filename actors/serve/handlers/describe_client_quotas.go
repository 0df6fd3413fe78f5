package handlers

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/quota"
)

// describeClientQuotas serves DescribeClientQuotas (KIP-546). It succeeds below the feature level of
// quotas too, because kafka-configs needs the response before it lists users.
func (h *Handler) describeClientQuotas(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeClientQuotasRequest)
	resp := q.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	filter, res := quotaFilter(q)
	if res.err == nil {
		if err := h.opts.Metadata.Confirm(ctx); err != nil { // this node's metadata may be stale
			res = fromError(err)
		}
	}
	if resp.ErrorCode, resp.ErrorMessage = h.report(res); res.err != nil {
		return resp
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for _, e := range h.opts.Metadata.Image().Quotas().All() {
		if !filter.Matches(&e.Entity) {
			continue
		}
		var out kmsg.DescribeClientQuotasResponseEntry
		for t, name := range e.Entity.Parts {
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: t, Name: name})
		}
		for k := range quota.NumKeys {
			if e.Limits[k] != 0 {
				out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: k.String(), Value: e.Limits[k]})
			}
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

func quotaFilter(q *kmsg.DescribeClientQuotasRequest) (quota.Filter, itemResult) {
	f := quota.Filter{Strict: q.Strict}
	for _, c := range q.Components {
		exact := c.MatchType == kmsg.QuotasMatchTypeExact
		if c.EntityType == "" || exact != (c.Match != nil) || c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny {
			return f, rejection(kerr.InvalidRequest, "Invalid quota filter: give an entity type with match type 0 and a name, or with match type 1 or 2 and no name.")
		}
		switch err := f.Parts.Add(c.EntityType, c.Match); {
		case errors.Is(err, quota.ErrUnknownType):
			return f, rejection(kerr.UnsupportedVersion, "Invalid quota filter: %v.", err)
		case err != nil:
			return f, rejection(kerr.InvalidRequest, "Invalid quota filter: %v.", err)
		}
		if t, err := quota.ParseType(c.EntityType); err == nil && c.MatchType == kmsg.QuotasMatchTypeAny {
			f.Parts[t].Kind = quota.Any
		}
	}
	if err := f.Check(); err != nil {
		return f, rejection(kerr.InvalidRequest, "Invalid quota filter: %v.", err)
	}
	return f, itemResult{}
}
