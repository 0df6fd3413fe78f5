package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
)

// describeACLs serves DescribeAcls. The response groups ACLs by resource.
func (h *Handler) describeACLs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeACLsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeACLsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	f := authz.Filter{
		Type: q.ResourceType, Pattern: q.ResourcePatternType, Name: q.ResourceName, Principal: q.Principal, Host: q.Host,
		Operation: q.Operation, Permission: q.PermissionType,
	}
	switch problem := f.Problem(); {
	case !h.hasACLs():
		resp.ErrorCode, resp.ErrorMessage = h.count(kerr.SecurityDisabled), new(noAuthorizer)
		return resp
	case problem != "":
		resp.ErrorCode, resp.ErrorMessage = h.count(kerr.InvalidRequest), new(problem)
		return resp
	}
	if err := h.opts.Metadata.Confirm(ctx); err != nil { // this node's metadata may be stale
		resp.ErrorCode, resp.ErrorMessage = h.report(fromError(err))
		return resp
	}
	var last *authz.ACL
	for _, a := range h.opts.Metadata.Image().ACLs().All() {
		if !f.Matches(a) {
			continue
		}
		if last == nil || last.Type != a.Type || last.Name != a.Name || last.Pattern != a.Pattern {
			out := kmsg.NewDescribeACLsResponseResource()
			out.ResourceType, out.ResourceName, out.ResourcePatternType = a.Type, a.Name, a.Pattern
			resp.Resources = append(resp.Resources, out)
			last = a
		}
		one := kmsg.NewDescribeACLsResponseResourceACL()
		one.Principal, one.Host, one.Operation, one.PermissionType = a.Principal, a.Host, a.Operation, a.Permission
		resource := &resp.Resources[len(resp.Resources)-1]
		resource.ACLs = append(resource.ACLs, one)
	}
	return resp
}
