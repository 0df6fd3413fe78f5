package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/topicconfig"
)

// alterConfigs serves AlterConfigs. The request replaces all overrides of a resource.
func (h *Handler) alterConfigs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.AlterConfigsRequest)
	resp := q.ResponseKind().(*kmsg.AlterConfigsResponse)
	resources := make([]alteration, len(q.Resources))
	for i := range q.Resources {
		rq := &q.Resources[i]
		resources[i] = alteration{configResource: configResource{rq.ResourceType, rq.ResourceName}, replace: true}
		for _, c := range rq.Configs {
			resources[i].ops = append(resources[i].ops, topicconfig.Op{Key: c.Name, Kind: topicconfig.OpSet, Value: c.Value})
		}
	}
	for i, res := range h.alterEach(r, resources, q.ValidateOnly) {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = resources[i].kind, resources[i].name
		out.ErrorCode, out.ErrorMessage = h.report(res)
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

func auditAlterConfigs(d *audit.Details, q *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	d.ValidateOnly = q.ValidateOnly
	for _, r := range resp.Resources {
		d.SetResult(audit.Target{Name: r.ResourceName, Index: int32(r.ResourceType)}, r.ErrorCode)
	}
	for _, r := range q.Resources {
		code := d.Code(audit.Target{Name: r.ResourceName, Index: int32(r.ResourceType)})
		d.Setting(code, r.ResourceType, r.ResourceName, "reset", "all", nil)
		for _, c := range r.Configs {
			d.Setting(code, r.ResourceType, r.ResourceName, "set", c.Name, c.Value)
		}
	}
}
