package txnfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// The Kafka error codes that transactions use.
const (
	codeNone                      int16 = 0
	codeUnknownTopicOrPartition   int16 = 3
	codeCoordinatorNotAvailable   int16 = 15
	codeTopicAuthorizationFailed  int16 = 29
	codeUnsupportedVersion        int16 = 35
	codeInvalidRequest            int16 = 42
	codeInvalidProducerEpoch      int16 = 47
	codeInvalidTxnState           int16 = 48
	codeInvalidProducerIDMapping  int16 = 49
	codeInvalidTransactionTimeout int16 = 50
	codeConcurrentTransactions    int16 = 51
	codeOperationNotAttempted     int16 = 55
	codeProducerFenced            int16 = 90
	codeTransactionalIDNotFound   int16 = 105
	codeTransactionAbortable      int16 = 120
	codeInvalidRegularExpression  int16 = 128
)

// expected replaces an error code that is newer than the request's version with its predecessor.
func expected(req kmsg.Request, code int16) int16 {
	since := int16(0)
	switch req.(type) {
	case *kmsg.InitProducerIDRequest:
		since = 4
	case *kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest:
		since = 2
	}
	if code == codeProducerFenced && req.GetVersion() < since {
		return codeInvalidProducerEpoch
	}
	return code
}

// ErrorResponse fails a whole request with one Kafka error code, in the field where that API and
// version carries it. It returns nil for other APIs, because an empty response would report
// success. Code 0 is allowed where the response has only codes. A code that is newer than the
// version is replaced with its predecessor.
func ErrorResponse(req kmsg.Request, code int16) kmsg.Response {
	code = expected(req, code)
	switch r := req.(type) {
	case *kmsg.InitProducerIDRequest:
		resp := r.ResponseKind().(*kmsg.InitProducerIDResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = code, NoProducer, NoProducer
		return resp
	case *kmsg.AddPartitionsToTxnRequest:
		return addPartitionsResponse(r, func(TopicPartition) int16 { return code })
	case *kmsg.AddOffsetsToTxnRequest:
		resp := r.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
		resp.ErrorCode = code
		return resp
	case *kmsg.EndTxnRequest:
		resp := r.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = code, NoProducer, NoProducer
		return resp
	case *kmsg.DescribeTransactionsRequest:
		resp := r.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		for _, id := range r.TransactionalIDs {
			resp.TransactionStates = append(resp.TransactionStates, describeError(id, code))
		}
		return resp
	case *kmsg.ListTransactionsRequest:
		resp := r.ResponseKind().(*kmsg.ListTransactionsResponse)
		resp.ErrorCode = code
		return resp
	default:
		return nil
	}
}

func describeError(id string, code int16) kmsg.DescribeTransactionsResponseTransactionState {
	s := kmsg.NewDescribeTransactionsResponseTransactionState()
	s.TransactionalID, s.ErrorCode = id, code
	return s
}

// addPartitionsResponse sets a code for each partition of a request. Requests from brokers (v4 and
// later) can hold several transactions; others hold one.
func addPartitionsResponse(r *kmsg.AddPartitionsToTxnRequest, code func(TopicPartition) int16) *kmsg.AddPartitionsToTxnResponse {
	resp := r.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	for i := range r.Topics {
		topic := kmsg.NewAddPartitionsToTxnResponseTopic()
		topic.Topic = r.Topics[i].Topic
		for _, partition := range r.Topics[i].Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			p.Partition, p.ErrorCode = partition, code(TopicPartition{Topic: topic.Topic, Partition: partition})
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for i := range r.Transactions {
		txn := kmsg.NewAddPartitionsToTxnResponseTransaction()
		txn.TransactionalID = r.Transactions[i].TransactionalID
		for j := range r.Transactions[i].Topics {
			topic := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
			topic.Topic = r.Transactions[i].Topics[j].Topic
			for _, partition := range r.Transactions[i].Topics[j].Partitions {
				p := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
				p.Partition, p.ErrorCode = partition, code(TopicPartition{Topic: topic.Topic, Partition: partition})
				topic.Partitions = append(topic.Partitions, p)
			}
			txn.Topics = append(txn.Topics, topic)
		}
		resp.Transactions = append(resp.Transactions, txn)
	}
	return resp
}
