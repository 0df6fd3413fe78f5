package partlog

import (
	"errors"
	"math"
	"slices"

	"chronik/protocol/batch"
)

// Reasons in an [Obstacle].
var (
	ErrOpenTransaction = errors.New("a transaction is still open")
	ErrFutureTimestamp = errors.New("a record's timestamp is in the future, and min.compaction.lag.ms counts from it")
	errNoSegmentTime   = errors.New("the segment's timestamps cannot be read")
)

// Obstacle is the reason why a due compaction cannot get past an offset.
type Obstacle struct {
	Offset int64
	Reason error // nil if there is no obstacle
}

// plan selects the segments that may be cleaned. It returns the first offset that was never
// cleaned, or the end of the selection, and whether the dirty segments make a cleaning due.
func (p *cleanPass) plan(files *layout) (from int64, due bool) {
	var dirty, total int64
	from, late := int64(-1), false
	closed := p.closedSegments(files)
	for i := range closed {
		seg := &closed[i]
		isDirty := seg.cleanEnd() < seg.end
		if obstacle, waits := p.waits(files, i, isDirty); waits {
			p.noteObstacle(obstacle, closed[i:], dirty, total)
			break
		}
		if isDirty {
			dirty += seg.size
			if from < 0 {
				from, late = seg.cleanEnd(), p.isLate(p.firstTime(seg))
			}
		}
		total += seg.size
		p.segs = append(p.segs, *seg)
	}
	if from < 0 && len(p.segs) > 0 {
		return p.segs[len(p.segs)-1].end, false
	}
	return from, from >= 0 && (late || float64(dirty) > p.opts.MinDirtyRatio*float64(total))
}

// closedSegments returns the segments that take no more appends and are in the last checkpoint.
func (p *cleanPass) closedSegments(files *layout) []segment {
	segs := files.segs
	if n := len(segs); n > 0 && !segs[n-1].sealed {
		segs = segs[:n-1]
	}
	durable := p.l.ckptEnd.Load()
	if i := slices.IndexFunc(segs, func(seg segment) bool { return seg.end > durable }); i >= 0 {
		return segs[:i]
	}
	return segs
}

// waits reports whether the i-th segment may not be cleaned yet. Waiting for the minimum lag to
// pass is no obstacle.
func (p *cleanPass) waits(files *layout, i int, isDirty bool) (Obstacle, bool) {
	seg := &files.segs[i]
	if seg.end > p.v.stable {
		return Obstacle{p.v.stable, ErrOpenTransaction}, true
	}
	if !isDirty || p.opts.MinLagMs <= 0 || seg.size == 0 {
		return Obstacle{}, false
	}
	maxTs := p.v.segmentTime(files, i)
	if maxTs > p.opts.NowMs {
		maxTs = p.recordTime(seg)
	}
	switch {
	case maxTs == unknownTs:
		return Obstacle{seg.base, errNoSegmentTime}, true
	case maxTs > p.opts.NowMs:
		return Obstacle{seg.base, ErrFutureTimestamp}, true
	default:
		return Obstacle{}, maxTs > p.opts.NowMs-p.opts.MinLagMs
	}
}

// recordTime is segmentTime without transaction markers. They carry the shard's time, which never
// goes back: after one node's clock was ahead, all markers are in the future until it is reached.
// The segment is read once.
func (p *cleanPass) recordTime(seg *segment) int64 {
	offsets := [2]int64{seg.base, seg.end}
	if ts, known := p.l.recordTimes[offsets]; known {
		return ts
	}
	ts := int64(noTimestamp)
	err := p.each(seg, math.MinInt64, func(b batch.Batch) error {
		if !b.IsControl() {
			ts = max(ts, b.MaxTimestamp())
		}
		return nil
	})
	if err == nil && !hasTime(ts) {
		ts = p.l.written(seg)
	}
	if err != nil || ts == unknownTs {
		return unknownTs
	}
	if p.l.recordTimes == nil {
		p.l.recordTimes = make(map[[2]int64]int64)
	}
	p.l.recordTimes[offsets] = ts
	return ts
}

// noteObstacle reports an obstacle if the segments after it would make a compaction due.
func (p *cleanPass) noteObstacle(o Obstacle, behind []segment, dirty, total int64) {
	for i := range behind {
		dirty, total = dirty+behind[i].size, total+behind[i].size
	}
	if o.Reason != nil && (float64(dirty) > p.opts.MinDirtyRatio*float64(total) || p.isLate(p.firstTime(&behind[0]))) {
		p.done.Obstacle = o
	}
}

// isLate reports whether a record of the given time has outlived the maximum lag.
func (p *cleanPass) isLate(ms int64) bool {
	return ms >= 0 && p.opts.MaxLagMs > 0 && p.opts.NowMs-ms > p.opts.MaxLagMs
}

