package partlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"chronik/protocol/batch"
)

// repairSuffix marks a file that Repair has not finished. Open deletes it, like any unknown file.
const repairSuffix = ".mending"

// Errors of [Log.Repair].
var (
	// ErrNotCheckpointed is returned for offsets at or above the end in the last checkpoint, which
	// Open would truncate, and for offsets below a log start that is not checkpointed yet, which
	// Open would expect. Retry after the next checkpoint.
	ErrNotCheckpointed = errors.New("partlog: offsets are not checkpointed yet")
	// ErrChanged is returned if the partition's files changed meanwhile: verify and repair again.
	ErrChanged = errors.New("partlog: partition files changed during the operation")
	// ErrUnfit is returned for received batches that are corrupt or outside the requested offsets.
	ErrUnfit = errors.New("partlog: received batches are invalid or out of place")
)

// Source returns a chunk of the partition from another replica: whole batches in order, starting
// with the one that contains from and all below to.
type Source func(ctx context.Context, from, to int64) (Chunk, error)

// Repair replaces the ranges that [Log.Verify] found bad with batches from another replica, and
// keeps the rest of the log. Each batch is checked as on a read. New segments are durable before
// they get their names, which encode what they replace, so a crash leaves either the old or the new
// ones. Writes are throttled by pace. Repair returns the bytes written. The partition stays marked
// as corrupt until [Log.Heal].
//
// It returns [ErrCompacted] if the replacement or the log after it lacks records; the log then
// needs [Log.Rebuild]. The other errors are those above, [ErrDropped], [ErrClosed], and those of
// source and the file system. It may be called from any goroutine; of two concurrent calls, one
// gets ErrChanged.
func (l *Log) Repair(ctx context.Context, bad []Range, source Source, pace func(ctx context.Context, bytes int) error) (int64, error) {
	return l.repair(ctx, source, pace, func(r *repairing) error {
		if l.rebuilding.Load() {
			return ErrCompacted
		}
		for _, part := range slices.Backward(bad) { // the log after each part must be readable
			r.splice = Continuation()
			if err := r.replace(part); err != nil {
				return err
			}
		}
		return nil
	})
}

// repairing is one call of Repair or Rebuild.
type repairing struct {
	pass      cleanPass
	source    Source
	splice    Splice
	rebuildTo int64 // end of what a rebuild replaces; 0 in Repair
	wrote     int64
}

// repair runs one repair at a time and returns the bytes that it wrote.
func (l *Log) repair(ctx context.Context, source Source, pace func(context.Context, int) error, run func(*repairing) error) (int64, error) {
	if !l.inRepair.CompareAndSwap(false, true) {
		return 0, fmt.Errorf("partition %d: %w: another repair is in progress", l.id, ErrChanged)
	}
	defer l.inRepair.Store(false)
	r := &repairing{pass: cleanPass{ctx: ctx, s: l.store, l: l, emptied: l.emptied.Load(), opts: Cleaning{Pace: pace}}, source: source}
	if err := run(r); err != nil {
		return r.wrote, fmt.Errorf("partition %d: %w", l.id, err)
	}
	return r.wrote, nil
}

// replace replaces one run of offsets.
func (r *repairing) replace(part Range) error {
	s, l := r.pass.s, r.pass.l
	r.pass.v = l.View()
	err := s.failure()
	switch {
	case err != nil:
	case part.To > l.ckptEnd.Load(), part.From < r.pass.v.logStart && l.ckptStart.Load() < r.pass.v.logStart:
		err = ErrNotCheckpointed
	default:
		m := rangeRepair{repairing: r, r: part, limit: s.opts.rolling(l.id).Bytes}
		err = m.run()
	}
	if err != nil {
		return fmt.Errorf("[%d, %d): %w", part.From, part.To, err)
	}
	return nil
}

// Heal clears the partition's corruption after [Log.Verify] has found nothing. damage is the
// corruption known before Verify; if it has changed since, it is not cleared.
func (l *Log) Heal(damage *CorruptionError) bool {
	l.refusals.Store(0)
	return l.damage.CompareAndSwap(damage, nil)
}

// rangeRepair is the replacement of one run of offsets.
type rangeRepair struct {
	*repairing
	r     Range
	limit int64 // bytes of a segment
	was   []segment
	ends  []int64        // of the segments and extents that a rebuild replaces one after the other
	done  []*cleanWriter // complete, but not installed yet
	w     *cleanWriter
}

