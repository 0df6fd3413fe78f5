package txnfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// endTxn decides the outcome of a transaction and responds once that is in the log. The markers
// follow.
func (c *Coordinator) endTxn(call Call, r *kmsg.EndTxnRequest) {
	t := c.current(r.TransactionalID, call.NowMs)
	switch {
	case !isID(r.TransactionalID):
		c.refuse(call, r, codeInvalidRequest)
	case t == nil:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case r.Version < 5:
		c.endOld(call, r, t, Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch})
	default:
		c.endNew(call, r, t, Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch})
	}
}

// endOld serves clients that keep their epoch. For them, a retry cannot be distinguished from a
// request to end an empty transaction.
func (c *Coordinator) endOld(call Call, r *kmsg.EndTxnRequest, t *Transaction, p Producer) {
	switch {
	case t.Producer.ID != p.ID:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case t.Producer != p:
		c.refuse(call, r, codeProducerFenced)
	case t.ending():
		c.refuse(call, r, codeConcurrentTransactions)
	case t.State == ongoing:
		c.change(call, r.TransactionalID, r, t.ended(r.Commit, c.stampMs(call.NowMs)), ErrorResponse(r, codeNone))
	case t.State == completed(r.Commit):
		c.refuse(call, r, codeNone)
	case !r.Commit && c.active[r.TransactionalID] != nil && c.active[r.TransactionalID].beginRejected:
		// The client aborts its next transaction, to which nothing could be added yet. librdkafka
		// would treat an error as fatal.
		c.refuse(call, r, codeNone)
	default:
		c.refuse(call, r, codeInvalidTxnState)
	}
}

// endNew serves clients whose epoch increases with each transaction (KIP-890). They cannot know
// whether a failed write has begun a transaction, so they may always abort.
func (c *Coordinator) endNew(call Call, r *kmsg.EndTxnRequest, t *Transaction, p Producer) {
	again := t.was(p)
	switch {
	case t.ending():
		c.refuse(call, r, codeConcurrentTransactions)
	case again && t.State == completed(r.Commit):
		c.reply(call.Token, end(r, t.Producer))
	case again && t.State == completed(!r.Commit):
		c.refuse(call, r, codeInvalidTxnState)
	case !again && t.Producer.ID != p.ID:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case t.Producer != p:
		c.refuse(call, r, codeProducerFenced)
	case t.State != ongoing && r.Commit:
		c.refuse(call, r, codeInvalidTxnState)
	default:
		if nextID, ok := c.nextID(p); ok {
			next := t.endedAndFenced(r.Commit, p, nextID, c.stampMs(call.NowMs))
			c.change(call, r.TransactionalID, r, next, end(r, next.client()))
		}
	}
}

func completed(commit bool) kmsg.TransactionState {
	if commit {
		return completeCommit
	}
	return completeAbort
}

func end(r *kmsg.EndTxnRequest, next Producer) kmsg.Response {
	resp := r.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ProducerID, resp.ProducerEpoch = next.ID, next.Epoch
	return resp
}
