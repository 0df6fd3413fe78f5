package partlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"chronik/protocol/batch"
)

// mendingSuffix marks a file that Mend has not finished. Open deletes it, as
// every name that it does not know.
const mendingSuffix = ".mending"

// Errors of [Log.Mend].
var (
	// ErrNotCheckpointed is returned for offsets at or above the end in the last
	// checkpoint: an open would cut them. So it is for those below a log start that no
	// checkpoint has, which an open would look for. It passes with the next checkpoint.
	ErrNotCheckpointed = errors.New("partlog: offsets are in no checkpoint yet")
	// ErrChanged is returned if the partition's files changed meanwhile: verify
	// and mend again.
	ErrChanged = errors.New("partlog: files of the partition have changed")
	// ErrUnfit is returned for batches from the outside that are damaged, or do
	// not belong where they should go.
	ErrUnfit = errors.New("partlog: batches do not fit")
)

// Source returns record batches of the partition from elsewhere: whole ones, in
// order, from the one that holds from on, none that reaches to. next is the
// offset up to which the answer is complete, to if there is nothing more.
type Source func(ctx context.Context, from, to int64) (batches []byte, next int64, err error)

// Mend replaces what [Log.Verify] found bad by batches from another replica,
// which has the same ones since they are committed, unless it has compacted
// them. Each batch is checked like one that is read. New segments are durable
// before they get their names, and the names say what they take the place of: a
// crash leaves the old ones or the new ones. It pauses after what it wrote as
// pace says. It returns the bytes written. The partition stays damaged until
// [Log.Heal].
//
// The errors are those above, [ErrDropped], [ErrClosed], those of source and of
// the file system. Any goroutine; of two at a time one gets ErrChanged.
func (l *Log) Mend(ctx context.Context, bad []Range, source Source, pace func(ctx context.Context, bytes int) error) (int64, error) {
	s := l.store
	if !l.mending.CompareAndSwap(false, true) {
		return 0, fmt.Errorf("partition %d: %w: it is being mended", l.id, ErrChanged)
	}
	defer l.mending.Store(false)
	written := int64(0)
	for _, r := range bad {
		switch {
		case s.failure() != nil:
			return written, s.failure()
		case r.To > l.ckptEnd.Load(), r.From < l.View().logStart && l.ckptStart.Load() < l.View().logStart:
			return written, fmt.Errorf("partition %d: [%d, %d): %w", l.id, r.From, r.To, ErrNotCheckpointed)
		}
		m := mending{
			pass:   cleanPass{ctx: ctx, s: s, l: l, v: l.View(), opts: Cleaning{Pace: pace}},
			source: source, r: r, limit: s.opts.rolling(l.id).Bytes,
		}
		n, err := m.run()
		written += n
		if err != nil {
			return written, fmt.Errorf("partition %d: [%d, %d): %w", l.id, r.From, r.To, err)
		}
	}
	return written, nil
}

// Entire returns what to mend instead of bad, which is not empty, if the partition is
// compacted: all that files hold below the last checkpoint. Replicas compact on their own:
// the damaged records may be deleted by a tombstone that is in another segment there, and
// gone here. So all of it must come from one and the same replica, in one call of Mend.
// The errors are those of Verify. Any goroutine.
func (l *Log) Entire(bad []Range) ([]Range, error) {
	files, err := l.filesAnyway()
	if err != nil {
		return nil, err
	}
	all := Range{From: bad[0].From, To: bad[len(bad)-1].To}
	include := func(base, end int64) {
		if end <= l.ckptEnd.Load() {
			all.From, all.To = min(all.From, base), max(all.To, end)
		}
	}
	for i := range files.segs {
		include(files.segs[i].base, files.segs[i].end)
	}
	for i := range files.spill {
		include(files.spill[i].base, files.spill[i].end)
	}
	if len(files.spill) > 0 && all.From < files.spill[0].base && files.spill[0].base < all.To {
		// An extent is replaced as a whole, whatever a segment may hold.
		return []Range{{all.From, files.spill[0].base}, {files.spill[0].base, all.To}}, nil
	}
	return []Range{all}, nil
}