func (m *rangeRepair) run() error {
	err := m.freeze()
	if err == nil {
		err = m.checkRest()
	}
	if err == nil {
		err = m.fill()
	}
	for _, w := range append(m.done, m.w) { // not installed
		if w != nil {
			err = errors.Join(err, w.remove())
		}
	}
	return err
}

// checkRest verifies that the local log after the replaced offsets may follow another replica's
// data (R24).
func (m *rangeRepair) checkRest() error {
	rest := m.pass.l.Freeze()
	rest.view.repairing = true
	complete, err := rest.CompleteFrom(max(m.r.To, m.rebuildTo))
	switch {
	case err != nil || complete:
		return err
	case m.rebuildTo > 0:
		return ErrNotCheckpointed // the next checkpoint brings the rest into the rebuild
	}
	return ErrCompacted
}

// freeze records the segments to be replaced and seals the last one.
func (m *rangeRepair) freeze() error {
	s, l := m.pass.s, m.pass.l
	s.wmu.Lock()
	defer s.wmu.Unlock()
	files, err := l.loadLocked(true)
	if err != nil {
		return err
	}
	m.was = slices.Clone(files.segs)
	m.was = slices.DeleteFunc(m.was, func(seg segment) bool { return seg.base < m.r.From || seg.base >= m.r.To })
	for i := range m.was {
		m.ends = append(m.ends, m.was[i].end)
	}
	for i := range files.spill {
		m.ends = append(m.ends, files.spill[i].end)
	}
	if n := len(m.was); n == 0 || m.was[n-1].sealed {
		return nil
	}
	m.was[len(m.was)-1].sealed = true
	next := &layout{loaded: true, segs: slices.Clone(files.segs), spill: files.spill}
	next.oldestMaxTs.Store(files.oldestMaxTs.Load())
	next.segs[len(next.segs)-1].sealed = true
	if !l.publishFiles(next, l.view.Load().fileEnd) {
		return ErrDropped
	}
	return nil
}

// fill writes the source's batches for the range.
func (m *rangeRepair) fill() error {
	if err := m.begin(m.r.From); err != nil {
		return err
	}
	low := m.r.From
	for pos := max(m.r.From, m.pass.v.logStart); pos < m.r.To; {
		c, err := m.source(m.pass.ctx, pos, m.r.To)
		if err != nil {
			return err
		}
		batches, next := c.Batches, c.Next
		if next <= pos || next > m.r.To {
			return fmt.Errorf("%w: response for offsets [%d, %d) ends at %d", ErrUnfit, pos, m.r.To, next)
		}
		for len(batches) > 0 {
			b, rest, err := batch.Next(batches)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrUnfit, err)
			}
			if low == m.r.From && low <= m.pass.v.logStart && b.BaseOffset() < low && low <= b.LastOffset() && b.NumRecords() > 0 {
				// The log starts in the middle of this batch, and the file that recorded the
				// batch's start is missing.
				low = b.BaseOffset()
				if err := errors.Join(m.w.remove(), m.begin(low)); err != nil {
					return err
				}
			}
			if err := m.add(b, low); err != nil {
				return err
			}
			low, batches = max(low, b.NextOffset()), rest
		}
		if err := m.admit(pos, low, c); err != nil {
			return err
		}
		pos = next
	}
	m.end(m.r.To)
	return m.install()
}

// admit checks that a chunk, whose batches end at low, may follow what is before it. Nothing of it is
// served yet: Repair installs at the end, and a log is offline until its rebuild is complete.
func (m *rangeRepair) admit(from, low int64, c Chunk) error {
	if low > c.Next {
		return fmt.Errorf("%w: a chunk that ends at %d has offsets up to %d", ErrUnfit, c.Next, low)
	}
	if err := m.splice.Admit(from, c); err != nil {
		return err
	}
	if !isComplete(c.Batches, from, c.Next) {
		m.pass.l.noteGap(c.Next)
	}
	return nil
}

