package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// createACLs serves CreateAcls 1-3. One that exists is a success.
func (h *Handler) createACLs(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.CreateACLsRequest)
	resp := q.ResponseKind().(*kmsg.CreateACLsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	results := make([]itemResult, len(q.Creations))
	cmd := &metafsm.AlterACLs{}
	for i := range q.Creations {
		c := &q.Creations[i]
		a := authz.ACL{
			Type: c.ResourceType, Pattern: c.ResourcePatternType, Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
			Operation: c.Operation, Permission: c.PermissionType,
		}
		switch problem := a.Problem(); {
		case !h.hasACLs():
			results[i] = rejection(kerr.SecurityDisabled, noAuthorizer)
		case problem != "":
			results[i] = rejection(kerr.InvalidRequest, "%s", problem)
		default:
			cmd.Add = append(cmd.Add, a)
		}
	}
	outcome := h.alterACLs(ctx, cmd)
	for i := range results {
		out := kmsg.NewCreateACLsResponseResult()
		if results[i].err == nil {
			results[i] = outcome
		}
		if out.ErrorCode = h.count(results[i].err); results[i].err != nil {
			out.ErrorMessage = new(results[i].message)
		}
		resp.Results = append(resp.Results, out)
	}
	return resp, nil
}
