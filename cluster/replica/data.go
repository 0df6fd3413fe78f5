package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal/checkpoint"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// Sink receives the results of applied entries, in order, on the apply goroutine. The logs' views
// are published first. res and everything it references are valid only during the call, except the
// batches' bytes, which are immutable.
type Sink interface {
	Applied(index uint64, res *shardfsm.Result)
	// Flush marks the end of the Applied calls that Raft delivered together.
	Flush()
	// Restored reports that the state was replaced by a snapshot from another replica. The entries
	// in between are never passed to Applied. partitions lists the partitions that are open now.
	// Restored is never called concurrently with another method.
	Restored(partitions []uint64)
}

// DataOptions configure a [Data] replica.
type DataOptions struct {
	ShardID, ReplicaID uint64
	FS                 vfs.FS
	// Dir is the node's directory for shard replicas; the replica's own is
	// s<shard>/r<replica> below it.
	Dir string
	Log Log
	// Staged reports whether Raft still holds the replica's last installed snapshot. If not, Load
	// requires the checkpoint to cover that snapshot. nil means that Raft holds it.
	Staged  func(shardID, replicaID uint64) bool
	Partlog partlog.Options // FS and Dir are set by Open
	Sink    Sink
	// MaxLevel is the highest feature level that the state machine supports; 0 means this binary's.
	// Tests override it.
	MaxLevel uint32
	// CheckpointBytes is the number of bytes applied before CheckpointDue is called; 0 means 256
	// MiB. One sixteenth of it is enough while the node's tail memory is filled to
	// partlog.FlushShare.
	CheckpointBytes int64
	// CheckpointDue is called on the apply goroutine when a checkpoint should be taken soon. It
	// must only pass the request on.
	CheckpointDue func(shardID uint64)
	// Fatal reports an error after which the replica's storage cannot be
	// trusted; the process must acknowledge nothing more and exit.
	Fatal  func(error)
	Logger zerolog.Logger
}

// Data is the state machine of a data or coordination shard's replica.
type Data struct {
	opts DataOptions
	dir  string

	mu           sync.Mutex // excludes apply while state is captured
	machine      *shardfsm.Machine
	store        *partlog.Store
	result       shardfsm.Result
	index        uint64 // last applied
	neverStarted bool   // Raft has never started it, see LoadNew
	sinceCkpt    int64  // bytes applied since the last capture
	dueReported  bool
	digests      digests
	recovering   bool // snapshot recovery is running or was aborted: no checkpoints

	ckptMu sync.Mutex // one checkpoint at a time; taken before mu
	ckpt   *checkpoint.Store
	missed bool // a capture was lost: the next checkpoint must hold everything. Guarded by ckptMu
	closed bool // guarded by ckptMu

	opened    chan struct{} // closed when store can be used by readers
	diverged  atomic.Bool
	applied   atomic.Uint64
	ckptIndex atomic.Uint64
}

var _ raft.StateMachine = (*Data)(nil)

// Dir returns the directory of a replica below the node's directory for them.
func Dir(root string, shardID, replicaID uint64) string {
	return filepath.Join(root, fmt.Sprintf("s%d", shardID), fmt.Sprintf("r%d", replicaID))
}

// NewData creates a replica; Raft opens it.
func NewData(opts DataOptions) *Data {
	opts.CheckpointBytes = cmp.Or(opts.CheckpointBytes, 256<<20)
	opts.MaxLevel = cmp.Or(opts.MaxLevel, shardfsm.MaxLevel)
	return &Data{
		opts:    opts,
		dir:     Dir(opts.Dir, opts.ShardID, opts.ReplicaID),
		machine: shardfsm.NewUpTo(opts.ShardID, opts.MaxLevel),
		opened:  make(chan struct{}),
	}
}

// Load opens the checkpoint and the partition logs and validates what it reads. Call it before
// starting the replica, because Raft panics if Open fails; Open calls it if needed. It is not
// goroutine-safe. Errors: *checkpoint.CorruptionError, *checkpoint.VersionError,
// *partlog.VersionError, wal.ErrNotRetained if a checkpoint file is missing, and decoding and file
// system errors.
func (d *Data) Load() error {
	if d.store != nil {
		return nil
	}
	if err := d.load(); err != nil {
		return fmt.Errorf("shard %d: %w", d.opts.ShardID, err)
	}
	return nil
}

