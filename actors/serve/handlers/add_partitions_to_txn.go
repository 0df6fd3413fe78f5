package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/txnfsm"
)

// brokersVersion is the first version of AddPartitionsToTxn that only brokers send.
const brokersVersion = 4

// authorizePartitions rejects all partitions if the client may not write to one of them. The
// others get OPERATION_NOT_ATTEMPTED.
func authorizePartitions(a *permissions, image *metafsm.Image, q *kmsg.AddPartitionsToTxnRequest) restricted {
	_, refused := split(a, toWrite, aTopic, q.Topics, func(t *kmsg.AddPartitionsToTxnRequestTopic) string { return t.Topic })
	if len(refused) == 0 {
		return restricted{}
	}
	resp := txnfsm.ErrorResponse(q, kerr.OperationNotAttempted.Code).(*kmsg.AddPartitionsToTxnResponse)
	denied := countByKey(refused, func(t *kmsg.AddPartitionsToTxnRequestTopic) string { return t.Topic })
	for i := range resp.Topics {
		out := &resp.Topics[i]
		t := image.Topic(out.Topic)
		for j := range out.Partitions {
			switch p := &out.Partitions[j]; {
			case denied[out.Topic] > 0:
				p.ErrorCode = kerr.TopicAuthorizationFailed.Code
			case t == nil || p.Partition < 0 || int(p.Partition) >= len(t.Partitions):
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
		}
	}
	return restricted{answer: resp}
}

func (h *Handler) authorizeAddPartitionsToTxn(a *permissions, q *kmsg.AddPartitionsToTxnRequest) restricted {
	if q.Version < brokersVersion {
		if denied := a.requireTransaction(q.TransactionalID, q); denied.answer != nil {
			return denied
		}
	} else if !a.mayToCluster(toActForCluster) {
		return restricted{answer: failTopLevel(q, kerr.ClusterAuthorizationFailed.Code)}
	}
	return authorizePartitions(a, h.opts.Metadata.Image(), q)
}
