package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/txnfsm"
)

// mayProduce returns the error that denies the client a producer id, or nil. Without a
// transactional id, WRITE on any topic is enough.
func (a *rights) mayProduce(transactionalID *string) *kerr.Error {
	switch {
	case transactionalID != nil && !a.may(toWrite, aTransaction, *transactionalID):
		return kerr.TransactionalIDAuthorizationFailed
	case transactionalID == nil && !a.seesAny(toWrite, aTopic) && !a.mayToCluster(toWriteIdempotently):
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}

// brokersVersion is the first version of AddPartitionsToTxn that only brokers send.
const brokersVersion = 4

// restrictTransaction removes the denied items from a request to a transaction coordinator.
func (h *Handler) restrictTransaction(a *rights, req kmsg.Request) (out restricted) {
	if a.unrestricted {
		return out
	}
	refuse := func(e *kerr.Error) restricted { return restricted{answer: txnfsm.ErrorResponse(req, e.Code)} }
	switch q := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if e := a.mayProduce(q.TransactionalID); e != nil {
			return refuse(e)
		}
	case *kmsg.AddPartitionsToTxnRequest:
		switch {
		case q.Version >= brokersVersion && !a.mayToCluster(toActForCluster):
			resp := q.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return restricted{answer: resp}
		case q.Version < brokersVersion && !a.may(toWrite, aTransaction, q.TransactionalID):
			return refuse(kerr.TransactionalIDAuthorizationFailed)
		}
		return restrictPartitions(a, h.opts.Metadata.Image(), q)
	case *kmsg.AddOffsetsToTxnRequest:
		switch {
		case !a.may(toWrite, aTransaction, q.TransactionalID):
			return refuse(kerr.TransactionalIDAuthorizationFailed)
		case !a.may(toRead, aGroup, q.Group):
			return refuse(kerr.GroupAuthorizationFailed)
		}
	case *kmsg.EndTxnRequest:
		if !a.may(toWrite, aTransaction, q.TransactionalID) {
			return refuse(kerr.TransactionalIDAuthorizationFailed)
		}
	case *kmsg.DescribeTransactionsRequest:
		return restrictTransactions(a, q)
	case *kmsg.ListTransactionsRequest:
		out.complete = func(resp kmsg.Response) {
			r := resp.(*kmsg.ListTransactionsResponse)
			r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
				return !a.sees(toDescribe, aTransaction, s.TransactionalID)
			})
		}
	default:
		out.undeclared = true
	}
	return out
}

// restrictPartitions rejects all partitions if the client may not write to one of them. The
// others get OPERATION_NOT_ATTEMPTED.
func restrictPartitions(a *rights, image *metafsm.Image, q *kmsg.AddPartitionsToTxnRequest) restricted {
	_, refused := split(a, toWrite, aTopic, q.Topics, func(t *kmsg.AddPartitionsToTxnRequestTopic) string { return t.Topic })
	if len(refused) == 0 {
		return restricted{}
	}
	resp := txnfsm.ErrorResponse(q, kerr.OperationNotAttempted.Code).(*kmsg.AddPartitionsToTxnResponse)
	denied := timesNamed(refused, func(t *kmsg.AddPartitionsToTxnRequestTopic) string { return t.Topic })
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

func restrictTransactions(a *rights, q *kmsg.DescribeTransactionsRequest) restricted {
	rest := *q
	q.TransactionalIDs, rest.TransactionalIDs = split(a, toDescribe, aTransaction, q.TransactionalIDs, itsName)
	refused := txnfsm.ErrorResponse(&rest, kerr.TransactionalIDAuthorizationFailed.Code).(*kmsg.DescribeTransactionsResponse)
	return addTo(refused, len(q.TransactionalIDs) == 0 && len(rest.TransactionalIDs) > 0, func(r *kmsg.DescribeTransactionsResponse) {
		for i := range r.TransactionStates {
			s := &r.TransactionStates[i]
			s.Topics = slices.DeleteFunc(s.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !a.sees(toDescribe, aTopic, t.Topic)
			})
		}
		r.TransactionStates = append(r.TransactionStates, refused.TransactionStates...)
	})
}
