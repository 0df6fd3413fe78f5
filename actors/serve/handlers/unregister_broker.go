package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// unregisterBroker serves UnregisterBroker, which removes a permanently lost broker. It fails while
// the broker is alive or a member of a shard; "chronik cluster remove" moves its replicas first.
func (h *Handler) unregisterBroker(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.UnregisterBrokerRequest)
	resp := q.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	resp.ErrorCode, resp.ErrorMessage = h.report(h.propose(ctx, &metafsm.RemoveBroker{ID: q.BrokerID}))
	return resp
}

func auditUnregisterBroker(d *audit.Details, q *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse) {
	d.Add(resp.ErrorCode, "node %d", q.BrokerID)
}
