package partlog

import (
	"fmt"
	"slices"
	"sync/atomic"

	"chronik/protocol/batch"
	"chronik/wal/invariant"
)

// Log is the log of one partition. An idle one is a few hundred bytes: no
// open file, no index, no chunk of its own.
type Log struct {
	id    uint64
	store *Store
	view  atomic.Pointer[View]

	// releaseTo is the offset below which tail entries that are in files may be dropped. The next
	// publisher, a flush or Append, drops them.
	releaseTo atomic.Int64
	// openEnd is the durable end at open. Bytes beyond it predate the crash and are truncated when
	// the partition's files are first loaded.
	openEnd int64
	// ckptStart and ckptEnd are the log start offset and the end in the last
	// durable checkpoint: only what is below both may be destroyed (R10).
	ckptStart, ckptEnd atomic.Int64
	// captured is the end recorded by the newest flush's checkpoint.
	captured atomic.Int64
	damage   atomic.Pointer[CorruptionError]
	refusals atomic.Int32 // failed reads since the last Heal, see judge
	inRepair atomic.Bool  // one Repair at a time
	// emptied counts how often a snapshot replaced the log. Written under the writer lock.
	emptied atomic.Uint64
	sealed  atomic.Bool
	recalls recalls

	// Every offset at or above both of these has its record, see Frozen.CompleteFrom. Offsets
	// below gapsBelow may lack theirs; those below uncheckedBelow have not been read since open.
	gapsBelow, uncheckedBelow atomic.Int64
	copied                    atomic.Bool // see TakeCopied
	rebuilding                atomic.Bool // see rebuildingName

	horizons horizons // guarded by the store's cleanMu
	// recordTimes caches cleanPass.recordTime by a segment's offsets. Guarded by the store's cleanMu.
	recordTimes map[[2]int64]int64

	// generation is that of the newest segment written by compaction. It is set when the directory
	// is loaded and then used only by compaction.
	generation int64
	// chain is what is known of the spill chain's first batch. Guarded by the writer lock.
	chain chainStart
	// unread: see unreadable. Guarded by the writer lock.
	unread bool

	// Used by the apply goroutine only.
	lastChunk uint64 // id of the newest filled chunk that lists this log
	lastLent  uint64 // the same for lent chunks
	dirty     bool   // listed in store.dirty
}

// chainStart is the offset and the max timestamp of a batch; base is -1 if it is not known.
type chainStart struct{ base, firstTs int64 }

// ID returns the partition id.
func (l *Log) ID() uint64 { return l.id }

// View returns the current read view. It takes no lock and never blocks.
// Goroutine-safe. Keeping a view keeps its part of the tail in memory.
func (l *Log) View() *View { return l.view.Load() }

// Damage returns the first corruption found in the partition's files, or nil. Goroutine-safe.
func (l *Log) Damage() *CorruptionError { return l.damage.Load() }

// CheckpointEnd returns the end in the last checkpoint. Everything below it survives a crash.
// Goroutine-safe.
func (l *Log) CheckpointEnd() int64 { return l.ckptEnd.Load() }

// SetSealed records whether the partition is about to move to another shard (R17). The flag exists
// for the code that serves readers; it does not affect the log and is not durable. Goroutine-safe.
func (l *Log) SetSealed(sealed bool) { l.sealed.Store(sealed) }

// Sealed returns the value last passed to SetSealed.
func (l *Log) Sealed() bool { return l.sealed.Load() }

// Append adds b, which must be exactly one record batch, to the tail with the given base offset and
// leader epoch, and publishes a view that contains it. b is never modified: the tail gets a copy,
// unless b was lent and already has those values (see [Store.Lend]). The last stable offset does
// not change. If the budget is exceeded, Append first writes the store's oldest dirty bytes to
// files (R14). If that fails, they stay in memory and the next flush reports the error, because
// appending an applied batch must not fail. Apply goroutine only.
//
// The errors are [ErrMalformed], [ErrNotContiguous], [ErrEpochOrder], [ErrDropped] and [ErrClosed];
// on error nothing is appended.
func (l *Log) Append(b []byte, base int64, epoch int32) error {
	return l.AppendStable(b, base, epoch, keepStable)
}

