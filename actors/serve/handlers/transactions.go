package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
)

// Transactions is what handlers need of transactions.
type Transactions interface {
	// Handle has this node's coordinators answer a request through reply, exactly once, now
	// or later, from any goroutine.
	Handle(req kmsg.Request, reply func(kmsg.Response))
	// Ask has the coordinator of a transactional id answer, wherever it is. It blocks until
	// ctx ends.
	Ask(ctx context.Context, id string, req kmsg.Request) (kmsg.Response, error)
	// Producer tells what a partition that this node leads knows of a producer, false if it
	// cannot have transactions at the moment.
	Producer(h *partition.Handle, id int64) (shardfsm.ProducerInfo, bool)
	// Producers tells what such a partition knows of all producers.
	Producers(h *partition.Handle) []shardfsm.ProducerInfo
	// Write writes markers to partitions of one shard that this node leads. An error tells
	// that the outcome is not known.
	Write(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error)
}

// transactional tells if transactions are served: the cluster's level decides.
func (h *Handler) transactional() bool {
	return h.opts.Transactions != nil && h.opts.Metadata.Image().Level() >= shardfsm.TxnLevel
}

// Versions from which the broker adds partitions to transactions itself (KIP-890), and from
// which clients know TRANSACTION_ABORTABLE.
const (
	produceAddsFrom     = 12
	produceAbortsFrom   = 11
	offsetsAddFrom      = 5
	offsetsAbortFrom    = 4
	addPartitionsByNode = 5 // version of AddPartitionsToTxn
)

// verifyTimeout bounds how long the coordinator may take.
const verifyTimeout = 5 * time.Second

// verifyPause is the time between two questions to a coordinator that moves.
const verifyPause = 20 * time.Millisecond

// addToTransaction asks the coordinator to add partitions to a transaction, or if they are part of it
// already. It returns a Kafka code. Like other answers that need a leader it waits for the
// next coordinator up to settleLimit.
func (h *Handler) addToTransaction(ctx context.Context, id string, pid int64, epoch int16, add bool, topics []kmsg.AddPartitionsToTxnRequestTransactionTopic) int16 {
	for until := time.Now().Add(settleLimit); ; {
		code := h.requestAddPartitions(ctx, id, pid, epoch, add, topics)
		switch kerr.TypedErrorForCode(code) {
		case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		default:
			return code
		}
		if time.Now().After(until) {
			return code
		}
		if runtime.Sleep(ctx, verifyPause) != nil {
			return code
		}
	}
}

func (h *Handler) requestAddPartitions(ctx context.Context, id string, pid int64, epoch int16, add bool, topics []kmsg.AddPartitionsToTxnRequestTransactionTopic) int16 {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	txn := kmsg.NewAddPartitionsToTxnRequestTransaction()
	txn.TransactionalID, txn.ProducerID, txn.ProducerEpoch, txn.VerifyOnly, txn.Topics = id, pid, epoch, !add, topics
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = addPartitionsByNode, append(req.Transactions, txn)
	resp, err := h.opts.Transactions.Ask(ctx, id, req)
	if err != nil {
		return kerr.CoordinatorNotAvailable.Code
	}
	out := resp.(*kmsg.AddPartitionsToTxnResponse)
	switch {
	case out.ErrorCode != 0:
		return out.ErrorCode
	case len(out.Transactions) != 1:
		return kerr.UnknownServerError.Code
	}
	for _, t := range out.Transactions[0].Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

// markerPassed tells if a marker has come since guard was read, and reads it again. A producer that
// goes on at once may ask while those of its last transaction are on their way: the coordinator has
// waited for them, and is asked once more.
func (h *Handler) markerPassed(hd *partition.Handle, pid int64, guard *uint64) bool {
	known, ok := h.opts.Transactions.Producer(hd, pid)
	if !ok || uint64(known.LastMarkerEnd) == *guard {
		return false
	}
	*guard = uint64(known.LastMarkerEnd)
	return true
}

func addPartition(topics []kmsg.AddPartitionsToTxnRequestTransactionTopic, t *metafsm.Topic, index int32) []kmsg.AddPartitionsToTxnRequestTransactionTopic {
	if n := len(topics); n == 0 || topics[n-1].Topic != t.Name {
		out := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
		out.Topic = t.Name
		topics = append(topics, out)
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, index)
	return topics
}
