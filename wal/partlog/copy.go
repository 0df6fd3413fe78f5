package partlog

import (
	"errors"
	"fmt"

	"chronik/protocol/batch"
)

// Replicas compact independently, so two of them may hold different subsets of a partition's
// history. Each subset is valid (R24): a log that holds a record also holds whatever cancels it
// below the log's end, that is a later record with its key or its transaction's marker. A log
// joined from two such subsets need not be valid: the front may hold a value whose tombstone the
// back has already removed. This file holds the one rule for joining them:
//
//	Offsets may be missing from a part only if everything before it comes from the same origin.
//
// The rule is checked against the batches, not against the topic's configuration, which may have
// changed since they were compacted. Moves and repairs apply it chunk by chunk with a [Splice].
// Snapshots and repairs that keep a part of a log apply it with [Frozen.CompleteFrom].

// ErrCompacted is returned when two parts of a log must not be joined because compaction has
// removed records from the second one. The whole log has to be copied from one origin.
var ErrCompacted = errors.New("partlog: replicas have compacted the partition differently")

// Origin identifies the log that a chunk was read from. Between two reads with equal origins no
// tombstone or marker was removed from that log.
type Origin struct {
	// Node, Boot and Replica identify the process and the shard replica. The log's owner sets them.
	Node    string `msgpack:"node"`
	Boot    uint64 `msgpack:"boot"`
	Replica uint64 `msgpack:"replica"`
	// Revision changes when the log loses a tombstone or marker, or gets another replica's data.
	Revision uint32 `msgpack:"revision"`
}

// Chunk is a part of a log that is copied to another replica.
type Chunk struct {
	Batches []byte // whole batches, in order
	Next    int64  // the source has no other batch below this offset
	Origin  Origin
}

// Splice decides whether chunks, given in offset order, form a valid log. The zero value is for
// a copy that holds nothing yet.
type Splice struct {
	origin  Origin
	started bool
	mixed   bool // the copy holds records that are not from origin
}

// Continuation returns the splice of a copy that already holds records of unknown origin.
func Continuation() Splice { return Splice{started: true, mixed: true} }

// Admit records that c, which stands for the offsets [from, c.Next), is added to the copy. It
// returns [ErrCompacted] if the chunk must not be added.
func (s *Splice) Admit(from int64, c Chunk) error {
	switch {
	case !s.started:
		s.started, s.origin = true, c.Origin
	case !s.mixed && s.origin == c.Origin:
	case isComplete(c.Batches, from, c.Next):
		s.mixed = true
	default:
		return fmt.Errorf("offsets [%d, %d): %w", from, c.Next, ErrCompacted)
	}
	return nil
}

// isComplete reports whether batches hold a record for every offset in [from, to).
func isComplete(batches []byte, from, to int64) bool {
	end, ok := completeUpTo(batches, from)
	return ok && end >= to
}

// completeUpTo returns the end of batches, or false if they lack a record at or after from.
func completeUpTo(batches []byte, from int64) (int64, bool) {
	for len(batches) > 0 {
		b, rest, err := batch.Next(batches)
		if err != nil || b.NextOffset() > from && (b.BaseOffset() > from || lacksRecords(b)) {
			return 0, false
		}
		from, batches = max(from, b.NextOffset()), rest
	}
	return from, true
}

// lacksRecords reports whether compaction has removed records from a batch.
func lacksRecords(b batch.Batch) bool { return b.NumRecords() <= b.LastOffsetDelta() }

// ReadChunk reads about maxBytes of [from, to), and at least one batch if there is one, for a copy
// to another replica. It returns the errors of [View.Read], and [ErrChanged] if the log's revision
// changed during the read. Goroutine-safe.
func (v *View) ReadChunk(from, to int64, maxBytes int) (Chunk, error) {
	v.log.copied.Store(true)
	var r Read
	defer r.Release()
	if err := v.Read(&r, from, maxBytes, true, to); err != nil {
		return Chunk{}, err
	}
	if v.log.View().revision != v.revision {
		return Chunk{}, ErrChanged
	}
	c := Chunk{Batches: make([]byte, 0, r.Bytes), Next: min(r.Next, to), Origin: Origin{Revision: v.revision}}
	for _, buf := range r.Bufs {
		c.Batches = append(c.Batches, buf...)
	}
	if r.Bytes == 0 {
		c.Next = to
	}
	return c, nil
}

