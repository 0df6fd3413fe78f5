package handlers

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// deletedACLsMax bounds the ACLs that one request may delete.
const deletedACLsMax = 10_000

// deleteACLs serves DeleteAcls. It deletes the matches of all filters atomically.
func (h *Handler) deleteACLs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DeleteACLsRequest)
	resp := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	whole := itemResult{}
	if !h.hasACLs() {
		whole = rejection(kerr.SecurityDisabled, noAuthorizer)
	} else if err := h.opts.Metadata.Confirm(ctx); err != nil { // this node's metadata may be stale
		whole = fromError(err)
	}
	cmd, rules := &metafsm.AlterACLs{}, h.opts.Metadata.Image().ACLs()
	for i := range q.Filters {
		out := kmsg.NewDeleteACLsResponseResult()
		f := filterOf(&q.Filters[i])
		switch problem := f.Problem(); {
		case whole.err != nil:
		case problem != "":
			out.ErrorCode, out.ErrorMessage = h.count(kerr.InvalidRequest), new(problem)
		default:
			for _, a := range rules.All() {
				if f.Matches(a) {
					cmd.Remove = append(cmd.Remove, *a)
					out.MatchingACLs = append(out.MatchingACLs, matching(a))
				}
			}
		}
		resp.Results = append(resp.Results, out)
	}
	if slices.SortFunc(cmd.Remove, func(a, b authz.ACL) int { return a.Compare(&b) }); len(q.Filters) > 1 {
		cmd.Remove = slices.Compact(cmd.Remove)
	}
	switch {
	case whole.err != nil:
	case len(cmd.Remove) > deletedACLsMax:
		whole = rejection(kerr.InvalidRequest, "Cannot remove more than %d acls in a single delete operation.", deletedACLsMax)
	default:
		whole = h.alterACLs(ctx, cmd)
	}
	for i := range resp.Results {
		if out := &resp.Results[i]; whole.err != nil && out.ErrorCode == 0 {
			*out = kmsg.NewDeleteACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = h.report(whole)
		}
	}
	return resp
}

func filterOf(f *kmsg.DeleteACLsRequestFilter) authz.Filter {
	return authz.Filter{
		Type: f.ResourceType, Pattern: f.ResourcePatternType, Name: f.ResourceName, Principal: f.Principal, Host: f.Host,
		Operation: f.Operation, Permission: f.PermissionType,
	}
}

func matching(a *authz.ACL) kmsg.DeleteACLsResponseResultMatchingACL {
	m := kmsg.NewDeleteACLsResponseResultMatchingACL()
	m.ResourceType, m.ResourceName, m.ResourcePatternType = a.Type, a.Name, a.Pattern
	m.Principal, m.Host, m.Operation, m.PermissionType = a.Principal, a.Host, a.Operation, a.Permission
	return m
}

func failDeleteACLs(q *kmsg.DeleteACLsRequest, code int16) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	for range q.Filters {
		resp.Results = append(resp.Results, kmsg.DeleteACLsResponseResult{ErrorCode: code, ErrorMessage: messageOf(code)})
	}
	return resp
}

// auditDeleteACLs records the deleted ACLs, and the filters that failed or matched nothing.
func auditDeleteACLs(d *audit.Details, q *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	for i, r := range resp.Results[:min(len(resp.Results), len(q.Filters))] {
		for _, c := range r.MatchingACLs {
			d.Add(cmp.Or(c.ErrorCode, r.ErrorCode), "%s", (&authz.ACL{
				Type: c.ResourceType, Pattern: c.ResourcePatternType, Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
				Operation: c.Operation, Permission: c.PermissionType,
			}).Text())
		}
		if f := &q.Filters[i]; len(r.MatchingACLs) == 0 {
			note := ""
			if r.ErrorCode == 0 {
				note = " matched nothing"
			}
			d.Add(r.ErrorCode, "filter permission=%v principal=%s operation=%v type=%v pattern=%v name=%s host=%s%s", f.PermissionType,
				orElse(f.Principal, "ANY"), f.Operation, f.ResourceType, f.ResourcePatternType, orElse(f.ResourceName, "ANY"), orElse(f.Host, "ANY"), note)
		}
	}
}