// LoadNew loads a replica that Raft has not started yet. It may start from the files of a previous
// replica, which hold a prefix of the shard's history. If those are unusable, it removes them and
// starts empty.
func (d *Data) LoadNew() error {
	d.neverStarted = true
	err := d.Load()
	if err == nil && !d.diverged.Load() || vfs.IsFull(err) {
		return err
	}
	d.opts.Logger.Warn().Err(err).Uint64("shard", d.opts.ShardID).Msg("files of a previous replica are unusable; replicating all data from peers")
	if d.store != nil {
		if err := d.store.Close(); err != nil {
			return err
		}
	}
	if err := d.opts.FS.RemoveAll(d.dir); err != nil {
		return err
	}
	d.store, d.ckpt, d.index = nil, nil, 0
	d.machine = shardfsm.NewUpTo(d.opts.ShardID, d.opts.MaxLevel)
	d.diverged.Store(false)
	return d.Load()
}

func (d *Data) load() error {
	if err := vfs.MkdirAllDurable(d.opts.FS, d.dir); err != nil {
		return err
	}
	if err := d.loadDiverged(); err != nil {
		return err
	}
	ckpt, image, err := checkpoint.Open(d.opts.FS, filepath.Join(d.dir, "checkpoint"))
	if err != nil {
		return err
	}
	d.ckpt = ckpt
	if image.Index > 0 {
		if err := d.restore(image); err != nil {
			return fmt.Errorf("checkpoint in %s at index %d: %w", d.dir, image.Index, err)
		}
	}
	// Opening the partition logs deletes files that the checkpoint does not know and truncates the
	// rest. Do that only after verifying that checkpoint and write-ahead log belong together.
	if err := reaches(d.opts.Log, d.opts.Staged, d.opts.ShardID, d.opts.ReplicaID, d.dir, image.Index); err != nil {
		return err
	}
	logOpts := d.opts.Partlog
	logOpts.FS, logOpts.Dir = d.opts.FS, d.dir
	store, err := partlog.Open(logOpts, d.durable())
	if err != nil {
		return err
	}
	d.store = store
	d.index = image.Index
	d.noteSealed()
	return nil
}

// Open implements raft.StateMachine. It loads the replica and replays the write-ahead log up to
// Raft's last snapshot record. If that snapshot was received but never recovered from, the log has
// no entries between the two, and the state remains that of the checkpoint. Open returns an error
// only when stop is closed. It passes any other error to DataOptions.Fatal and then waits for stop
// or for the process to exit.
func (d *Data) Open(stop <-chan struct{}) (uint64, error) {
	err := d.Load()
	if err == nil {
		d.ckptIndex.Store(d.index)
		d.opts.Log.SetCheckpoint(d.opts.ShardID, d.opts.ReplicaID, d.index)
		d.index = d.settled(d.index)
		if err = d.replay(stop); err != nil && !errors.Is(err, raft.ErrStopped) {
			err = fmt.Errorf("shard %d: replay: %w", d.opts.ShardID, err)
		}
	}
	if err != nil {
		return 0, refuse(err, d.opts.Fatal, stop)
	}
	d.applied.Store(d.index)
	close(d.opened)
	if last := d.opts.Log.LastIndex(d.opts.ShardID, d.opts.ReplicaID); last < d.index && (last > 0 || d.neverStarted) {
		// The replica started from a previous replica's files, and its own log has not reached
		// their index yet. Apply skips the entries up to that index.
		return d.opts.Log.Snapshot(d.opts.ShardID, d.opts.ReplicaID).Index, nil
	}
	return d.index, nil
}

// refuse reports why a replica cannot be opened and waits for stop.
func refuse(err error, fatal func(error), stop <-chan struct{}) error {
	if !errors.Is(err, raft.ErrStopped) {
		fatal(err)
		<-stop
	}
	return raft.ErrStopped
}

// shardRecord is the checkpoint key of the shard-wide state.
const shardRecord = 0

