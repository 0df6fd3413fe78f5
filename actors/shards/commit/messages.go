package commit

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"chronik/cluster/entry"
	"chronik/cluster/shardfsm"
)

// Outcomes that do not come from the state machine.
var (
	// ErrNotLeader means that another node leads the shard. The append was not applied and never
	// will be.
	ErrNotLeader = errors.New("commit: not the leader of the shard")
	// ErrUnknownOutcome means that the append was proposed and may still be applied.
	ErrUnknownOutcome = errors.New("commit: outcome of the append is unknown")
	// ErrTimedOut means that the append's deadline passed before it was proposed.
	ErrTimedOut = errors.New("commit: deadline passed before the append was proposed")
	// ErrClosing means that the node is stopping. The append was not proposed.
	ErrClosing = errors.New("commit: shard is closing")
	// ErrStorageFull means that the disk is nearly full. No client records are proposed until space
	// is free again.
	ErrStorageFull = errors.New("commit: disk is nearly full")
	// ErrTooLarge means that the append does not fit in an entry; replicas would reject it.
	ErrTooLarge = errors.New("commit: append exceeds the maximum Raft entry size")
)

// alone reports whether the operation needs its own entry.
func (op *Op) alone() bool {
	_, level := op.Control.(entry.SetLevel)
	return level
}

// Completer receives a finished operation. OpDone is called exactly once per
// operation, on the queue's or another actor's turn; it must not block, and it
// owns the operation again.
type Completer interface {
	OpDone(op *Op)
}

// Op is one operation on a partition: an append or a control item. It is sent as a message to the
// partition's actor or to the queue. The receiver owns it until it is passed to its Completer.
type Op struct {
	Lane      *Lane      // the partition's lane; nil for small control items
	Partition uint64     // partition id
	Batch     []byte     // one validated record batch; must stay unchanged until OpDone
	Control   entry.Item // set for control items instead of Batch
	Bytes     int        // what a large Control adds to an entry
	Origin    Origin     // of a client's batch, zero for those of the node itself
	Missed    *Missed    // reports whether an earlier batch of the producer must come first; may be nil
	// Flags and Guard are those of the batch in the entry: how a transaction was verified (R23).
	Flags entry.AppendFlags
	Guard uint64
	// Term, if not 0, is the only term in which the operation may be proposed. A coordinator
	// decides based on its own state, and its successor may have decided differently.
	Term uint64
	// Timeout bounds the time until the queue completes the operation; 0 means no limit.
	Timeout time.Duration
	Done    Completer
	Result  Result // valid in OpDone

	expected place         // of the partition's next batch after this one
	deadline time.Duration // by runtime.Context.Elapsed; 0 means none
	next     *Op
	answered atomic.Bool
}

// Result is the outcome of an operation.
type Result struct {
	// Err is set when the outcome did not come from the state machine.
	Err error
	// Code is the state machine's result if Err is nil.
	Code shardfsm.Code
	// BaseOffset is the offset of the batch's first record, also for a
	// duplicate of an earlier batch.
	BaseOffset int64
	// LogStart is the partition's log start offset.
	LogStart int64
	// AppendTimeMs is when the batch was appended, milliseconds since 1970.
	AppendTimeMs int64
}

// Fail fails the whole chain. The runtime calls it for messages that it could not deliver.
func (op *Op) Fail(error) { finishChain(op, ErrClosing) }

// Chain links op before rest, so that one message carries many operations.
func (op *Op) Chain(rest *Op) { op.next = rest }

// belongs reports whether the operation may be proposed in a term.
func (op *Op) belongs(term uint64) bool { return op.Term == 0 || op.Term == term }

// Next returns the operation chained behind op.
func (op *Op) Next() *Op { return op.next }

func (op *Op) size() int { return len(op.Batch) + op.Bytes + opOverhead }

// large reports whether the operation carries client records. Coordinator appends are small and let
// consumers make progress, so they continue on a nearly full disk, using the reserve.
func (op *Op) large() bool { return op.Origin != (Origin{}) || op.Bytes > 0 }

// opOverhead is what an item costs in an entry beside its batch, in bytes.
const opOverhead = 32

// Finish completes one operation. A receiver that does not forward the operation must call it once.
func (op *Op) Finish(res Result) { finish(op, res) }

