package simulation

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/txnfsm"
)

// txnPartitions of __transaction_state, and offsetsPartitions of __consumer_offsets.
const (
	txnPartitions     = 2
	offsetsPartitions = 2
)

// late draws, with probability 1/of, whether a rare message fault triggers, and counts it.
func (w *world) late(what string, of int) bool {
	if w.calm || !w.weather.messages || w.rng.IntN(of) > 0 {
		return false
	}
	w.counts[what]++
	return true
}

// joins asks the coordinator to add a partition to a transaction, or to verify that it is part of
// it.
func (n *node) joins(id string, p txnfsm.Producer, add bool, tp txnfsm.TopicPartition) int16 {
	txn, topic := kmsg.NewAddPartitionsToTxnRequestTransaction(), kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
	topic.Topic, topic.Partitions = tp.Topic, []int32{tp.Partition}
	txn.TransactionalID, txn.ProducerID, txn.ProducerEpoch, txn.VerifyOnly = id, p.ID, p.Epoch, !add
	txn.Topics = append(txn.Topics, topic)
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = 5, append(req.Transactions, txn)
	ctx, cancel := n.Work.Within(context.Background(), callMost)
	defer cancel()
	answer, err := n.Coordinators.Txns.Ask(ctx, id, req)
	resp, ok := answer.(*kmsg.AddPartitionsToTxnResponse)
	switch {
	case err != nil || !ok:
		return kerr.CoordinatorNotAvailable.Code
	case resp.ErrorCode != 0 || len(resp.Transactions) != 1:
		return resp.ErrorCode
	}
	for _, t := range resp.Transactions[0].Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

// verify models a request handler's check before a transactional write to a partition that the node
// leads. It returns the guard that the batch must carry, or an error (R23).
func (n *node) verify(id string, p txnfsm.Producer, add bool, tp txnfsm.TopicPartition) (guard uint64, e *kerr.Error) {
	h, _, e := n.find(tp.Topic, tp.Partition)
	if e != nil {
		return 0, e
	}
	known, ok := n.Coordinators.Txns.Producer(h, p.ID)
	switch {
	case !ok:
		return 0, kerr.NotEnoughReplicas
	case p.Epoch < known.Epoch:
		return 0, kerr.InvalidProducerEpoch
	case p.Epoch == known.Epoch && known.TxnFirstOffset >= 0:
		return uint64(known.LastMarkerEnd), nil
	}
	return uint64(known.LastMarkerEnd), kerr.TypedErrorForCode(n.joins(id, p, add, tp))
}
