package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/txnfsm"
)

func (*Handler) authorizeAddOffsetsToTxn(a *permissions, q *kmsg.AddOffsetsToTxnRequest) restricted {
	out := a.requireTransaction(q.TransactionalID, q)
	if out.answer == nil && !a.may(toRead, aGroup, q.Group) {
		out.answer = txnfsm.ErrorResponse(q, kerr.GroupAuthorizationFailed.Code)
	}
	return out
}