// keepStable stands for "the last stable offset does not change".
const keepStable = -1

// AppendStable combines Append and SetStable in one view, so that readers never see a high
// watermark without its last stable offset and only one view is allocated. lastStable may be the
// end of b. Apply goroutine only.
func (l *Log) AppendStable(b []byte, base int64, epoch int32, lastStable int64) error {
	return l.append(b, base, epoch, lastStable, nil)
}

// AppendAbort is AppendStable for an abort marker. It publishes the aborted transaction in the same
// view, so readers that see its records also see that they are aborted. Apply goroutine only.
func (l *Log) AppendAbort(b []byte, base int64, epoch int32, lastStable int64, aborted batch.AbortedTxn) error {
	return l.append(b, base, epoch, lastStable, &aborted)
}

func (l *Log) append(b []byte, base int64, epoch int32, lastStable int64, aborted *batch.AbortedTxn) error {
	v := l.view.Load()
	if err := l.checkAppend(v, b, base, epoch); err != nil {
		return fmt.Errorf("append to partition %d at offset %d: %w", l.id, base, err)
	}
	s := l.store
	if s.opts.Budget.over() {
		_ = s.evict()
	}
	end := base + int64(batch.Batch(b).LastOffsetDelta()) + 1
	if lacksRecords(b) {
		l.noteGap(end)
	}
	l.publishAppend(l.hold(b, base, epoch), end, epoch, lastStable, aborted)
	l.markDirty()
	return nil
}

// hold stores b in tail memory.
func (l *Log) hold(b batch.Batch, base int64, epoch int32) tailEntry {
	s := l.store
	e := tailEntry{base: base, maxTs: b.MaxTimestamp(), len: uint32(len(b))}
	if e.c, e.off = s.borrow(b, base, epoch); e.c != nil {
		l.listIn(e.c, &l.lastLent)
		return e
	}
	e.c, e.off = s.alloc(len(b))
	dst := batch.Batch(e.bytes())
	copy(dst, b)
	dst.SetBaseOffset(base)
	dst.SetLeaderEpoch(epoch)
	if e.c == s.cur {
		l.listIn(e.c, &l.lastChunk)
	} else {
		e.c.logs = []*Log{l}
	}
	return e
}

// listIn lists the partition in a chunk that it shares with others, once. last is
// the id of the newest chunk of that kind that lists it.
func (l *Log) listIn(c *chunk, last *uint64) {
	if *last != c.id {
		*last = c.id
		c.logs = append(c.logs, l)
	}
}

func (l *Log) checkAppend(v *View, b []byte, base int64, epoch int32) error {
	switch {
	case v.dropped:
		return ErrDropped
	case l.store.closed.Load():
		return ErrClosed
	case base != v.end:
		return ErrNotContiguous
	case len(v.epochs) > 0 && epoch < v.epochs[len(v.epochs)-1].Epoch:
		return ErrEpochOrder
	case len(b) < batch.HeaderSize || batch.Batch(b).Size() != len(b),
		batch.Batch(b).Magic() != 2, batch.Batch(b).LastOffsetDelta() < 0:
		return ErrMalformed
	}
	return nil
}