func (d *Data) restore(image *checkpoint.Image) error {
	return d.machine.Restore(image.Records[shardRecord], maps.All(image.Records))
}

// durable returns the checkpoint's description of each partition log. Everything below a
// partition's next offset was durable before the checkpoint.
func (d *Data) durable() []partlog.Durable {
	var out []partlog.Durable
	for _, id := range d.machine.IDs() {
		p, _ := d.machine.Partition(id)
		out = append(out, durableOf(id, p))
	}
	return out
}

// durableOf describes a partition's log from its state.
func durableOf(id uint64, p shardfsm.Partition) partlog.Durable {
	epochs := make([]partlog.EpochStart, 0, len(p.Epochs()))
	for _, e := range p.Epochs() {
		epochs = append(epochs, partlog.EpochStart{Epoch: e.Epoch, Start: e.Start})
	}
	return partlog.Durable{
		ID: id, LogStart: p.LogStart(), End: p.NextOffset(), StableEnd: p.LastStable(), Epochs: epochs,
		Aborted: p.Aborted(), Forgotten: p.Forgotten(),
	}
}

// replay applies the log from the checkpoint to Raft's last snapshot record. Raft delivers the
// later entries itself.
func (d *Data) replay(stop <-chan struct{}) error {
	low := d.index + 1
	rec := d.opts.Log.Snapshot(d.opts.ShardID, d.opts.ReplicaID)
	high := rec.Index + 1
	if low >= high || rec.Installed {
		return nil
	}
	err := d.opts.Log.ReadCommands(d.opts.ShardID, d.opts.ReplicaID, low, high, func(index uint64, cmd []byte) error {
		select {
		case <-stop:
			return raft.ErrStopped
		default:
		}
		if cmd == nil {
			d.index = index
			return nil
		}
		d.apply(index, cmd)
		return nil
	})
	if err != nil {
		return err
	}
	if d.index+1 < high {
		return fmt.Errorf("the write-ahead log ends at index %d, before the snapshot record at index %d", d.index, high-1)
	}
	d.opts.Sink.Flush()
	return nil
}

// Apply implements raft.StateMachine.
func (d *Data) Apply(entries []raft.Entry) {
	d.mu.Lock()
	for i := range entries {
		if entries[i].Index > d.index {
			d.apply(entries[i].Index, entries[i].Cmd)
		}
	}
	d.applied.Store(d.index)
	due := !d.dueReported && d.checkpointDue()
	d.dueReported = d.dueReported || due
	d.mu.Unlock()
	d.opts.Sink.Flush()
	if due {
		d.opts.CheckpointDue(d.opts.ShardID)
	}
}

// checkpointDue reports whether the replica has applied enough for a checkpoint. Infrequent
// checkpoints are better: a burst of records can pass before the disk has to write them a second
// time.
func (d *Data) checkpointDue() bool {
	if d.sinceCkpt >= d.opts.CheckpointBytes {
		return true
	}
	budget := d.opts.Partlog.Budget
	return budget != nil && d.sinceCkpt >= d.opts.CheckpointBytes/16 && budget.FlushDue()
}

func (d *Data) apply(index uint64, cmd []byte) {
	d.digests.passed(d.index, index, d.machine.Digest())
	d.machine.Apply(index, cmd, &d.result)
	if d.result.Outcome == shardfsm.Halted {
		// An unsupported entry must not count as applied.
		Halt(d.opts.Fatal, fmt.Errorf("shard %d: index %d: %w", d.opts.ShardID, index, d.result.Err))
	}
	d.index = index
	d.sinceCkpt += int64(len(cmd))
	d.store.Lend(index, cmd)
	for i := range d.result.Items {
		if err := d.perform(&d.result.Items[i]); err != nil {
			// A lost effect must never be acknowledged.
			Halt(d.opts.Fatal, fmt.Errorf("shard %d: apply index %d: %w", d.opts.ShardID, index, err))
		}
	}
	d.store.Lend(0, nil)
	d.opts.Sink.Applied(index, &d.result)
}

