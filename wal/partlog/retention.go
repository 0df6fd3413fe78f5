package partlog

// RetentionStart returns the log start offset that retention allows at time nowMs. Segments whose
// largest timestamp is older than retentionMs expire (retention.ms), as do the oldest segments
// without which at least retentionBytes remain (retention.bytes). A negative limit means no limit.
// Only whole segments expire, oldest first; the spill chain counts as one. Only data below both the
// last checkpoint and the last stable offset can expire (R10), and an unreadable segment stops the
// scan. A segment without timestamps is as old as its file, as in Kafka. The result is at least the
// current log start offset.
//
// The leader calls it and proposes the result (R5). It reads at most the indexes of the expired
// segments and of the one at which it stops. Goroutine-safe.
func (v *View) RetentionStart(nowMs, retentionMs, retentionBytes int64) int64 {
	if v.dropped || (retentionMs < 0 && retentionBytes < 0) {
		return v.logStart
	}
	files, err := v.log.loadedFiles(v)
	if err != nil {
		return v.logStart
	}
	limit := min(v.stable, v.log.ckptEnd.Load())
	total := v.dirtyBytes(v.end)
	runs := make([]run, 0, len(files.segs)+1)
	for i, seg := range files.segs {
		if seg.end <= v.logStart {
			continue
		}
		total += seg.size
		runs = append(runs, run{end: seg.end, bytes: seg.size, seg: i})
	}
	if n := len(files.spill); n > 0 {
		x := run{end: files.spill[n-1].end, bytes: extentBytes(files.spill), seg: -1}
		total += x.bytes
		runs = append(runs, x)
	}
	start := v.logStart
	for _, x := range runs {
		if x.end > limit {
			break
		}
		tooMany := retentionBytes >= 0 && total-x.bytes >= retentionBytes
		if !tooMany && (retentionMs < 0 || !v.expired(files, x, nowMs-retentionMs)) {
			break
		}
		total -= x.bytes
		start = x.end
	}
	return start
}

// run is a segment, or the spill chain (seg < 0).
type run struct {
	end, bytes int64
	seg        int
}

// expired reports whether all of a run is older than the given time.
func (v *View) expired(files *layout, x run, before int64) bool {
	var ts int64
	switch {
	case x.bytes == 0:
		return true // everything in it was compacted away
	case x.seg >= 0:
		ts = v.segmentTime(files, x.seg)
	default:
		ts = v.chainTime(files.spill)
	}
	return hasTime(ts) && ts < before
}

// segmentMaxTs returns the largest timestamp in a segment, or unknownTs. The value for the oldest
// segment is cached, because every retention round needs it.
func (v *View) segmentMaxTs(files *layout, i int) int64 {
	seg := files.segs[i]
	if seg.maxTs != unknownTs {
		return seg.maxTs
	}
	if known := files.oldestMaxTs.Load(); i == 0 && known != 0 {
		return known - 1
	}
	s := v.log.store
	e, err := s.opts.Files.acquire(s, v.log.segmentKey(&seg))
	if err != nil {
		return unknownTs
	}
	defer s.opts.Files.release(e)
	x, err := s.indexOf(e, seg, true)
	if err != nil || x.damage != nil {
		return unknownTs
	}
	if i == 0 && x.maxTs >= 0 {
		files.oldestMaxTs.Store(x.maxTs + 1)
	}
	return x.maxTs
}
