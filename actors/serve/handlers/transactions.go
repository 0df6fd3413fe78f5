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

// Transactions gives handlers access to transaction coordinators and producer state.
type Transactions interface {
	// Handle passes a request to this node's coordinators. It calls reply exactly once, now or
	// later, from any goroutine.
	Handle(req kmsg.Request, reply func(kmsg.Response))
	// Ask sends a request to the coordinator of a transactional id, on any node. It blocks at most
	// until ctx is done.
	Ask(ctx context.Context, id string, req kmsg.Request) (kmsg.Response, error)
	// Producer returns a producer's state in a partition that this node leads, or false if the
	// partition cannot take part in transactions now.
	Producer(h *partition.Handle, id int64) (shardfsm.ProducerInfo, bool)
	// Producers returns the state of all producers in such a partition.
	Producers(h *partition.Handle) []shardfsm.ProducerInfo
	// Write writes markers to partitions of one shard that this node leads. After an error the
	// outcome is unknown.
	Write(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error)
}

// transactional reports whether the cluster's feature level allows transactions.
func (h *Handler) transactional() bool {
	return h.opts.Transactions != nil && h.opts.Metadata.Image().Level() >= shardfsm.TxnLevel
}

// The first versions in which the broker adds partitions to transactions itself (KIP-890), and in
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

// verifyPause is the delay between retries while the coordinator moves.
const verifyPause = 20 * time.Millisecond

// addToTransaction asks the coordinator to add partitions to a transaction or, unless add is set,
// to verify that they are in it. It returns a Kafka error code. It waits up to settleLimit for a
// new coordinator.
func (h *Handler) addToTransaction(ctx context.Context, id string, pid int64, epoch int16, add bool, topics []kmsg.AddPartitionsToTxnRequestTransactionTopic) int16 {
	for until := time.Now().Add(settleLimit); ; {
		code := h.requestAddPartitions(ctx, id, pid, epoch, add, topics)
		switch kerr.TypedErrorForCode(code) {
		case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		default:
			return code
		}
		if time.Now().After(until) || runtime.Sleep(ctx, verifyPause) != nil {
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

// markerPassed reports whether a marker was written since guard was read, and updates guard. A
// producer may start a transaction while the markers of its previous one are in flight. The
// coordinator has then waited for them, and is asked again.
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