// firstTime returns the timestamp of a segment's first batch, or its last write if that batch has
// none. It returns unknownTs if the segment cannot be read.
func (p *cleanPass) firstTime(seg *segment) int64 {
	if ts := p.firstTimestamp(seg); ts == unknownTs || hasTime(ts) {
		return ts
	}
	return p.l.written(seg)
}

func (p *cleanPass) firstTimestamp(seg *segment) int64 {
	if seg.firstTs != unknownTs || seg.size == 0 {
		return seg.firstTs
	}
	e, err := p.s.opts.Files.acquire(p.s, p.l.segmentKey(seg))
	if err != nil {
		return unknownTs // the next reader reports it
	}
	defer p.s.opts.Files.release(e)
	h := batch.Batch(make([]byte, batch.HeaderSize))
	if err := readFull(e.f, e.path, h, 0); err != nil {
		return unknownTs
	}
	return max(h.MaxTimestamp(), noTimestamp)
}

// rollIfLate closes the last segment, with the spill chain after it, if their first record has
// outlived the maximum lag. Otherwise only an append would, and a quiet partition gets none.
func (p *cleanPass) rollIfLate() error {
	if p.opts.MaxLagMs <= 0 || p.opts.MaxLagMs >= p.opts.NowMs {
		return nil
	}
	s, l := p.s, p.l
	s.wmu.Lock()
	defer s.wmu.Unlock()
	files, err := l.loadLocked(false)
	if err != nil || !p.isLate(p.firstActiveTime(files)) {
		return err
	}
	for v := l.View(); len(v.spillChain()) > 0; v = l.View() {
		if _, err := s.writeSegmentPiece(l, v, v.fileEnd, false); err != nil {
			return err
		}
	}
	v := l.View()
	if v.dropped {
		return ErrDropped
	}
	segs, err := s.sealLast(l, v.files.segs)
	if err == nil {
		l.publishFiles(&layout{loaded: true, segs: segs}, v.fileEnd)
	}
	return err
}

// firstActiveTime returns the time of the first batch in files that is in no closed segment, or
// unknownTs. Writer lock held.
func (p *cleanPass) firstActiveTime(files *layout) int64 {
	if n := len(files.segs); n > 0 && !files.segs[n-1].sealed {
		return p.firstTime(&files.segs[n-1])
	}
	if len(files.spill) == 0 {
		return unknownTs
	}
	if ts := p.s.firstOfChain(p.l, &files.spill[0]); hasTime(ts) {
		return ts
	}
	return p.v.chainTime(files.spill)
}

// horizons summarizes the delete horizons of the tombstones and markers in clean segments.
type horizons struct {
	earliest, latest int64 // 0 if there are none
	// known is false until the segments have been read after a start. The times are an estimate then.
	known bool
}

func (h *horizons) add(ms int64) {
	if ms = max(ms, 1); h.earliest == 0 || ms < h.earliest {
		h.earliest = ms
	}
	h.latest = max(h.latest, ms)
}

// passed reports whether a cleaning is due only to remove tombstones. It waits for all of them to
// expire, but for at most one more retention period: a cleaning for each horizon would set further
// horizons, and their number would grow without bound.
func (h *horizons) passed(c *Cleaning) bool {
	return h.earliest > 0 && c.NowMs >= min(h.latest, h.earliest+min(c.DeleteRetentionMs, forEverMs))
}

// tombstonesExpired reports whether expired tombstones or markers make a cleaning due. clean is
// the offset below which the selected segments are clean.
func (p *cleanPass) tombstonesExpired(clean int64) (bool, error) {
	h := &p.l.horizons
	if p.opts.KeepTombstones || len(p.segs) == 0 || clean <= p.segs[0].base {
		return false, nil
	}
	if !h.known && h.earliest == 0 {
		// Do not read every compacted partition at each start: horizons are set when a file is written.
		h.add(p.l.written(&p.segs[searchSegments(p.segs, clean-1)]) + min(p.opts.DeleteRetentionMs, forEverMs))
	}
	if !h.known && h.passed(&p.opts) {
		found, err := p.readHorizons(clean)
		if err != nil {
			return false, err
		}
		*h = found
	}
	return h.passed(&p.opts), nil
}

// readHorizons reads the horizons of the tombstones and markers below an offset.
func (p *cleanPass) readHorizons(below int64) (horizons, error) {
	found := horizons{known: true}
	for i := 0; i < len(p.segs) && p.segs[i].base < below; i++ {
		err := p.each(&p.segs[i], math.MinInt64, func(b batch.Batch) error {
			if ms, marked := b.DeleteHorizon(); marked && b.BaseOffset() < below && (b.IsControl() || hasTombstone(b)) {
				found.add(ms)
			}
			return nil
		})
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

func hasTombstone(b batch.Batch) bool {
	for r, err := range batch.Records(b) {
		if err != nil || r.Value == nil { // the cleaning reports the error
			return true
		}
	}
	return false
}
