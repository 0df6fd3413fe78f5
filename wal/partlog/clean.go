package partlog

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"

	"chronik/protocol/batch"
)

// DefaultMaxKeys bounds the keys that one compaction pass holds in memory. Each takes about 50
// bytes.
const DefaultMaxKeys = 1 << 20

// Cleaning holds the parameters of one compaction pass.
type Cleaning struct {
	NowMs int64
	// MinDirtyRatio is the fraction of uncompacted bytes above which a pass is due
	// (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
	// DeleteRetentionMs is how long tombstones stay after the first cleaning
	// that sees them (delete.retention.ms).
	DeleteRetentionMs int64
	// KeepTombstones keeps expired tombstones and markers. Removing one would make a copy of
	// the log that is in progress start over, see [Splice].
	KeepTombstones bool
	// MinLagMs excludes segments with younger records from compaction (min.compaction.lag.ms).
	MinLagMs int64
	// MaxLagMs is the age at which a record is cleaned regardless of the ratio, and its
	// segment is closed for that (max.compaction.lag.ms).
	MaxLagMs int64
	// MaxKeys bounds the keys in memory; 0 means DefaultMaxKeys. More keys take
	// more cleanings.
	MaxKeys int
	// Pace is called instead of Options.Pace, for reads as well as writes.
	Pace func(ctx context.Context, bytes int) error
}

// Cleaned is the result of a compaction pass.
type Cleaned struct {
	Segments      int   // replaced
	Before, After int64 // their size before and after
	Obstacle      Obstacle
}

// Clean compacts the partition (cleanup.policy=compact). It keeps the last record of each key,
// unless that is an expired tombstone, and removes the records of aborted transactions. Offsets do
// not change, so gaps appear. It touches only closed segments wholly below both the last checkpoint
// and the last stable offset (R10). The last segment always ends in a batch, an empty one if
// necessary, so that consumers reach the end of the log.
//
// Segments are replaced one group at a time. A replacement takes effect when its name is durable,
// and the old files are removed afterwards, so a crash leaves either the old or the new ones.
// Readers with an older view continue with open files or switch to the new view. Clean blocks on
// the disk and is throttled by its pace function (R15).
//
// Clean does nothing if no compaction is due. It returns corruption and also reports it to
// Options.OnDamage; [ErrSync] is final. It may be called from any goroutine; passes on one store
// are serialized.
func (l *Log) Clean(ctx context.Context, c Cleaning) (Cleaned, error) {
	s := l.store
	s.cleanMu.Lock()
	defer s.cleanMu.Unlock()
	if err := s.failure(); err != nil {
		return Cleaned{}, err
	}
	c.MaxKeys = cmp.Or(c.MaxKeys, DefaultMaxKeys)
	p := cleanPass{ctx: ctx, s: s, l: l, emptied: l.emptied.Load(), v: l.View(), opts: c, committing: make(map[int64]struct{})}
	err := p.result(p.run())
	s.opts.Metrics.cleanRead.Add(float64(p.read))
	s.opts.Metrics.cleanRemoved.Add(float64(max(0, p.done.Before-p.done.After))) // recompression may increase the size
	return p.done, err
}

// AwaitsCheckpoint reports whether a checkpoint would give [Log.Clean] another segment, one that is
// due to be closed but is not closed and checkpointed on disk yet. Goroutine-safe.
func (l *Log) AwaitsCheckpoint() bool {
	s, durable := l.store, l.ckptEnd.Load()
	if v := l.View(); v.end <= durable || !v.filesLoaded() {
		return false
	}
	s.wmu.Lock()
	defer s.wmu.Unlock()
	v := l.View()
	if v.dropped {
		return false
	}
	segs, last := v.files.segs, v.dirtyBytes(v.end)+extentBytes(v.files.spill)
	if len(segs) > 0 {
		last += segs[len(segs)-1].size
	}
	return len(segs) > 1 && segs[len(segs)-2].end > durable || last > s.opts.rolling(l.id).Bytes || s.isOld(l, v)
}

