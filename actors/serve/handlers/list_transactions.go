package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// authorizeListTransactions hides the transactions that the client may not describe.
func (*Handler) authorizeListTransactions(a *permissions, _ *kmsg.ListTransactionsRequest) restricted {
	return restricted{complete: func(resp kmsg.Response) {
		r := resp.(*kmsg.ListTransactionsResponse)
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !a.sees(toDescribe, aTransaction, s.TransactionalID)
		})
	}}
}