// TakeCopied reports whether [View.ReadChunk] was called since the last call. Removing a tombstone
// now would force that copy to start over. Goroutine-safe.
func (l *Log) TakeCopied() bool { return l.copied.Swap(false) }

// Frozen is a view that reads one fixed set of files, regardless of concurrent compaction. The
// caller retains those files with [Store.Pin]. It belongs to one goroutine.
type Frozen struct {
	view    View
	emptied uint64
}

// Freeze captures the log's current view. It reads no file. Goroutine-safe.
func (l *Log) Freeze() *Frozen {
	f := &Frozen{emptied: l.emptied.Load(), view: *l.View()}
	f.view.frozen = true
	return f
}

// View returns the captured view.
func (f *Frozen) View() *View { return &f.view }

// Read is [View.Read] of at least one batch. It returns [ErrChanged] if the files are gone.
func (f *Frozen) Read(dst *Read, offset int64, maxBytes int) error {
	if err := f.load(); err != nil {
		return err
	}
	err := f.view.Read(dst, offset, maxBytes, true, f.view.end)
	if f.emptied != f.view.log.emptied.Load() {
		dst.Release()
		return ErrChanged
	}
	return err
}

// load fixes the files of a log whose directory had not been listed when it was frozen.
func (f *Frozen) load() error {
	files, err := f.view.log.loadedFiles(&f.view)
	if err == nil {
		f.view.files = files
	}
	return err
}

// CompleteFrom reports whether the log has a record for every offset from the given one on, so
// that this part may follow a front from any origin. The first call for offsets that were written
// before the store was opened reads them.
func (f *Frozen) CompleteFrom(offset int64) (bool, error) {
	l := f.view.log
	if err := f.load(); err != nil {
		return false, err
	}
	offset = max(offset, f.view.logStart)
	unchecked := l.uncheckedBelow.Load()
	if offset < l.gapsBelow.Load() {
		return false, nil
	}
	var r Read
	defer r.Release()
	for at := offset; at < min(unchecked, f.view.end); {
		if err := f.Read(&r, at, windowBytes); err != nil {
			return false, err
		}
		for _, buf := range r.Bufs {
			var ok bool
			if at, ok = completeUpTo(buf, at); !ok {
				return false, nil
			}
		}
		if r.Bytes == 0 {
			return false, nil
		}
	}
	if offset < unchecked {
		l.uncheckedBelow.CompareAndSwap(unchecked, offset)
	}
	return true, nil
}

// noteGap records that offsets below end may have no record. Callers do this before they publish
// the view that lacks them.
func (l *Log) noteGap(end int64) {
	for {
		old := l.gapsBelow.Load()
		if old >= end || l.gapsBelow.CompareAndSwap(old, end) {
			return
		}
	}
}

// AppendFillers appends batches without records that cover [from, to). Each has the leader epoch
// that epochs, the log's table, gives its offsets: readers compare the two.
func AppendFillers(dst []byte, epochs []EpochStart, from, to int64) []byte {
	for from < to {
		end, epoch := min(to, from+maxBatchOffsets), int32(0)
		if len(epochs) > 0 {
			epoch = epochs[0].Epoch
		}
		for _, row := range epochs {
			if row.Start > from {
				end = min(end, row.Start)
				break
			}
			epoch = row.Epoch
		}
		dst, from = batch.AppendFiller(dst, from, end-1, epoch), end
	}
	return dst
}

// maxBatchOffsets is the most offsets that one batch can cover.
const maxBatchOffsets = 1<<31 - 1