// Heal declares the partition sound: [Log.Verify] has found nothing. damage is
// what was known before; if that is not all by now, nothing happens.
func (l *Log) Heal(damage *CorruptionError) bool {
	l.refusals.Store(0)
	return l.damage.CompareAndSwap(damage, nil)
}

// mending is the replacement of one run of offsets.
type mending struct {
	pass   cleanPass
	source Source
	r      Range
	limit  int64 // bytes of a segment
	was    []segment
	ends   []int64        // of the segments and extents that are replaced
	done   []*cleanWriter // whole, but not yet all that an old segment needs
	w      *cleanWriter
	wrote  int64
}

func (m *mending) run() (int64, error) {
	err := m.freeze()
	if err == nil {
		err = m.fill()
	}
	for _, w := range append(m.done, m.w) { // not installed
		if w != nil {
			err = errors.Join(err, w.remove())
		}
	}
	return m.wrote, err
}

// freeze notes the segments that are replaced and has the last one not appended
// to any more.
func (m *mending) freeze() error {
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

// fill writes what the source has of the run.
func (m *mending) fill() error {
	if err := m.begin(m.r.From); err != nil {
		return err
	}
	low := m.r.From
	for pos := max(m.r.From, m.pass.v.logStart); pos < m.r.To; {
		batches, next, err := m.source(m.pass.ctx, pos, m.r.To)
		if err != nil {
			return err
		}
		if next <= pos || next > m.r.To {
			return fmt.Errorf("%w: the answer for [%d, %d) ends at %d", ErrUnfit, pos, m.r.To, next)
		}
		for len(batches) > 0 {
			b, rest, err := batch.Next(batches)
			if err != nil {
				return fmt.Errorf("%w: %w", ErrUnfit, err)
			}
			if low == m.r.From && low <= m.pass.v.logStart && b.BaseOffset() < low && low <= b.LastOffset() && b.NumRecords() > 0 {
				// The file is gone that told where its first batch begins, and the log starts in the middle of that.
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
		pos = next
	}
	m.end(m.r.To)
	return m.install()
}

// add writes a batch that must not begin below low. One without records that
// reaches out of the run stands for offsets that compaction has emptied: they
// may as well be missing.
func (m *mending) add(b batch.Batch, low int64) error {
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

// roll begins a segment before b if the last one has got large. Where an old one ends,
// too, and soon if it does, what was written until then takes the place of the old ones.
func (m *mending) roll(b batch.Batch, low int64) error {
	x := &m.w.x
	if x.size == 0 {
		return nil
	}
	full := x.size+int64(len(b)) > m.limit || b.LastOffset()-x.base > math.MaxInt32
	end := int64(-1)
	for _, e := range m.ends {
		if low <= e && e <= b.BaseOffset() {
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

func (m *mending) begin(base int64) error {
	if err := m.pass.s.opts.FS.MkdirAll(m.pass.s.partitionDir(m.pass.l.id)); err != nil {
		return err
	}
	w, err := newCleanWriter(&m.pass, base, mendingSuffix)
	m.w = w
	return err
}

// end finishes a segment.
func (m *mending) end(offset int64) {
	m.w.end = offset
	m.done, m.w = append(m.done, m.w), nil
}

// install puts the segments that are done into the place of what begins in their offsets.
func (m *mending) install() error {
	s, l := m.pass.s, m.pass.l
	s.cleanMu.Lock()
	defer s.cleanMu.Unlock()
	if s.closed.Load() {
		return ErrClosed
	}
	l.generation++
	segs := make([]segment, len(m.done))
	for i, w := range m.done {
		var err error
		if segs[i], err = w.finish(w.end, w.x.base); err != nil {
			return err
		}
	}
	doomed, err := s.install(l, m.done, segs, func(v *View) (*layout, []segment, bool) { return m.insert(v, segs) })
	if err != nil {
		return err
	}
	m.done = nil
	s.removeFiles(doomed)
	return nil
}

// insert returns a layout with new segments in the place of the old ones, which
// must be among was, and of the front of the spill chain that begin in their
// offsets. It returns false if something else is there.
func (m *mending) insert(v *View, by []segment) (next *layout, doomed []segment, ok bool) {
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
