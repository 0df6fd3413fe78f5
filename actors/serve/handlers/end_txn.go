package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
)

func (*Handler) authorizeEndTxn(a *permissions, q *kmsg.EndTxnRequest) restricted {
	return a.requireTransaction(q.TransactionalID, q)
}

func auditEndTxn(d *audit.Details, q *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse) {
	if d.Routine = true; !q.Commit {
		d.Add(resp.ErrorCode, "abort transaction of %s", q.TransactionalID)
	}
}
