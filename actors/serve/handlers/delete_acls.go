package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// deletedACLsMax is how many ACLs may go by one request.
const deletedACLsMax = 10_000

// deleteACLs serves DeleteAcls 1-3: all ACLs that a filter matches go, together.
func (h *Handler) deleteACLs(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DeleteACLsRequest)
	resp := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	whole := itemResult{}
	if !h.hasACLs() {
		whole = rejection(kerr.SecurityDisabled, noAuthorizer)
	} else if err := h.opts.Metadata.Confirm(ctx); err != nil { // this node may be behind
		whole = itemResult{err: codeOf(err), message: err.Error()}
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
			out.ErrorCode, out.ErrorMessage = h.count(whole.err), new(whole.message)
		}
	}
	return resp, nil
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
