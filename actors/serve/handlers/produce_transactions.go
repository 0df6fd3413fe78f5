package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/protocol/batch"
)

// verify asks the coordinator about batches that begin a transaction in their partitions:
// all of the request with one question. It waits on the connection's goroutine, so that what
// comes behind keeps its order. A marker that passes meanwhile makes apply refuse the batch
// (rule R23). image is the one on which the topics were resolved and authorized.
func (c *produceCall) verify(image *metafsm.Image) {
	h, add := c.h, c.req.Version >= produceAddsFrom
	var first batch.Batch
	var ask []*producePart
	var topics []kmsg.AddPartitionsToTxnRequestTransactionTopic
	at := 0
	for i := range c.req.Topics {
		for range c.req.Topics[i].Partitions {
			p := &c.parts[at]
			at++
			b := batch.Batch(p.Batch)
			if p.handle == nil || !b.IsTransactional() {
				continue
			}
			known, ok := h.opts.Transactions.Producer(p.handle, b.ProducerID())
			switch {
			case first != nil && first.ProducerID() != b.ProducerID():
				p.drop(kerr.InvalidProducerIDMapping)
				continue
			case !ok:
				p.drop(kerr.NotEnoughReplicas)
				continue
			}
			first = b
			if p.Flags, p.Guard = entry.FlagGuard, uint64(known.LastMarkerEnd); add {
				p.Flags |= entry.FlagStrictSequence
			}
			if b.ProducerEpoch() < known.Epoch || b.ProducerEpoch() == known.Epoch && known.TxnFirstOffset >= 0 {
				continue // apply refuses it, or it goes on
			}
			ask = append(ask, p)
			topics = addPartition(topics, topicOf(image, c.req.Topics[i].Name, c.req.Topics[i].ID), p.resp.Index)
		}
	}
	if len(ask) == 0 {
		return
	}
	for passed := true; passed; {
		code := h.addToTransaction(c.r.Conn.Context(), string(c.req.TransactionalID), first.ProducerID(), first.ProducerEpoch(), add, topics)
		if code != 0 {
			for _, p := range ask {
				p.drop(produceError(code, c.req.Version))
			}
			return
		}
		passed = false
		for _, p := range ask {
			passed = h.markerPassed(p.handle, first.ProducerID(), &p.Guard) || passed
		}
	}
}

// drop refuses a batch that was ready to be sent on.
func (p *producePart) drop(e *kerr.Error) {
	if e.Retriable {
		p.Missed.Note(p.Origin, p.Batch)
	}
	p.refuse(p.call.h, e, "")
	p.handle, p.Batch = nil, nil
}

// produceError is what a producer is told for what the coordinator said, as in Kafka.
func produceError(code, version int16) *kerr.Error {
	switch e := kerr.TypedErrorForCode(code); e {
	case kerr.ProducerFenced:
		return kerr.InvalidProducerEpoch
	case kerr.TransactionAbortable:
		if version < produceAbortsFrom {
			return kerr.InvalidTxnState
		}
		return e
	case kerr.ConcurrentTransactions:
		if version < produceAddsFrom {
			return kerr.NotEnoughReplicas
		}
		return e
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		return kerr.NotEnoughReplicas
	default:
		return e
	}
}
