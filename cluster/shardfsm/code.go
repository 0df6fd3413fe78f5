package shardfsm

import "fmt"

// Code is the replicated outcome of one item. The numbers enter the digest, so
// they never change; new codes come at the end.
type Code uint8

const (
	// CodeOK means that the item took effect, or that there was nothing to do.
	CodeOK Code = iota
	// CodeDuplicate means that an append or a marker was applied before. For an
	// append the result carries the original offset and append time.
	CodeDuplicate
	// CodeUnknownPartition means that this shard never had the partition.
	CodeUnknownPartition
	// CodeClosed means that the partition's id is tombstoned (R6): it was
	// deleted, or moved to another shard.
	CodeClosed
	// CodeSealed means that the partition is about to move away (R17).
	CodeSealed
	// CodeOutOfOrderSequence means that a producer's sequence does not follow its
	// last one.
	CodeOutOfOrderSequence
	// CodeInvalidProducerEpoch means that a newer epoch of the producer was seen.
	CodeInvalidProducerEpoch
	// CodeInvalidTxnState means that a producer with an open transaction wrote
	// outside of it.
	CodeInvalidTxnState
	// CodeVerificationStale means that a marker passed after the leader had
	// verified the transaction (R23): verify again.
	CodeVerificationStale
	// CodeCoordinatorFenced means that a marker came from a transaction
	// coordinator that has been replaced.
	CodeCoordinatorFenced
	// CodeOffsetOutOfRange means that an offset lies beyond the partition's end.
	CodeOffsetOutOfRange
	// CodeInvalidBatch means that an item's bytes are not one record batch that a
	// client may append. The leader validates before it proposes, so this is a bug.
	CodeInvalidBatch
	// CodeInvalidState means that an Open carries no usable partition state.
	CodeInvalidState
	// CodeStaleEpochBase means that the decision behind an item is older than the
	// partition's assignment, or that its leader epoch would not rise (R2).
	CodeStaleEpochBase
	// CodeStaleLevel means that the shard's level is higher already, or too low for the item.
	CodeStaleLevel
	// CodeImporting means that the partition is still moving here (R17) and accepts only Import
	// items.
	CodeImporting
	// CodeNotImporting means that the partition is open, so that an Import or a
	// Prepare comes too late.
	CodeNotImporting
	// CodeTransactionEnding means that the transaction of the producer's previous epoch has no
	// marker yet. Batches of the next transaction must wait for it.
	CodeTransactionEnding
)

var codeNames = [...]string{
	"ok", "duplicate", "unknown partition", "closed", "sealed", "out of order sequence",
	"invalid producer epoch", "invalid transaction state", "verification stale",
	"coordinator fenced", "offset out of range", "invalid batch", "invalid state",
	"stale epoch base", "stale level", "importing", "not importing", "transaction ending",
}

// String returns the code as text.
func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// Success reports whether the item's effect is in the state, from this or an earlier apply.
func (c Code) Success() bool { return c == CodeOK || c == CodeDuplicate }
