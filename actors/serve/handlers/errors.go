package handlers

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/control/metadata"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// codeOf maps any error to a Kafka error; an unknown one becomes UNKNOWN_SERVER_ERROR. It is the
// only such mapping, apart from codeOfResult for state machine results.
func codeOf(err error) *kerr.Error {
	var b *batch.Error
	var k *kerr.Error
	var damage *partlog.CorruptionError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &b):
		return b.Kind
	case errors.Is(err, commit.ErrNotLeader):
		return kerr.NotLeaderForPartition
	case errors.Is(err, commit.ErrUnknownOutcome), errors.Is(err, commit.ErrTimedOut),
		errors.Is(err, metadata.ErrUnknownOutcome), errors.Is(err, metadata.ErrNotReady),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return kerr.RequestTimedOut
	case errors.Is(err, commit.ErrClosing), errors.Is(err, metadata.ErrClosing):
		// The node is shutting down and did not apply the operation. The client can retry on
		// another node, or on this one after its restart.
		return kerr.NotLeaderForPartition
	case errors.Is(err, commit.ErrStorageFull):
		return kerr.KafkaStorageError
	case errors.Is(err, commit.ErrTooLarge):
		return kerr.MessageTooLarge
	case errors.As(err, &damage), errors.Is(err, partition.ErrDamaged):
		return kerr.KafkaStorageError
	case errors.Is(err, partlog.ErrOffsetOutOfRange):
		return kerr.OffsetOutOfRange
	case errors.Is(err, partlog.ErrDropped), errors.Is(err, partlog.ErrClosed):
		// The partition was deleted or moved during the request. The client refreshes its metadata.
		return kerr.NotLeaderForPartition
	case errors.As(err, &k):
		return k
	}
	return kerr.UnknownServerError
}

// codeOfResult maps the state machine's result of an append.
func codeOfResult(c shardfsm.Code) *kerr.Error {
	switch c {
	case shardfsm.CodeOK, shardfsm.CodeDuplicate:
		// A duplicate is a success: the records are in the log at the returned offset (R4).
		return nil
	case shardfsm.CodeUnknownPartition, shardfsm.CodeSealed, shardfsm.CodeImporting, shardfsm.CodeClosed:
		// The partition is not open yet, is about to move, has moved or is deleted. The client
		// refreshes its metadata and retries.
		return kerr.NotLeaderForPartition
	case shardfsm.CodeOutOfOrderSequence:
		return kerr.OutOfOrderSequenceNumber
	case shardfsm.CodeInvalidProducerEpoch:
		return kerr.InvalidProducerEpoch
	case shardfsm.CodeInvalidTxnState:
		return kerr.InvalidTxnState
	case shardfsm.CodeVerificationStale, shardfsm.CodeTransactionEnding:
		return kerr.NotEnoughReplicas
	case shardfsm.CodeCoordinatorFenced:
		return kerr.TransactionCoordinatorFenced
	case shardfsm.CodeOffsetOutOfRange:
		return kerr.OffsetOutOfRange
	default:
		return kerr.UnknownServerError
	}
}

// ErrorOf returns the Kafka error of a finished operation, or nil for success.
func ErrorOf(res *commit.Result) *kerr.Error {
	if res.Err != nil {
		return codeOf(res.Err)
	}
	return codeOfResult(res.Code)
}

// count counts an error that is sent to a client, and returns its code.
func (h *Handler) count(e *kerr.Error) int16 {
	if e == nil {
		return 0
	}
	h.metrics.errors.WithLabelValues(e.Message).Inc()
	return e.Code
}
