package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/txnfsm"
)

// noTransactions is the error message below the feature level of transactions.
const noTransactions = "Transactions require feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'."

// prepareInitProducerID serves InitProducerId, except that it leaves a request with a transactional
// id to the coordinator. Below the feature level of transactions, such a request gets an error that
// no client retries.
//
// Version notes: from v3 a producer may send its current id and epoch to have the epoch bumped
// (KIP-360). An idempotent producer gets a new id instead, which fences nothing and is safe.
func (h *Handler) prepareInitProducerID(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.InitProducerIDRequest)
	a := h.permissionsOf(r)
	if e := a.mayProduce(q.TransactionalID); e != nil {
		return txnfsm.ErrorResponse(q, h.count(e))
	}
	if q.TransactionalID != nil && *q.TransactionalID != "" && h.transactional() {
		return nil
	}
	return h.newProducer(r, q)
}

func (*Handler) authorizeInitProducerID(a *permissions, q *kmsg.InitProducerIDRequest) restricted {
	return a.requireTransaction(*q.TransactionalID, q)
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
		r.Conn.Logger().Warn().Err(err).Msg("failed to allocate a producer id")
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

func auditInitProducerID(d *audit.Details, q *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	// Operators abort a transaction by taking its id over. The coordinator then responds with
	// CONCURRENT_TRANSACTIONS, as it does if the transaction was already ending.
	switch code := resp.ErrorCode; {
	case q.TransactionalID == nil:
	case code == kerr.ConcurrentTransactions.Code:
		d.Add(code, "abort transaction of %s", *q.TransactionalID)
	default:
		d.Routine = true
		d.Add(code, "fence producers of %s", *q.TransactionalID)
	}
}