// perform applies an item's result to the partition logs.
func (d *Data) perform(it *shardfsm.ItemResult) error {
	if !it.Changed {
		return nil
	}
	l := d.store.Log(it.Partition)
	switch {
	case it.Kind == entry.KindClose:
		if l != nil {
			d.sinceCkpt += l.View().KnownBytes() // a checkpoint frees their disk space
		}
		d.store.Drop(it.Partition)
		return nil
	case l == nil && (it.Kind == entry.KindOpen || it.Kind == entry.KindPrepare):
		_, err := d.store.Create(it.Partition, it.LogStart)
		return err
	case l == nil:
		return nil
	case it.Kind == entry.KindMarker:
		i := slices.IndexFunc(d.result.Aborted, func(a shardfsm.AbortedRow) bool { return a.Partition == it.Partition && a.LastOffset == it.BaseOffset })
		if i >= 0 {
			return l.AppendAbort(it.Batch, it.BaseOffset, it.LeaderEpoch, it.LastStable, d.result.Aborted[i].AbortedTxn)
		}
		return l.AppendStable(it.Batch, it.BaseOffset, it.LeaderEpoch, it.LastStable)
	case it.Batch != nil:
		return l.AppendStable(it.Batch, it.BaseOffset, it.LeaderEpoch, it.LastStable)
	case it.Kind == entry.KindSeal || it.Kind == entry.KindUnseal:
		l.SetSealed(it.Kind == entry.KindSeal)
		return nil
	case it.Kind == entry.KindOpen:
		return d.settle(l, it)
	case it.Kind == entry.KindAdvanceLogStart:
		l.AdvanceStart(it.LogStart)
	case it.Kind == entry.KindForgetAborted:
		l.ForgetAborted(it.BaseOffset)
	}
	l.SetStable(it.LastStable)
	return nil
}

// settle updates a log from the state in an Open. The log has no epochs of its own for records that
// were deleted before they could be imported.
func (d *Data) settle(l *partlog.Log, it *shardfsm.ItemResult) error {
	p, ok := d.machine.Partition(it.Partition)
	if !ok {
		return nil // closed by the same entry
	}
	state := durableOf(it.Partition, p)
	state.LogStart, state.End, state.StableEnd = it.LogStart, it.NextOffset, it.LastStable
	// The state machine has already applied the items after the Open in this entry.
	state.Epochs = slices.DeleteFunc(state.Epochs, func(e partlog.EpochStart) bool { return e.Start >= it.NextOffset })
	later, _ := slices.BinarySearchFunc(state.Aborted, it.NextOffset, func(a batch.AbortedTxn, end int64) int { return cmp.Compare(a.LastOffset, end) })
	state.Aborted = state.Aborted[:later]
	return l.Settle(state)
}

// noteSealed copies each partition's sealed flag to its log.
func (d *Data) noteSealed() {
	for _, id := range d.machine.IDs() {
		if l := d.store.Log(id); l != nil {
			p, _ := d.machine.Partition(id)
			l.SetSealed(p.Sealed())
		}
	}
}

// Log returns a partition's log, or nil if this replica does not hold it (yet).
func (d *Data) Log(partition uint64) *partlog.Log {
	select {
	case <-d.opened:
		return d.store.Log(partition)
	default:
		return nil
	}
}

// ShardID returns the shard's id.
func (d *Data) ShardID() uint64 { return d.opts.ShardID }

// ReplicaID returns the replica's id within the shard.
func (d *Data) ReplicaID() uint64 { return d.opts.ReplicaID }

// Applied returns the index of the last applied entry.
func (d *Data) Applied() uint64 { return d.applied.Load() }

