package entry

import (
	"fmt"
	"math"
)

// Kind identifies the type of an item. The values are part of the format.
type Kind uint8

// The item kinds of format version 1.
const (
	KindAppend          Kind = 1
	KindFence           Kind = 2
	KindOpen            Kind = 3
	KindClose           Kind = 4
	KindAdvanceLogStart Kind = 5
	KindExpireProducers Kind = 6
	KindSeal            Kind = 7
	KindUnseal          Kind = 8
	KindMarker          Kind = 9
	KindSetLevel        Kind = 10
	KindPrepare         Kind = 11
	KindImport          Kind = 12
	KindForgetAborted   Kind = 13 // from level 2 on
)

var kindNames = [...]string{
	KindAppend: "append", KindFence: "fence", KindOpen: "open", KindClose: "close",
	KindAdvanceLogStart: "advance log start", KindExpireProducers: "expire producers",
	KindSeal: "seal", KindUnseal: "unseal", KindMarker: "marker", KindSetLevel: "set level",
	KindPrepare: "prepare", KindImport: "import", KindForgetAborted: "forget aborted",
}

// String returns the kind as text.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Item is a control item that [Builder.Add] accepts. Appends have their own method because they are
// the hot path.
type Item interface {
	kind() Kind
	check() error
	appendBody(dst []byte) []byte
}

// AppendFlags modify how the state machine validates an append.
type AppendFlags uint8

const (
	// FlagStrictSequence rejects the first batch of an unknown producer unless its sequence is 0.
	// The leader sets it after rejecting an earlier batch that the client will retry, and for
	// clients that bump their epoch with each transaction (KIP-890, transactions version 2).
	// Without it, any first sequence is accepted (KIP-360).
	FlagStrictSequence AppendFlags = 1 << iota
	// FlagGuard rejects a batch that would open a transaction unless Append.Guard identifies the
	// producer's last marker in this partition. A marker applied after the leader verified the
	// transaction with the coordinator invalidates that verification (R23).
	FlagGuard

	appendFlagsKnown = FlagStrictSequence | FlagGuard
)

// Append carries one record batch to be appended to a partition.
type Append struct {
	Partition uint64
	Flags     AppendFlags
	Guard     uint64 // with FlagGuard: the last marker's end offset, or its ordinal below shardfsm.TxnLevel
	Batch     []byte // exactly one record batch of magic 2, validated by the leader
}

// Fence starts the run (term, run) of its entry's header (R1). It is the
// first item of an entry with sequence 0.
type Fence struct{}

// Open makes a partition writable on this shard. Repeating it has no effect.
type Open struct {
	Partition   uint64
	StartOffset int64  // first offset of an empty log, or the first offset that the moved log still has
	EpochBase   int32  // of the partition's assignment to this shard (R2)
	State       []byte // a sealed partition's encoded state when it has moved here (R17), else empty
}

// CloseForever as Close.EpochBase tombstones a partition against every later
// Open: the partition was deleted, not moved away.
const CloseForever int32 = math.MaxInt32

// Close removes a partition and tombstones its id (R6): every later Open with an epoch base up to
// EpochBase is rejected. A Close whose epoch base is below the partition's has no effect, because
// it was decided before the current assignment.
type Close struct {
	Partition uint64
	EpochBase int32
}

// AdvanceLogStart moves a partition's log start forward: the result of
// retention or DeleteRecords, evaluated by the leader (R5).
type AdvanceLogStart struct {
	Partition uint64
	Offset    int64
}

// ExpireProducers forgets the producers whose last write is older than
// BeforeMs (machine time) and that have no open transaction.
type ExpireProducers struct {
	Partition uint64 // 0 means every partition of the shard
	BeforeMs  int64
}

// Seal fixes a partition's end and state before it moves away (R17).
type Seal struct {
	Partition uint64
	EpochBase int32 // must be the partition's: a late Seal must not hit a later assignment
	// For is the partition's id in the destination shard. Each move uses a new, higher id, which
	// distinguishes items of an earlier move.
	For uint64
}

