package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
)

// authorizeTxnOffsetCommit removes from a TxnOffsetCommit the topics that the client may not read.
func (h *Handler) authorizeTxnOffsetCommit(a *permissions, q *kmsg.TxnOffsetCommitRequest) restricted {
	switch {
	case !a.may(toWrite, aTransaction, q.TransactionalID):
		return restricted{answer: groupfsm.ErrorResponse(q, kerr.TransactionalIDAuthorizationFailed.Code)}
	case !a.may(toRead, aGroup, q.Group):
		return restricted{answer: groupfsm.ErrorResponse(q, kerr.GroupAuthorizationFailed.Code)}
	}
	topics := h.newTopicChecker(a, toRead, q.Version >= txnCommitByIDFrom)
	denied := q.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	q.Topics, _ = splitIf(q.Topics, func(t *kmsg.TxnOffsetCommitRequestTopic) bool {
		e := topics.check(t.Topic, t.TopicID)
		if e != nil {
			one := &kmsg.TxnOffsetCommitRequest{Version: q.Version, Topics: []kmsg.TxnOffsetCommitRequestTopic{*t}}
			denied.Topics = append(denied.Topics, groupfsm.ErrorResponse(one, e.Code).(*kmsg.TxnOffsetCommitResponse).Topics...)
		}
		return e == nil
	})
	if len(denied.Topics) == 0 {
		return restricted{}
	}
	return addTo(denied, len(q.Topics) == 0, func(r *kmsg.TxnOffsetCommitResponse) { r.Topics = append(r.Topics, denied.Topics...) })
}

// txnOffsetCommit serves TxnOffsetCommit. The partition that holds the group's offsets joins the
// transaction like any other partition.
//
// Version notes: v3 names the member (KIP-447); v5 needs no preceding AddOffsetsToTxn (KIP-890).
func (c *coordinated) txnOffsetCommit(r *conn.Request) {
	q, client, code := c.req.(*kmsg.TxnOffsetCommitRequest), clientOf(r), kerr.InvalidGroupID.Code
	if q.Group != "" {
		client.Guard, code = c.h.verifyOffsets(r.Conn.Context(), q)
	}
	if code != 0 {
		c.h.respondAuthorized(r, c.rest, c.api.fail(q, code))
		return
	}
	c.h.opts.Coordinators.Handle(q, client, c.start(r))
}

func (h *Handler) verifyOffsets(ctx context.Context, q *kmsg.TxnOffsetCommitRequest) (guard uint64, code int16) {
	t := h.opts.Metadata.Image().Topic(OffsetsTopic)
	if t == nil {
		return 0, kerr.NotCoordinator.Code
	}
	index := coordinatorPartition(t, q.Group).Index
	hd, _, _, kerror := h.find(t, index)
	if kerror != nil {
		return 0, kerr.NotCoordinator.Code
	}
	known, ok := h.opts.Transactions.Producer(hd, q.ProducerID)
	switch {
	case !ok:
		return 0, kerr.CoordinatorLoadInProgress.Code
	case q.ProducerEpoch < known.Epoch:
		return 0, kerr.InvalidProducerEpoch.Code
	case q.ProducerEpoch == known.Epoch && known.TxnFirstOffset >= 0:
		return uint64(known.LastMarkerEnd), 0
	}
	guard = uint64(known.LastMarkerEnd)
	for passed := true; passed; {
		code = h.addToTransaction(ctx, q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Version >= offsetsAddFrom, addPartition(nil, t, index))
		passed = code == 0 && h.markerPassed(hd, q.ProducerID, &guard)
	}
	switch kerr.TypedErrorForCode(code) {
	case kerr.ProducerFenced:
		code = kerr.InvalidProducerEpoch.Code
	case kerr.TransactionAbortable:
		if q.Version < offsetsAbortFrom {
			code = kerr.InvalidTxnState.Code
		}
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable: // the client must not look for another group coordinator
		code = kerr.CoordinatorLoadInProgress.Code
	}
	return guard, code
}