// finish completes an operation at most once. After a panic, both the runtime and the abandoned
// queue may fail it.
func finish(op *Op, res Result) {
	if op.answered.Swap(true) {
		return
	}
	op.next = nil
	op.Result = res
	op.Done.OpDone(op)
}

func finishChain(op *Op, err error) {
	for op != nil {
		next := op.next
		finish(op, Result{Err: err})
		op = next
	}
}

// Reset prepares an operation for reuse.
func (op *Op) Reset() {
	op.Lane, op.Partition, op.Batch, op.Control = nil, 0, nil, nil
	op.Bytes, op.Origin, op.Missed = 0, Origin{}, nil
	op.Flags, op.Guard, op.Term = 0, 0, 0
	op.Timeout, op.Done, op.Result, op.next = 0, nil, Result{}, nil
	op.answered.Store(false)
}

// Lost signals that Raft has dropped a proposal, so apply will not report it.
type Lost struct{ Token uint64 }

// StorageState signals whether the disk is nearly full.
type StorageState struct{ Full bool }

// Restored signals that a snapshot from another replica has replaced the shard's state. The results
// of the entries that it covers are not reported.
type Restored struct{}

// Applied carries the results of applied entries from the apply goroutine to
// the queue. Take one from [NewApplied]; the queue recycles it.
type Applied struct {
	Entries []AppliedEntry
	items   []AppliedItem
}

// AppliedEntry is the outcome of one entry.
type AppliedEntry struct {
	Term    uint64
	Seq     uint64
	TimeMs  int64 // see shardfsm.Result
	Run     uint32
	Outcome shardfsm.Outcome
	Fenced  bool // the entry started a run
	first   int  // items[first : first+count]
	count   int
}

// AppliedItem is the outcome of one item of an entry.
type AppliedItem struct {
	Partition    uint64
	BaseOffset   int64
	LogStart     int64
	NextOffset   int64
	AppendTimeMs int64
	LeaderEpoch  int32
	Code         shardfsm.Code
}

var appliedPool = sync.Pool{New: func() any { return new(Applied) }}

// NewApplied returns an empty message.
func NewApplied() *Applied {
	m := appliedPool.Get().(*Applied)
	m.Entries = m.Entries[:0]
	m.items = m.items[:0]
	return m
}

// Add copies one machine result into the message.
func (m *Applied) Add(res *shardfsm.Result) {
	e := AppliedEntry{
		Term: res.Term, Seq: res.Seq, Run: res.Run, Outcome: res.Outcome, Fenced: res.Fenced, TimeMs: res.TimeMs,
		first: len(m.items), count: len(res.Items),
	}
	for i := range res.Items {
		it := &res.Items[i]
		m.items = append(m.items, AppliedItem{
			Partition: it.Partition, BaseOffset: it.BaseOffset, LogStart: it.LogStart,
			NextOffset: it.NextOffset, AppendTimeMs: it.AppendTimeMs, LeaderEpoch: it.LeaderEpoch, Code: it.Code,
		})
	}
	m.Entries = append(m.Entries, e)
}

func (m *Applied) of(e *AppliedEntry) []AppliedItem {
	return m.items[e.first : e.first+e.count]
}

// Watch registers a waiting reader for partitions of one shard. The reader sends it to the queue,
// and must withdraw it with Unwatch before reusing it.
type Watch struct {
	Wake       func()   // called at most once per registration; must not block
	Partitions []uint64 // partition ids
	Ascending  bool     // Partitions is sorted, which makes large watches cheap
	// Seen are the high watermarks that the reader last saw, one per partition. If one has changed
	// since, the reader is woken immediately, so no wake-up is lost between reading and
	// registering.
	Seen []int64
	// Current returns a partition's present high watermark, or -1 if it is
	// gone; goroutine-safe.
	Current func(i int) int64

	fired bool
	at    []int // positions in the queue's lists
}

// Unwatch withdraws a Watch. The queue sends on Gone when it has removed the watch.
type Unwatch struct {
	Watch *Watch
	Gone  chan<- struct{}
}

// Fail completes the withdrawal when the queue no longer exists.
func (m *Unwatch) Fail(error) { m.Gone <- struct{}{} }

// Fail wakes the reader, which then detects the failure itself.
func (m *Watch) Fail(error) { m.Wake() }
