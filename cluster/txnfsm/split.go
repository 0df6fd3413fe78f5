package txnfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// Turn returns the transactional ID in whose queue a request must wait, or false for a read-only
// request. A request that names several IDs must be split first; see [Split].
func Turn(req kmsg.Request) (id string, ok bool) {
	switch r := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil {
			return *r.TransactionalID, true
		}
	case *kmsg.AddPartitionsToTxnRequest:
		if r.Version < brokersVersion {
			return r.TransactionalID, true
		}
		if len(r.Transactions) == 1 && !r.Transactions[0].VerifyOnly {
			return r.Transactions[0].TransactionalID, true
		}
	case *kmsg.AddOffsetsToTxnRequest:
		return r.TransactionalID, true
	case *kmsg.EndTxnRequest:
		return r.TransactionalID, true
	}
	return "", false
}

// IDOf returns the transactional id a request is about, and false if it is about none
// (ListTransactions) or more than one; then see [Split].
func IDOf(req kmsg.Request) (id string, ok bool) {
	switch r := req.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		if r.Version >= brokersVersion && len(r.Transactions) == 1 {
			return r.Transactions[0].TransactionalID, true
		}
	case *kmsg.DescribeTransactionsRequest:
		if len(r.TransactionalIDs) == 1 {
			return r.TransactionalIDs[0], true
		}
	}
	return Turn(req)
}

// Split divides a request into one request per transactional ID, in order, because each ID has its
// own coordinator and queue. It drops duplicate IDs from DescribeTransactions. Other requests are
// returned unchanged. [Merge] combines the responses.
func Split(req kmsg.Request) []kmsg.Request {
	switch r := req.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		if r.Version < brokersVersion || len(r.Transactions) == 1 {
			break
		}
		parts := make([]kmsg.Request, 0, len(r.Transactions))
		for i := range r.Transactions {
			part := *r
			part.Transactions = r.Transactions[i : i+1 : i+1]
			parts = append(parts, &part)
		}
		return parts
	case *kmsg.DescribeTransactionsRequest:
		if len(r.TransactionalIDs) == 1 {
			break
		}
		parts := make([]kmsg.Request, 0, len(r.TransactionalIDs))
		seen := make(map[string]struct{}, len(r.TransactionalIDs))
		for i, id := range r.TransactionalIDs {
			if _, again := seen[id]; !again {
				seen[id] = struct{}{}
				part := *r
				part.TransactionalIDs = r.TransactionalIDs[i : i+1 : i+1]
				parts = append(parts, &part)
			}
		}
		return parts
	}
	return []kmsg.Request{req}
}

// Merge combines the responses to the parts of a request, given in order. It also combines the
// ListTransactions responses of several coordinators. The first error wins, so that a list is
// either complete or retried.
func Merge(req kmsg.Request, parts []kmsg.Response) kmsg.Response {
	switch r := req.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		if r.Version < brokersVersion {
			break
		}
		out := r.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.AddPartitionsToTxnResponse); ok {
				out.Transactions = append(out.Transactions, p.Transactions...)
			}
		}
		return out
	case *kmsg.DescribeTransactionsRequest:
		out := r.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.DescribeTransactionsResponse); ok {
				out.TransactionStates = append(out.TransactionStates, p.TransactionStates...)
			}
		}
		return out
	case *kmsg.ListTransactionsRequest:
		out := r.ResponseKind().(*kmsg.ListTransactionsResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.ListTransactionsResponse); ok {
				out.TransactionStates = append(out.TransactionStates, p.TransactionStates...)
				if out.ErrorCode == codeNone {
					out.ErrorCode = p.ErrorCode
				}
				if len(out.UnknownStateFilters) == 0 { // the same in every part
					out.UnknownStateFilters = p.UnknownStateFilters
				}
			}
		}
		return out
	}
	if len(parts) == 0 {
		return req.ResponseKind()
	}
	return parts[0]
}
