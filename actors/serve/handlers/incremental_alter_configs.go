package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/topicconfig"
)

// incrementalAlterConfigs serves IncrementalAlterConfigs 0-1 (KIP-339): set and delete
// keys, append to and subtract from lists.
func (h *Handler) incrementalAlterConfigs(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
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
		if out.ErrorCode = h.count(res.err); res.err != nil {
			out.ErrorMessage = new(res.message)
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp, nil
}
