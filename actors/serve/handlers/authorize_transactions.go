package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/txnfsm"
)

// restrictTransaction removes the denied items from a request to a transaction coordinator.
func (h *Handler) restrictTransaction(a *permissions, req kmsg.Request) (out restricted) {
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
