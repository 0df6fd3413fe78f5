package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/txnfsm"
)

func (*Handler) authorizeDescribeTransactions(a *permissions, q *kmsg.DescribeTransactionsRequest) restricted {
	rest := *q
	q.TransactionalIDs, rest.TransactionalIDs = split(a, toDescribe, aTransaction, q.TransactionalIDs, itself)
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
