package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/topicconfig"
)

// incrementalAlterConfigs serves IncrementalAlterConfigs (KIP-339): set and delete
// keys, append to and subtract from lists.
func (h *Handler) incrementalAlterConfigs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.IncrementalAlterConfigsRequest)
	resp := q.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	resources := make([]alteration, len(q.Resources))
	for i := range q.Resources {
		rq := &q.Resources[i]
		resources[i] = alteration{configResource: configResource{rq.ResourceType, rq.ResourceName}}
		for _, c := range rq.Configs {
			resources[i].ops = append(resources[i].ops, topicconfig.Op{Key: c.Name, Kind: topicconfig.OpKind(c.Op), Value: c.Value})
		}
	}
	for i, res := range h.alterEach(r, resources, q.ValidateOnly) {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = resources[i].kind, resources[i].name
		out.ErrorCode, out.ErrorMessage = h.report(res)
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

var alterations = map[kmsg.IncrementalAlterConfigOp]string{0: "set", 1: "reset", 2: "append", 3: "subtract"}

func auditIncrementalAlterConfigs(d *audit.Details, q *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse) {
	d.ValidateOnly = q.ValidateOnly
	for _, r := range resp.Resources {
		d.SetResult(audit.Target{Name: r.ResourceName, Index: int32(r.ResourceType)}, r.ErrorCode)
	}
	for _, r := range q.Resources {
		code := d.Code(audit.Target{Name: r.ResourceName, Index: int32(r.ResourceType)})
		if len(r.Configs) == 0 && code != 0 {
			d.Setting(code, r.ResourceType, r.ResourceName, "set", "nothing", nil)
		}
		for _, c := range r.Configs {
			d.Setting(code, r.ResourceType, r.ResourceName, alterations[c.Op], c.Name, c.Value)
		}
	}
}
