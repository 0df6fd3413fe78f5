package partlog

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"

	"chronik/protocol/batch"
)

// DefaultMaxKeys bounds the keys that one cleaning remembers, which take about
// 50 bytes each.
const DefaultMaxKeys = 1 << 20

// Cleaning says what a cleaning of a compacted partition may do.
type Cleaning struct {
	NowMs int64
	// MinDirtyRatio is the share of bytes that were never cleaned above which
	// cleaning is worth it (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
	// DeleteRetentionMs is how long tombstones stay after the first cleaning
	// that sees them (delete.retention.ms).
	DeleteRetentionMs int64
	// KeepTombstones keeps them for longer: somebody copies the log and has
	// what they delete.
	KeepTombstones bool
	// MinLagMs keeps segments with younger records as they are
	// (min.compaction.lag.ms).
	MinLagMs int64
	// MaxLagMs is the age of the oldest record that was never cleaned from
	// which on the ratio does not count (max.compaction.lag.ms).
	MaxLagMs int64
	// MaxKeys bounds the keys in memory; 0 means DefaultMaxKeys. More keys take
	// more cleanings.
	MaxKeys int
	// Pace is called instead of Options.Pace, for what is read, too.
	Pace func(ctx context.Context, bytes int) error
}

// Cleaned tells what a cleaning did.
type Cleaned struct {
	Segments      int   // replaced
	Before, After int64 // their bytes, and those of what took their place
}

// Clean compacts the partition (cleanup.policy=compact): of the records with
// one key it keeps the last one, and that not if it is a tombstone whose time
// is over. Offsets stay, so gaps arise. Only segments wholly below both the
// last checkpoint and the last stable offset are touched (R10), and never the
// last one, so that a reader always finds the end of the log. Records of
// aborted transactions are removed.
//
// Segments are replaced one group after the other. A replacement counts from
// the moment its name is durable, and the files it replaces go after that: a
// crash leaves the one or the other. Readers that have an older view go on
// with open files, or follow the new view. Clean blocks on the disk and pauses
// as its pace says (R15).
//
// A cleaning that is not due does nothing. Damage is reported as
// Options.OnDamage says and returned; an error that is [ErrSync] is final. Any
// goroutine; cleanings of a store run one after the other.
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
	s.opts.Metrics.cleanRemoved.Add(float64(max(0, p.done.Before-p.done.After))) // another compressor may need more
	return p.done, err
}

// AwaitsCheckpoint tells if a checkpoint would give [Log.Clean] another segment: that one has
// ended by the partition's records, but not yet on the disk. Any goroutine.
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
	// emptied is Log.emptied at the begin. Files that came later may have the same names.
	emptied uint64

	segs []segment // that may be cleaned
	keys keyMap
	end  int64 // records at or above are kept as they are

	copies bool // segments are replaced as they are

	committing map[int64]struct{} // producers with records since their last marker that are kept

	filter  batch.Filter
	unpaced int
	read    int64
	done    Cleaned
}

// result returns the error of a pass, and reports damage.
func (p *cleanPass) result(err error) error {
	damage := isCorruption(err)
	switch {
	case errors.Is(err, ErrDropped) || errors.Is(err, fs.ErrNotExist):
		return nil // the partition or the head of its log went meanwhile
	case damage != nil && p.emptied != p.l.emptied.Load():
		return nil // all of it went
	case damage != nil:
		p.l.report(damage)
	}
	return err
}

func (p *cleanPass) run() error {
	files, err := p.l.loadedFiles(p.v)
	if err != nil {
		return err
	}
	from := p.plan(files)
	if from < 0 {
		return nil
	}
	if p.keys, err = p.learn(from); err != nil {
		return err
	}
	p.end = p.keys.end
	if p.end <= from {
		return nil // an undecided transaction is in the way
	}
	limit := p.s.opts.rolling(p.l.id).Bytes
	for left := p.segs; len(left) > 0 && left[0].base < p.end; {
		n := groupOf(left, limit, p.end)
		if err := p.clean(left[:n]); err != nil {
			return err
		}
		left = left[n:]
	}
	return nil
}

// plan finds the segments that may be cleaned and returns the first offset
// that was never cleaned, or -1 if there is nothing worth it.
func (p *cleanPass) plan(files *layout) int64 {
	limit := min(p.v.stable, p.l.ckptEnd.Load())
	var dirty, total int64
	from, oldest := int64(-1), int64(-1)
	for i := 0; i < len(files.segs)-1 && files.segs[i].end <= limit; i++ {
		seg := files.segs[i]
		if seg.cleanEnd() < seg.end {
			if maxTs := p.v.segmentMaxTs(files, i); maxTs == unknownTs || (p.opts.MinLagMs > 0 && maxTs > p.opts.NowMs-p.opts.MinLagMs) {
				break
			}
			dirty += seg.size
			if from < 0 {
				from, oldest = seg.cleanEnd(), i64(p.firstTimestamp(&seg))
			}
		}
		total += seg.size
		p.segs = append(p.segs, seg)
	}
	late := oldest >= 0 && p.opts.MaxLagMs > 0 && p.opts.NowMs-oldest > p.opts.MaxLagMs
	if from < 0 || (!late && float64(dirty) <= p.opts.MinDirtyRatio*float64(total)) {
		return -1
	}
	return from
}

func i64(ts int64, err error) int64 {
	if err != nil {
		return noTimestamp // who reads on will report it
	}
	return ts
}

// firstTimestamp returns the max timestamp of a segment's first batch.
func (p *cleanPass) firstTimestamp(seg *segment) (int64, error) {
	if seg.firstTs != unknownTs || seg.size == 0 {
		return seg.firstTs, nil
	}
	e, err := p.s.opts.Files.acquire(p.s, p.l.segmentKey(seg))
	if err != nil {
		return 0, err
	}
	defer p.s.opts.Files.release(e)
	h := batch.Batch(make([]byte, batch.HeaderSize))
	if err := readFull(e.f, e.path, h, 0); err != nil {
		return 0, err
	}
	return h.MaxTimestamp(), nil
}

// groupOf returns how many segments from the front on become one.
func groupOf(segs []segment, limit, end int64) int {
	n, size := 1, segs[0].size
	for n < len(segs) && segs[n].base < end && size+segs[n].size <= limit && segs[n].end-segs[0].base <= math.MaxInt32 {
		size += segs[n].size
		n++
	}
	return n
}

// each calls fn for the batches of a segment that do not end below from, after
// it has checked them.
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
	for !w.done() && (w.gaps || w.next < seg.end) { // an earlier try may have written more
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

// rest pauses now and then, after n bytes more were read or written.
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
