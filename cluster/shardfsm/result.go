package shardfsm

import (
	"chronik/cluster/entry"
)

// Outcome is the result of applying a whole entry.
type Outcome uint8

const (
	// Applied entries took effect; each item has its own result.
	Applied Outcome = iota
	// Refused entries belong to another run or follow a missing entry (R1). They changed nothing
	// and never will.
	Refused
	// Invalid entries could not be read. They changed nothing.
	Invalid
	// Halted means that the entry raises the shard's feature level above what this binary supports.
	// The machine applies neither this entry nor any later one. The replica must stay offline until
	// a newer binary runs it and applies the entry.
	Halted
)

// String returns the outcome as text.
func (o Outcome) String() string {
	switch o {
	case Applied:
		return "applied"
	case Refused:
		return "refused"
	case Invalid:
		return "invalid"
	default:
		return "halted"
	}
}

// Position is a place in the order of a shard's entries (R1).
type Position struct {
	Term uint64
	Run  uint32
	Seq  uint64
}

// before reports whether p's run comes before q's.
func (p Position) before(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Run < q.Run
}

// Result describes the outcome of one entry. It is reused; its slices are valid until it is next
// passed to Apply.
type Result struct {
	Outcome Outcome
	Err     error // why an entry is Invalid or the machine Halted

	// The entry's own position. All zero if the entry could not be read.
	Term uint64
	Run  uint32
	Seq  uint64

	// Fenced is set when the entry started a run. Previous is then the last
	// position applied before it: every proposal of an earlier run that is not
	// at or before Previous will never apply (R3).
	Fenced   bool
	Previous Position
	// TimeMs is set with Fenced: the machine's time before the entry. The new leader
	// continues LogAppendTime from there.
	TimeMs int64

	Items   []ItemResult // one per item, in order; empty unless Applied
	Aborted []AbortedRow // rows for the transaction indexes, in order

	markerMs int64  // timestamp of the entry's markers
	arena    []byte // holds the control batches that Items point to
}

// AbortedRow is a transaction that an entry aborted, with its partition.
type AbortedRow struct {
	Partition uint64
	AbortedTxn
}

// ItemResult describes the outcome of one item. The offsets describe the partition after the item;
// they are 0 if there is no such partition.
type ItemResult struct {
	Kind        entry.Kind
	Code        Code
	Changed     bool   // the item changed the state (false for repeated items)
	Partition   uint64 // 0 for items that concern the whole shard
	LeaderEpoch int32  // for Batch, and of the partition at this point (R2)

	// BaseOffset is the offset assigned to the batch, or the original offset for a duplicate
	// append. It is -1 if the item appends nothing and is not a duplicate append. For a
	// ForgetAborted that changed the state, it is [Partition.Forgotten].
	BaseOffset int64
	NextOffset int64 // the partition's end: high watermark once appended
	LogStart   int64
	LastStable int64
	// AppendTimeMs is the log append time to return: the batch's timestamp
	// if it was stamped with LogAppendTime, the original one for a duplicate,
	// and -1 for batches that keep their create time.
	AppendTimeMs int64
	// Batch is what the partition's log must append at BaseOffset, nil for
	// nothing. It aliases the entry, or for markers the Result.
	Batch []byte
}

func (r *Result) reset() {
	*r = Result{Items: r.Items[:0], Aborted: r.Aborted[:0], arena: r.arena[:0]}
}
