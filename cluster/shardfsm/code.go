package shardfsm

import "fmt"

// Code is the replicated outcome of one item. The numbers enter the digest, so
// they never change; new codes come at the end.
type Code uint8

const (
	// CodeOK says that the item took effect, or that there was nothing to do.
	CodeOK Code = iota
	// CodeDuplicate says that an append or a marker was applied before. For an
	// append the result carries the original offset and append time.
	CodeDuplicate
	// CodeUnknownPartition says that this shard never had the partition.
	CodeUnknownPartition
	// CodeClosed says that the partition's id is tombstoned (rule R6): it was
	// deleted, or moved to another shard.
	CodeClosed
	// CodeSealed says that the partition is about to move away (rule R17).
	CodeSealed
	// CodeOutOfOrderSequence says that a producer's sequence does not follow its
	// last one.
	CodeOutOfOrderSequence
	// CodeInvalidProducerEpoch says that a newer epoch of the producer was seen.
	CodeInvalidProducerEpoch
	// CodeInvalidTxnState says that a producer with an open transaction wrote
	// outside of it.
	CodeInvalidTxnState
	// CodeVerificationStale says that a marker passed after the leader had
	// verified the transaction (rule R23): verify again.
	CodeVerificationStale
	// CodeCoordinatorFenced says that a marker came from a transaction
	// coordinator that has been replaced.
	CodeCoordinatorFenced
	// CodeOffsetOutOfRange says that an offset lies beyond the partition's end.
	CodeOffsetOutOfRange
	// CodeInvalidBatch says that an item's bytes are not one record batch that a
	// client may append. The leader validates before it proposes, so this is a bug.
	CodeInvalidBatch
	// CodeInvalidState says that an Open carries no usable partition state.
	CodeInvalidState
	// CodeStaleEpochBase says that the decision behind an item is older than the
	// partition's assignment, or that its leader epoch would not rise (rule R2).
	CodeStaleEpochBase
	// CodeStaleLevel says that the shard's level is higher already, or too low for the item.
	CodeStaleLevel
	// CodeImporting says that the partition has not arrived here yet (rule R17):
	// it takes Import items alone.
	CodeImporting
	// CodeNotImporting says that the partition is open, so that an Import or a
	// Prepare comes too late.
	CodeNotImporting
	// CodeTransactionEnding says that the transaction of the producer's last epoch
	// still lacks its marker: what belongs to the next one has to wait for it.
	CodeTransactionEnding
)

var codeNames = [...]string{
	"ok", "duplicate", "unknown partition", "closed", "sealed", "out of order sequence",
	"invalid producer epoch", "invalid transaction state", "verification stale",
	"coordinator fenced", "offset out of range", "invalid batch", "invalid state",
	"stale epoch base", "stale level", "importing", "not importing", "transaction ending",
}

// String returns the code in words.
func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// Success tells if the item's effect is in the state, now or from before.
func (c Code) Success() bool { return c == CodeOK || c == CodeDuplicate }