// add writes a batch, which must not start below low. An empty batch that extends outside the range
// only stands for compacted offsets, and is skipped.
func (m *rangeRepair) add(b batch.Batch, low int64) error {
	if (b.BaseOffset() < low || b.LastOffset() >= m.r.To) && b.NumRecords() == 0 {
		return nil
	}
	epoch, known := m.pass.v.epochOf(b.BaseOffset())
	if b.Magic() != 2 || b.BaseOffset() < low || b.LastOffsetDelta() < 0 || b.LastOffset() >= m.r.To ||
		!b.VerifyCRC() || known && epoch != b.LeaderEpoch() {
		return fmt.Errorf("%w: batch [%d, %d) at %d", ErrUnfit, b.BaseOffset(), b.NextOffset(), low)
	}
	if err := m.roll(b, low); err != nil {
		return err
	}
	m.wrote += int64(len(b))
	return m.w.add(b)
}

// roll begins a segment before b if the last one is full. A rebuild also ends one where an old
// segment ends and installs what it has, so that it needs little additional disk space.
func (m *rangeRepair) roll(b batch.Batch, low int64) error {
	x := &m.w.x
	if x.size == 0 {
		return nil
	}
	full := x.size+int64(len(b)) > m.limit || b.LastOffset()-x.base > math.MaxInt32
	end := int64(-1)
	for _, e := range m.ends {
		if m.rebuildTo > 0 && low <= e && e <= b.BaseOffset() {
			end = max(end, e)
		}
	}
	switch {
	case end >= 0 && (full || len(m.done) > 0 || x.size >= m.limit/2):
		m.end(end)
		if err := m.install(); err != nil {
			return err
		}
	case full:
		end = b.BaseOffset()
		m.end(end)
	default:
		return nil
	}
	return m.begin(end)
}

func (m *rangeRepair) begin(base int64) error {
	if err := m.pass.s.opts.FS.MkdirAll(m.pass.s.partitionDir(m.pass.l.id)); err != nil {
		return err
	}
	w, err := newCleanWriter(&m.pass, base, repairSuffix)
	m.w = w
	return err
}

// end finishes a segment.
func (m *rangeRepair) end(offset int64) {
	m.w.end = offset
	m.done, m.w = append(m.done, m.w), nil
}

// install installs the finished segments in place of those that start in their offset range.
func (m *rangeRepair) install() error {
	s, l := m.pass.s, m.pass.l
	s.cleanMu.Lock()
	defer s.cleanMu.Unlock()
	if s.closed.Load() {
		return ErrClosed
	}
	if m.pass.emptied != l.emptied.Load() {
		return ErrChanged
	}
	if err := m.checkRest(); err != nil { // the cleaner may have run since
		return err
	}
	if m.rebuildTo > 0 && !l.rebuilding.Load() {
		if err := l.setRebuilding(true); err != nil {
			return err
		}
	}
	l.generation++
	segs := make([]segment, len(m.done))
	for i, w := range m.done {
		var err error
		if segs[i], err = w.finish(w.end, w.x.base); err != nil {
			return err
		}
	}
	doomed, err := s.install(l, m.done, segs, true, func(v *View) (*layout, []segment, bool) { return m.insert(v, segs) })
	if err != nil {
		return err
	}
	m.done = nil
	s.removeFiles(doomed)
	return nil
}

// insert returns a layout in which new segments replace the old segments and leading spill extents
// that start in their offset range. It returns false if an old segment is not in m.was, or if a
// segment or extent crosses the range's bounds.
func (m *rangeRepair) insert(v *View, by []segment) (next *layout, doomed []segment, ok bool) {
	l, base, end := m.pass.l, by[0].base, by[len(by)-1].end
	if v.files == nil || !v.files.loaded || end > v.fileEnd {
		return nil, nil, false
	}
	next = &layout{loaded: true}
	at := 0
	for _, old := range v.files.segs {
		switch {
		case old.base >= base && old.base < end:
			if old.end > end || !slices.ContainsFunc(m.was, func(w segment) bool { return l.segmentKey(&w) == l.segmentKey(&old) && w.end == old.end }) {
				return nil, nil, false
			}
			doomed = append(doomed, old)
			continue
		case old.base < base && old.end > base:
			return nil, nil, false
		case old.base < base:
			at++
		}
		next.segs = append(next.segs, old)
	}
	next.segs = slices.Insert(next.segs, at, by...)
	n := 0
	for chain := v.files.spill; n < len(chain) && chain[n].base < end; n++ {
		if chain[n].base < base || chain[n].end > end {
			return nil, nil, false
		}
	}
	next.spill = slices.Clone(v.files.spill[n:])
	return next, doomed, true
}