// publishAppend publishes a view that ends with e. Entries are appended in place, beyond the length
// that published views expose. Only the apply goroutine does that, so losing a race with a flush
// costs only a retry.
func (l *Log) publishAppend(e tailEntry, end int64, epoch int32, lastStable int64, aborted *batch.AbortedTxn) {
	next := new(View)
	for {
		v := l.view.Load()
		*next = *v
		drop := 0
		if to := l.releaseTo.Load(); len(v.tail) > 0 && v.tail[0].base < to {
			drop = v.releasable(to)
		}
		if drop > 0 {
			next.tail = keepTail(v.tail, drop)
		}
		next.tail = append(next.tail, e)
		next.end = end
		if lastStable != keepStable {
			next.stable = lastStable
		}
		if n := len(v.epochs); n == 0 || v.epochs[n-1].Epoch < epoch {
			next.epochs = trimEpochs(append(slices.Clone(v.epochs), EpochStart{Epoch: epoch, Start: e.base}), v.logStart)
		}
		if aborted != nil {
			next.aborted = v.aborted.with(*aborted)
		}
		if l.view.CompareAndSwap(v, next) {
			l.store.forget(v.tail[:drop])
			break
		}
	}
	invariant.Checkf(next.stable <= next.end, "partition %d: last stable offset %d above end %d", l.id, next.stable, next.end)
}

// SetStable publishes the last stable offset: the first offset of the oldest
// open transaction, or the high watermark. Apply goroutine only.
func (l *Log) SetStable(lastStable int64) {
	l.update(func(v *View) bool {
		invariant.Checkf(lastStable <= v.end, "partition %d: last stable offset %d above end %d", l.id, lastStable, v.end)
		lastStable := max(lastStable, v.logStart)
		changed := v.stable != lastStable
		v.stable = lastStable
		return changed
	})
}

// AdvanceStart publishes a higher log start offset, capped at the high watermark; a lower one has
// no effect. Files below it are removed after the next durable checkpoint (R10). Apply goroutine
// only.
func (l *Log) AdvanceStart(offset int64) {
	changed := l.update(func(v *View) bool {
		offset := min(offset, v.end)
		if offset <= v.logStart {
			return false
		}
		v.logStart = offset
		v.stable = max(v.stable, offset)
		v.epochs = trimEpochs(v.epochs, offset)
		v.aborted = v.aborted.from(offset)
		return true
	})
	if changed {
		l.markDirty()
	}
}

// markDirty lists the partition for the next flush. Apply goroutine only.
func (l *Log) markDirty() {
	if !l.dirty {
		l.dirty = true
		l.store.dirty = append(l.store.dirty, l)
	}
}

// update publishes a changed copy of the view, unless change returns false or
// the partition was dropped. change may run several times.
func (l *Log) update(change func(v *View) bool) bool {
	for {
		v := l.view.Load()
		if v.dropped {
			return false
		}
		next := *v
		if !change(&next) {
			return false
		}
		if l.view.CompareAndSwap(v, &next) {
			return true
		}
	}
}

// publishFiles publishes where the bytes below fileEnd are. Only the holder
// of the store's writer lock calls it, so neither field changes meanwhile. It
// returns false, and changes nothing, for a dropped partition.
func (l *Log) publishFiles(files *layout, fileEnd int64) bool {
	return l.update(func(v *View) bool {
		v.files, v.fileEnd = files, fileEnd
		return true
	})
}

// release drops the tail entries below to that are in files. Goroutine-safe.
func (l *Log) release(to int64) {
	for {
		old := l.releaseTo.Load()
		if old >= to || l.releaseTo.CompareAndSwap(old, to) {
			break
		}
	}
	for {
		v := l.view.Load()
		k := v.releasable(to)
		if k == 0 || v.dropped {
			return
		}
		next := *v
		next.tail = keepTail(v.tail, k)
		if l.view.CompareAndSwap(v, &next) {
			l.store.forget(v.tail[:k])
			return
		}
	}
}

// drop publishes an empty, dropped view and returns the previous view's files. Apply goroutine
// only.
func (l *Log) drop() *layout {
	for {
		v := l.view.Load()
		next := &View{log: l, logStart: v.logStart, end: v.logStart, stable: v.logStart, fileEnd: v.logStart, dropped: true}
		if l.view.CompareAndSwap(v, next) {
			l.store.forget(v.tail)
			return v.files
		}
	}
}
