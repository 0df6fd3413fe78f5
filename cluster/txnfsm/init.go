package txnfsm

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// isID reports whether a transactional ID is non-empty and fits in a record.
func isID(id string) bool { return id != "" && len(id) <= math.MaxInt16 }

// initProducerID assigns a transactional ID to a producer. This fences all earlier producers and
// aborts their open transaction, which is also how admins force a transaction to end. A producer
// that sends its current ID and epoch is recovering from an error (KIP-360).
func (c *Coordinator) initProducerID(call Call, r *kmsg.InitProducerIDRequest) {
	named := unsetProducer
	if r.Version >= 3 {
		named = Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
	}
	switch {
	case r.Version > 5: // two-phase commit (KIP-939), which Kafka calls unstable
		c.refuse(call, r, codeUnsupportedVersion)
	case (named.ID == NoProducer) != (named.Epoch == NoProducer):
		c.refuse(call, r, codeInvalidRequest)
	case r.TransactionalID == nil:
		if id, ok := c.producerID(); ok {
			c.reply(call.Token, initialize(r, Producer{ID: id}))
		}
	case !isID(*r.TransactionalID):
		c.refuse(call, r, codeInvalidRequest)
	case r.TransactionTimeoutMillis <= 0 || int64(r.TransactionTimeoutMillis) > c.cfg.MaxTimeout.Milliseconds():
		c.refuse(call, r, codeInvalidTransactionTimeout)
	default:
		c.takeOver(call, r, *r.TransactionalID, named)
	}
}

func (c *Coordinator) takeOver(call Call, r *kmsg.InitProducerIDRequest, id string, named Producer) {
	t, stampMs := c.current(id, call.NowMs), c.stampMs(call.NowMs)
	grant := func(p, last Producer) {
		c.change(call, id, r, initialized(p, last, r.TransactionTimeoutMillis, stampMs), initialize(r, p))
	}
	switch {
	case t == nil:
		if next, ok := c.producerID(); ok {
			grant(Producer{ID: next}, unsetProducer)
		}
	case t.ending():
		c.refuse(call, r, codeConcurrentTransactions)
	case t.was(named) && t.resting(): // a repeated request
		grant(t.Producer, t.Last)
	case named != unsetProducer && named != t.Producer:
		c.refuse(call, r, codeProducerFenced)
	case t.State == ongoing:
		// The client retries and gets the ID once the transaction has ended.
		if next, ok := c.nextID(t.Producer); ok {
			c.change(call, id, r, t.endedAndFenced(false, named, next, stampMs), ErrorResponse(r, codeConcurrentTransactions))
		}
	case t.Producer.exhausted():
		if next, ok := c.producerID(); ok {
			grant(Producer{ID: next}, named)
		}
	default:
		grant(t.Producer.raised(), named)
	}
}

func initialize(r *kmsg.InitProducerIDRequest, p Producer) kmsg.Response {
	resp := r.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	return resp
}
