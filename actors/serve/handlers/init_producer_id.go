package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/txnfsm"
)

// noTransactions tells people what their program asked for.
const noTransactions = "Transactions are not served yet: finish the upgrade of the cluster with 'chronik cluster features upgrade'."

// initProducerID serves InitProducerId 0-5.
//
// Behavior: the coordinator of a transactional id answers. Where there are no transactions
// yet it is refused with a code at which all clients give up at once.
//
// Version notes: v3 lets a producer name its present id and epoch to have the
// epoch bumped (KIP-360); an idempotent producer gets a fresh id instead, which
// fences nothing and breaks no rule.
func (h *Handler) initProducerID(r *conn.Request, req kmsg.Request) {
	q := req.(*kmsg.InitProducerIDRequest)
	a := h.permissionsOf(r)
	if e := a.mayProduce(q.TransactionalID); e != nil {
		h.respond(r, txnfsm.ErrorResponse(q, h.count(e)))
		return
	}
	if q.TransactionalID != nil && *q.TransactionalID != "" && h.transactional() {
		h.coordinate(r, req)
		return
	}
	h.respond(r, h.newProducer(r, q))
}

func (h *Handler) newProducer(r *conn.Request, q *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	switch {
	case q.TransactionalID != nil && *q.TransactionalID == "",
		q.Version >= 3 && (q.ProducerID == -1) != (q.ProducerEpoch == -1):
		resp.ErrorCode = h.count(kerr.InvalidRequest)
		return resp
	case q.TransactionalID != nil:
		resp.ErrorCode = h.count(kerr.ClusterAuthorizationFailed)
		return resp
	}
	ctx, cancel := within(r, 0)
	defer cancel()
	id, err := h.opts.ProducerIDs.Next(ctx)
	if err != nil {
		r.Conn.Logger().Warn().Err(err).Msg("no producer id")
		resp.ErrorCode = h.count(kerr.CoordinatorLoadInProgress)
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

// mayProduce returns the error that denies the client a producer id, or nil. Without a
// transactional id, WRITE on any topic is enough.
func (a *permissions) mayProduce(transactionalID *string) *kerr.Error {
	switch {
	case transactionalID != nil && !a.may(toWrite, aTransaction, *transactionalID):
		return kerr.TransactionalIDAuthorizationFailed
	case transactionalID == nil && !a.seesAny(toWrite, aTopic) && !a.mayToCluster(toWriteIdempotently):
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}