// cleanPass is one cleaning of one partition.
type cleanPass struct {
	ctx  context.Context //nolint:containedctx // of one call
	s    *Store
	l    *Log
	v    *View
	opts Cleaning
	// emptied is Log.emptied at the start of the pass. Files created after a Replace may reuse
	// names.
	emptied uint64

	segs []segment // that may be cleaned
	keys keyMap
	end  int64 // records at or above are kept as they are

	copies bool // segments are copied without compaction

	committing map[int64]struct{} // producers with records since their last marker that are kept

	horizons horizons // of the tombstones and markers that are kept
	purged   bool     // the current group has lost a tombstone or marker

	filter  batch.Filter
	unpaced int
	read    int64
	done    Cleaned
}

// result returns the error of a pass and reports corruption.
func (p *cleanPass) result(err error) error {
	damage := isCorruption(err)
	switch {
	case errors.Is(err, ErrDropped) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrChanged) || errors.Is(err, ErrOffsetOutOfRange):
		return nil // the partition or the head of its log was deleted meanwhile
	case damage != nil && p.emptied != p.l.emptied.Load():
		return nil // the whole log was replaced
	case damage != nil:
		p.l.report(damage)
	}
	return err
}

func (p *cleanPass) run() error {
	if _, err := p.l.loadedFiles(p.v); err != nil {
		return err
	}
	if p.l.rebuilding.Load() {
		return p.l.partlyRebuilt()
	}
	if err := p.rollIfLate(); err != nil {
		return err
	}
	if p.v = p.l.View(); p.v.dropped {
		return ErrDropped
	}
	from, due := p.plan(p.v.files)
	expired, err := p.tombstonesExpired(from)
	if err != nil || !due && !expired {
		return err
	}
	if p.keys, err = p.learn(from); err != nil {
		return err
	}
	if p.end = p.keys.end; p.end <= from && !expired {
		p.done.Obstacle = Obstacle{from, ErrOpenTransaction}
		return nil
	}
	// Groups are replaced in offset order, and the pass stops at the first that fails. A tombstone
	// or marker is therefore never removed before the records that it cancels (R24).
	limit := p.s.opts.rolling(p.l.id).Bytes
	for left := p.segs; len(left) > 0 && left[0].base < p.end; {
		n := groupOf(left, limit, p.end)
		if err := p.clean(left[:n]); err != nil {
			p.l.horizons = horizons{}
			return err
		}
		left = left[n:]
	}
	p.horizons.known = true
	p.l.horizons, p.l.recordTimes = p.horizons, nil
	return nil
}

// groupOf returns how many leading segments are merged into one.
func groupOf(segs []segment, limit, end int64) int {
	n, size := 1, segs[0].size
	for n < len(segs) && segs[n].base < end && size+segs[n].size <= limit && segs[n].end-segs[0].base <= math.MaxInt32 {
		size += segs[n].size
		n++
	}
	return n
}

// each verifies the batches of a segment that end at or after from, and calls fn for each.
func (p *cleanPass) each(seg *segment, from int64, fn func(b batch.Batch) error) error {
	e, err := p.s.opts.Files.acquire(p.s, p.l.segmentKey(seg))
	if err != nil {
		return err
	}
	defer p.s.opts.Files.release(e)
	buf := p.s.buffers.get(windowBytes)
	defer p.s.buffers.put(buf)
	w := seg.walker(e)
	w.next, w.buf = seg.base, buf.b
	for !w.done() && (w.gaps || w.next < seg.end) { // an earlier attempt may have written more
		h, err := w.header()
		if err != nil {
			return err
		}
		size := h.Size()
		if h.LastOffset() >= from {
			b, err := w.whole(h)
			if err != nil {
				return err
			}
			if err := p.v.checkBatch(&w, size); err != nil {
				return err
			}
			if err := fn(b); err != nil {
				return err
			}
			h = b // the window may have moved
		}
		w.skip(h)
		p.read += int64(size)
		if err := p.rest(size); err != nil {
			return err
		}
	}
	if !w.gaps && w.next != seg.end {
		return w.corrupt(errMissing)
	}
	return nil
}

// rest accounts for n bytes read or written, and calls the pace function after every pieceBytes.
func (p *cleanPass) rest(n int) error {
	if p.unpaced += n; p.unpaced < pieceBytes {
		return nil
	}
	n, p.unpaced = p.unpaced, 0
	switch {
	case p.s.closed.Load():
		return ErrClosed
	case p.opts.Pace != nil:
		return p.opts.Pace(p.ctx, n)
	case p.s.opts.Pace != nil:
		return p.s.opts.Pace(p.ctx, n)
	}
	return p.ctx.Err()
}