// IsOpen reports whether the partition is currently open with at least that epoch base. It returns
// false while the partition is importing and while the replica is opening. Goroutine-safe.
func (d *Data) IsOpen(partition uint64, epochBase int32) bool {
	select {
	case <-d.opened:
	default:
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok := d.machine.Partition(partition)
	return ok && !p.Importing() && p.EpochBase() >= epochBase
}

// Level returns the shard's feature level (R5), or 0 while the replica is opening. Goroutine-safe.
func (d *Data) Level() uint32 {
	select {
	case <-d.opened:
	default:
		return 0
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.Level()
}

// Damaged returns the ids of partitions in which corruption was found.
func (d *Data) Damaged() []uint64 {
	select {
	case <-d.opened:
		return d.store.Damaged()
	default:
		return nil
	}
}

// IdleLimit returns the time before which the shard's producers may be expired; see
// [shardfsm.Machine.IdleLimit]. It scans all producers and blocks apply meanwhile, so call it
// rarely.
func (d *Data) IdleLimit(beforeMs, latestMs int64, keep int) (int64, bool) {
	select {
	case <-d.opened:
	default:
		return 0, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.IdleLimit(beforeMs, latestMs, keep)
}

// Checkpoint makes the current state durable, allows the write-ahead log to release the entries up
// to it, and returns its index. It returns 0 while the state is being replaced. It blocks on the
// disk while applies continue. An error is fatal for the node (R12) unless it satisfies
// [IsRetryable]; the next checkpoint then tries again.
func (d *Data) Checkpoint(ctx context.Context) (uint64, error) {
	select {
	case <-d.opened:
	default:
		return 0, nil
	}
	if d.isRecovering() {
		return 0, nil
	}
	d.ckptMu.Lock()
	defer d.ckptMu.Unlock()
	if d.closed {
		return d.ckptIndex.Load(), nil
	}
	d.mu.Lock()
	if d.recovering {
		d.mu.Unlock()
		return 0, nil
	}
	if durable := d.ckptIndex.Load(); d.index == durable {
		d.mu.Unlock()
		return durable, nil // not d.index, which may already have advanced
	}
	index := d.index
	full := d.missed || d.ckpt.WantFull()
	// Capturing clears the state machine's dirty list. If this capture does not become durable, for
	// example because the node is stopping, a later delta would lack those changes.
	d.missed = true
	records := d.capture(full)
	flush := d.store.BeginFlush()
	d.sinceCkpt, d.dueReported = 0, false
	d.mu.Unlock()
	return index, d.save(ctx, index, full, flush, slices.Values(records))
}

// save makes a captured state durable. ckptMu is held.
func (d *Data) save(ctx context.Context, index uint64, full bool, flush *partlog.Flush, records iter.Seq[checkpoint.Record]) error {
	if err := flush.Run(ctx); err != nil {
		return fmt.Errorf("shard %d: write segments: %w", d.opts.ShardID, err)
	}
	if err := d.ckpt.Save(index, full, records); err != nil {
		return fmt.Errorf("shard %d: %w", d.opts.ShardID, err)
	}
	d.missed = false
	flush.Commit()
	d.ckptIndex.Store(index)
	d.opts.Log.SetCheckpoint(d.opts.ShardID, d.opts.ReplicaID, index)
	return nil
}

// capture encodes what changed since the last capture, or everything.
func (d *Data) capture(full bool) []checkpoint.Record {
	ids := d.machine.TakeDirty(nil)
	if full {
		ids = d.machine.IDs()
	}
	return d.records(ids)
}

func (d *Data) isRecovering() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.recovering
}

// Sync implements raft.StateMachine. Applied entries are in the log, so there is normally nothing
// to do. The exception is an installed snapshot whose state the replica already had: the log then
// lacks the earlier entries, and only a checkpoint preserves them.
func (d *Data) Sync() error {
	rec := d.opts.Log.Snapshot(d.opts.ShardID, d.opts.ReplicaID)
	if !rec.Installed || d.ckptIndex.Load() >= rec.Index {
		return nil
	}
	d.mu.Lock()
	d.index = settled(rec, d.index)
	d.applied.Store(d.index)
	d.mu.Unlock()
	if _, err := d.Checkpoint(context.Background()); err != nil {
		Halt(d.opts.Fatal, err)
	}
	return nil
}

// Close implements raft.StateMachine. Raft may close a removed replica at any time. Close waits for
// a checkpoint in progress, and later checkpoints do nothing.
func (d *Data) Close() error {
	d.ckptMu.Lock()
	defer d.ckptMu.Unlock()
	d.closed = true
	select {
	case <-d.opened:
	default:
		return nil
	}
	return d.store.Close()
}
