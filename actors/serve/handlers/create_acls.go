package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// createACLs serves CreateAcls. Creating an existing ACL succeeds.
func (h *Handler) createACLs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.CreateACLsRequest)
	resp := q.ResponseKind().(*kmsg.CreateACLsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	results := make([]itemResult, len(q.Creations))
	cmd := &metafsm.AlterACLs{}
	for i := range q.Creations {
		a := aclOf(&q.Creations[i])
		switch problem := a.Problem(); {
		case !h.hasACLs():
			results[i] = rejection(kerr.SecurityDisabled, noAuthorizer)
		case problem != "":
			results[i] = rejection(kerr.InvalidRequest, "%s", problem)
		default:
			cmd.Add = append(cmd.Add, *a)
		}
	}
	outcome := h.alterACLs(ctx, cmd)
	for i := range results {
		out := kmsg.NewCreateACLsResponseResult()
		if results[i].err == nil {
			results[i] = outcome
		}
		out.ErrorCode, out.ErrorMessage = h.report(results[i])
		resp.Results = append(resp.Results, out)
	}
	return resp
}

func aclOf(c *kmsg.CreateACLsRequestCreation) *authz.ACL {
	return &authz.ACL{
		Type: c.ResourceType, Pattern: c.ResourcePatternType, Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
		Operation: c.Operation, Permission: c.PermissionType,
	}
}

// alterACLs proposes a change, unless there is none.
func (h *Handler) alterACLs(ctx context.Context, cmd *metafsm.AlterACLs) itemResult {
	switch {
	case len(cmd.Add)+len(cmd.Remove) == 0:
		return itemResult{}
	case !h.opts.Metadata.Image().HasACLs():
		return rejection(kerr.UnsupportedVersion, "ACLs require feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'.")
	}
	return h.propose(ctx, cmd)
}

func failCreateACLs(q *kmsg.CreateACLsRequest, code int16) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.CreateACLsResponse)
	for range q.Creations {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: messageOf(code)})
	}
	return resp
}

func auditCreateACLs(d *audit.Details, q *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for _, r := range resp.Results {
		d.SetResult(audit.Target{}, r.ErrorCode)
	}
	for i := range q.Creations {
		d.Add(d.Code(audit.Target{}), "%s", aclOf(&q.Creations[i]).Text())
	}
}
