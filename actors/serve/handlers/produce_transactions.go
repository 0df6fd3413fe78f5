package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/protocol/batch"
)

// verify checks the batches that start a transaction in their partitions with the coordinator, in
// one request. It waits on the connection's goroutine to preserve the order of later requests. If a
// marker is written meanwhile, apply rejects the batch (R23). image is the one on which the topics
// were resolved and authorized.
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
				continue // apply rejects it, or it continues an open transaction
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

// drop rejects a batch that had passed validation.
func (p *producePart) drop(e *kerr.Error) {
	if e.Retriable {
		p.Missed.Note(p.Origin, p.Batch)
	}
	p.refuse(p.call.h, e, "")
	p.handle, p.Batch = nil, nil
}

// produceError maps a coordinator's error to a Produce error, as Kafka does.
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
