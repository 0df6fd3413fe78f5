package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// unregisterBroker serves UnregisterBroker 0: the cluster forgets a broker that
// is away for good. It is refused while the broker is alive or a member of a
// shard; "chronik cluster remove" takes it out of its shards first.
func (h *Handler) unregisterBroker(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.UnregisterBrokerRequest)
	resp := q.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	res, err := h.opts.Metadata.Propose(ctx, &metafsm.RemoveBroker{ID: q.BrokerID})
	out := fromResult(&res)
	if err != nil {
		out = itemResult{err: codeOf(err), message: err.Error()}
	}
	if out.err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.count(out.err), new(out.message)
	}
	return resp, nil
}