// Unseal reverts the Seal of an aborted move.
type Unseal struct {
	Partition uint64
	EpochBase int32 // must be the partition's
	For       uint64
}

// Prepare creates a partition on this shard that imports the records of a partition from another
// shard (R17). It cannot be read or written until an Open brings the source's state. Repeating it
// has no effect.
type Prepare struct {
	Partition   uint64
	StartOffset int64 // of the first record to come
	EpochBase   int32 // of the assignment to this shard as known now; Open may raise it
}

// Import carries one record batch of a partition that is moving here, with its original offset and
// leader epoch. It must be exactly the next batch.
type Import struct {
	Partition uint64
	Batch     []byte
}

// Marker ends a producer's transaction in a partition (KIP-98).
type Marker struct {
	Partition        uint64
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
	Ordinal          uint64 // counts the transactions of a transactional id from 1 (R22); 0 = unnumbered, an admin abort
	Commit           bool   // false aborts
}

// ForgetAborted drops the index rows of aborted transactions whose markers are below an offset. The
// leader proposes it after compaction has removed their records from its log.
type ForgetAborted struct {
	Partition uint64
	Below     int64
}

// SetLevel raises the shard's feature level (R5). It is alone in its entry, so that a binary that
// does not support the level can stop before it.
type SetLevel struct {
	Level uint32
}

func (Fence) kind() Kind           { return KindFence }
func (Open) kind() Kind            { return KindOpen }
func (Close) kind() Kind           { return KindClose }
func (AdvanceLogStart) kind() Kind { return KindAdvanceLogStart }
func (ExpireProducers) kind() Kind { return KindExpireProducers }
func (Seal) kind() Kind            { return KindSeal }
func (Unseal) kind() Kind          { return KindUnseal }
func (Marker) kind() Kind          { return KindMarker }
func (SetLevel) kind() Kind        { return KindSetLevel }
func (Prepare) kind() Kind         { return KindPrepare }
func (Import) kind() Kind          { return KindImport }
func (ForgetAborted) kind() Kind   { return KindForgetAborted }

// The checks run when an item is built and again when it is decoded, so that a
// machine never sees a value that no builder could have written.

func (a Append) check() error {
	return inRange(a.Partition != 0 && a.Flags&^appendFlagsKnown == 0 &&
		(a.Guard == 0 || a.Flags&FlagGuard != 0) && len(a.Batch) > 0)
}

func (Fence) check() error { return nil }

func (o Open) check() error {
	return inRange(o.Partition != 0 && o.StartOffset >= 0 && o.EpochBase >= 0 && o.EpochBase < CloseForever)
}

func (c Close) check() error { return inRange(c.Partition != 0 && c.EpochBase >= 0) }

func (a AdvanceLogStart) check() error { return inRange(a.Partition != 0 && a.Offset >= 0) }

func (e ExpireProducers) check() error { return inRange(e.BeforeMs >= 0) }

func (s Seal) check() error { return inRange(s.Partition != 0 && s.EpochBase >= 0) }

func (u Unseal) check() error { return Seal(u).check() }

func (m Marker) check() error {
	return inRange(m.Partition != 0 && m.ProducerID >= 0 && m.ProducerEpoch >= 0 && m.CoordinatorEpoch >= 0)
}

func (s SetLevel) check() error { return inRange(s.Level != 0) }

func (p Prepare) check() error {
	return inRange(p.Partition != 0 && p.StartOffset >= 0 && p.EpochBase >= 0 && p.EpochBase < CloseForever)
}

func (i Import) check() error { return inRange(i.Partition != 0 && len(i.Batch) > 0) }

func (f ForgetAborted) check() error { return inRange(f.Partition != 0 && f.Below >= 0) }

func inRange(ok bool) error {
	if !ok {
		return ErrRange
	}
	return nil
}
