package partlog

import (
	"path/filepath"
	"slices"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// pieceBytes is how much is written under one hold of the writer lock.
const pieceBytes = 1 << 20

// writeSome writes one piece of a partition's dirty batches below upTo. They go to its segments if
// there are enough of them, some are old, or they lack timestamps (age.go), and otherwise to the
// spill buffer. It returns the bytes written and whether it must be called again. start is a log
// start offset that the next durable checkpoint is certain to reach; batches below it are not
// written. Writer lock held; the caller flushes the spill buffer.
func (s *Store) writeSome(l *Log, upTo, start int64, avoidSegments bool) (n int64, more bool, err error) {
	v := l.view.Load()
	// Files that the checkpoint makes obsolete can be removed only if the directory is loaded, and
	// on a follower nothing else may ever load it.
	trims := start > l.ckptStart.Load() && !v.filesLoaded()
	if upTo = min(upTo, v.end); v.dropped || v.fileEnd >= upTo && !trims {
		return 0, false, nil
	}
	spills := l.spillsAll(v, avoidSegments)
	if spills && !v.filesLoaded() {
		return s.spillTail(l, v, upTo)
	}
	if _, err := l.loadLocked(true); err != nil {
		if err := l.leaveAlone(err); err != nil {
			return 0, false, err
		}
		return s.spillTail(l, v, upTo)
	}
	l.skipDead(start)
	if v = l.view.Load(); v.dropped || v.fileEnd >= upTo {
		return 0, false, nil
	}
	total := v.dirtyBytes(upTo) + extentBytes(v.files.spill)
	if (total >= int64(s.opts.SpillBytes) || v.endsUntimed() || s.isOld(l, v)) && !spills {
		n, err = s.writeSegmentPiece(l, v, upTo, true)
		if isCorruption(err) == nil {
			return n, err == nil, err
		}
	}
	return s.spillTail(l, v, upTo)
}

// spillsAll reports whether a partition's next bytes go to the spill file regardless of their size.
// Writer lock held.
func (l *Log) spillsAll(v *View, avoidSegments bool) bool {
	chain := v.spillChain()
	if l.unreadable() {
		return len(chain) < maxUnreadExtents && extentBytes(chain) < maxUnreadBytes
	}
	return avoidSegments && len(chain) < maxExtents-1 && extentBytes(chain) < pieceBytes
}

// isOld reports whether the newest batch is more than segment.ms newer than one of two batches. One
// is the first batch of the last segment, which compaction skips until there is another segment.
// The other is the first batch not in any segment; the two then cannot share a spill chain either,
// because retention cannot remove part of a chain.
func (s *Store) isOld(l *Log, v *View) bool {
	n := len(v.tail)
	if n == 0 {
		return false
	}
	first := int64(noTimestamp) // batches without records have none
	if len(v.files.spill) > 0 {
		first = s.firstOfChain(l, &v.files.spill[0])
	}
	for i := 1; i < len(v.files.spill) && first < 0; i++ {
		first = v.files.spill[i].maxTs
	}
	for i := v.firstDirty(); i < n && first < 0; i++ {
		first = v.tail[i].maxTs
	}
	oldest := v.tail[n-1].maxTs - s.opts.rolling(l.id).Millis
	isOlder := func(ts int64) bool { return ts >= 0 && v.tail[n-1].maxTs >= 0 && ts < oldest }
	segs := v.files.segs
	return isOlder(first) || len(segs) > 0 && isOlder(segs[len(segs)-1].firstTs)
}

// firstOfChain returns the max timestamp of the first timestamped batch in x, the first extent of a
// spill chain. The extent's own maxTs is not enough, because it may have been merged from many.
// Writer lock held.
func (s *Store) firstOfChain(l *Log, x *spillExtent) int64 {
	if l.chain.base == x.base && l.chain.firstTs >= 0 {
		return l.chain.firstTs
	}
	e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
	if err != nil {
		return x.maxTs // a later read will report the error
	}
	defer s.opts.Files.release(e)
	h := batch.Batch(make([]byte, batch.HeaderSize))
	for pos := x.pos; pos < x.pos+x.len; pos += int64(max(h.Size(), batch.HeaderSize)) {
		if err := readFull(e.f, e.path, h, pos); err != nil {
			return x.maxTs
		}
		if ts := h.MaxTimestamp(); ts >= 0 {
			l.chain = chainStart{base: x.base, firstTs: ts}
			return ts
		}
	}
	return noTimestamp
}

// skipDead skips batches wholly below start. If the data in files ends below it, the chain and the
// first dirty batches never need to be written.
func (l *Log) skipDead(start int64) {
	v := l.view.Load()
	if v.dropped || start < v.fileEnd {
		return
	}
	fileEnd := v.fileEnd
	for i := v.firstDirty(); i < len(v.tail) && v.entryEnd(i) <= start; i++ {
		fileEnd = v.entryEnd(i)
	}
	if fileEnd == v.fileEnd && len(v.files.spill) == 0 {
		return
	}
	chain := v.files.spill
	next := &layout{loaded: true, segs: v.files.segs}
	if l.publishFiles(next, fileEnd) {
		unrefer(chain)
	}
}

// spillTail adds a piece of the dirty batches below upTo to the spill buffer, merged with the
// existing chain if that has become long. It reports whether there is more to write.
func (s *Store) spillTail(l *Log, v *View, upTo int64) (n int64, more bool, err error) {
	if v.fileEnd >= upTo {
		return 0, false, nil
	}
	bufs, end, maxTs := v.tailPiece(s.bufs[:0], upTo, pieceBytes)
	if len(bufs) == 0 {
		return 0, false, nil
	}
	p, x := pendingSpill{log: l, fileEnd: end}, spillExtent{base: v.fileEnd, end: end, maxTs: maxTs}
	chain, whole := v.spillChain(), true
	if len(chain) == 0 {
		l.chain = chainStart{base: v.fileEnd, firstTs: v.tail[v.firstDirty()].maxTs}
	}
	if len(chain) >= maxExtents-1 && extentBytes(chain) < pieceBytes && !l.unreadable() { // an append may add two
		b, sound, err := s.readChain(l, chain, false)
		switch joined := joinExtents(chain); {
		case err != nil && isCorruption(err) == nil:
			return 0, false, err
		case err == nil:
			p.replace, x.base, x.maxTs = true, joined.base, max(maxTs, joined.maxTs)
			whole = sound && joined.end == v.fileEnd
			if len(b) > 0 {
				bufs = slices.Insert(bufs, 0, b)
			}
		}
	}
	n = sumBytes(bufs)
	s.addSpill(p, x, bufs, whole)
	clear(bufs)
	s.bufs = bufs[:0]
	return n, end < upTo, nil
}

// tailPiece appends dirty batches below upTo to bufs, about maxBytes of them.
func (v *View) tailPiece(bufs [][]byte, upTo, maxBytes int64) (piece [][]byte, end, maxTs int64) {
	end, maxTs = v.fileEnd, noTimestamp
	n := int64(0)
	for i := v.firstDirty(); i < len(v.tail) && v.entryEnd(i) <= upTo && n < maxBytes; i++ {
		e := &v.tail[i]
		bufs = append(bufs, e.c.buf[e.off:e.off+e.len]) // keeps its capacity, see joinNeighbours
		n += int64(e.len)
		maxTs = max(maxTs, e.maxTs)
		end = v.entryEnd(i)
	}
	return bufs, end, maxTs
}

func sumBytes(bufs [][]byte) (n int64) {
	for _, b := range bufs {
		n += int64(len(b))
	}
	return n
}

// writeSegmentPiece appends the front of the spill chain to the partition's segments. If that
// exhausts the chain and withTail is set, it also appends dirty batches below upTo.
func (s *Store) writeSegmentPiece(l *Log, v *View, upTo int64, withTail bool) (int64, error) {
	bufs := s.bufs[:0]
	fileEnd := v.fileEnd
	chain := v.files.spill
	taken, chainBytes := 0, int64(0)
	for taken < len(chain) && chainBytes < pieceBytes {
		chainBytes += chain[taken].len
		taken++
	}
	if taken > 0 {
		b, _, err := s.readChain(l, chain[:taken], l.unreadable())
		if err != nil {
			return 0, err
		}
		if len(b) > 0 {
			bufs = append(bufs, b)
		}
	}
	if taken == len(chain) && withTail {
		bufs, fileEnd, _ = v.tailPiece(bufs, upTo, pieceBytes-chainBytes)
	}
	n := sumBytes(bufs)
	if n == 0 && taken == 0 {
		return 0, nil
	}
	segs, err := s.appendSegments(l, v.files.segs, bufs)
	clear(bufs)
	s.bufs = bufs[:0]
	if err != nil {
		return 0, err
	}
	next := &layout{loaded: true, segs: segs, spill: slices.Clone(chain[taken:])}
	if len(v.files.segs) > 0 {
		next.oldestMaxTs.Store(v.files.oldestMaxTs.Load())
	}
	if len(segs) == 1 {
		next.oldestMaxTs.Store(0) // it may have grown
	}
	if l.publishFiles(next, fileEnd) {
		unrefer(chain[:taken])
		l.unread = l.unread && taken < len(chain)
	}
	s.opts.Metrics.segmentBytes.Add(float64(n))
	return n, nil
}

// segmentWriter appends batches to one segment.
type segmentWriter struct {
	s       *Store
	l       *Log
	roll    Rolling
	seg     segment
	e       *cachedFile
	x       segIndex // with the batches in pending
	pending [][]byte
	touched []fileKey
	stale   bool // the reopened segment takes no more batches, see outlived
}

// appendSegments appends bufs, each of whole batches, after segs and returns the updated segments.
// A gap in the offsets starts a new segment. On error, segs remains valid.
func (s *Store) appendSegments(l *Log, segs []segment, bufs [][]byte) (out []segment, err error) {
	segs = slices.Clone(segs)
	if len(bufs) == 0 {
		return segs, nil
	}
	base := batch.Batch(bufs[0]).BaseOffset()
	w := segmentWriter{s: s, l: l, roll: s.opts.rolling(l.id)}
	defer func() {
		if w.e != nil {
			s.opts.Files.release(w.e)
		}
		if err != nil {
			for _, key := range w.touched {
				s.noteRefused(l, key)
			}
		}
	}()
	reopened := false
	if n := len(segs); n > 0 && !segs[n-1].sealed && segs[n-1].end == base {
		ok, err := w.reopen(segs[n-1])
		if err != nil {
			return nil, err
		}
		reopened = ok
	}
	switch {
	case reopened:
		segs, w.stale = segs[:len(segs)-1], w.outlived(bufs[0])
	case len(segs) > 0:
		segs[len(segs)-1].sealed = true
	}
	for _, buf := range bufs {
		for len(buf) > 0 {
			b, rest, err := batch.Next(buf)
			if err != nil {
				return nil, &CorruptionError{Path: s.partitionDir(l.id), Offset: base, Err: errBadHeader}
			}
			if w.e == nil || w.stale || b.BaseOffset() != w.x.end || w.roll.ended(&w.x, w.seg.firstTs, b) {
				if w.e != nil {
					if err := w.seal(); err != nil {
						return nil, err
					}
					segs = append(segs, w.seg)
				}
				if err := w.create(b.BaseOffset(), len(segs) == 0); err != nil {
					return nil, err
				}
			}
			if w.seg.firstTs < 0 {
				w.seg.firstTs = max(b.MaxTimestamp(), noTimestamp)
			}
			w.x.add(b)
			w.pending = append(w.pending, buf[:len(b)]) // keeps its capacity, see joinNeighbours
			buf = rest
		}
	}
	if err := w.flush(); err != nil {
		return nil, err
	}
	return append(segs, w.seg), nil
}

// reopen continues a segment. A corrupt one is left unchanged.
func (w *segmentWriter) reopen(seg segment) (bool, error) {
	e, err := w.s.opts.Files.acquire(w.s, w.l.segmentKey(&seg))
	if err != nil {
		return false, w.l.unlessDamaged(err)
	}
	x, err := w.s.indexOf(e, seg, true)
	if err == nil && x.damage == nil && (x.size != seg.size || x.end != seg.end) {
		// An earlier attempt wrote more than it published.
		e.indexMu.Lock()
		x, err = w.s.loadIndex(e, seg, true, true)
		e.indexMu.Unlock()
	}
	if err == nil && x.unreadable {
		w.s.syncDirs[w.s.dirOf(e.path)] = struct{}{}
		err = w.s.removeIndexFiles(e.path)
	}
	if err != nil || x.damage != nil {
		w.s.opts.Files.release(e)
		if err == nil {
			err = x.damage
		}
		return false, w.l.unlessDamaged(err)
	}
	if seg.firstTs == unknownTs && x.size > 0 {
		h := batch.Batch(make([]byte, batch.HeaderSize))
		if err := readFull(e.f, e.path, h, 0); err != nil {
			w.s.opts.Files.release(e)
			return false, w.l.unlessDamaged(err)
		}
		seg.firstTs = h.MaxTimestamp()
	}
	w.e, w.x, w.seg = e, *x, seg
	w.touched = append(w.touched, e.key)
	return true, nil
}

// create begins a segment.
func (w *segmentWriter) create(base int64, first bool) error {
	s := w.s
	key := w.l.segmentKey(&segment{base: base})
	path := s.path(key)
	dir := filepath.Dir(path)
	if first {
		if err := s.opts.FS.MkdirAll(dir); err != nil {
			return err
		}
		s.syncDirs[s.opts.Dir] = struct{}{}
	}
	w.touched = append(w.touched, key)
	f, err := s.opts.FS.Create(path)
	if err != nil {
		return err
	}
	s.syncDirs[dir] = struct{}{}
	w.e = s.opts.Files.adopt(key, path, f)
	w.x = *newSegIndex(base, s.opts.IndexIntervalBytes)
	w.x.diskExcess = true
	w.seg = segment{base: base, end: base, maxTs: noTimestamp, firstTs: noTimestamp}
	w.stale = false
	return nil
}

// flush writes what is pending, the log first.
func (w *segmentWriter) flush() error {
	if len(w.pending) == 0 {
		return nil
	}
	s := w.s
	if _, err := w.e.f.WritevAt(joinNeighbours(w.pending), w.seg.size); err != nil {
		return err
	}
	vfs.WriteBehind(w.e.f, w.seg.size, w.x.size-w.seg.size)
	s.unsyncedBytes += w.x.size - w.seg.size
	if s.syncFiles[w.e.key] == nil {
		s.opts.Files.pin(w.e)
		s.syncFiles[w.e.key] = w.e
	}
	w.pending = w.pending[:0]
	return w.flushIndex()
}

func (w *segmentWriter) flushIndex() error {
	x, err := w.s.writeIndex(w.e.path, w.x)
	if err != nil {
		return err
	}
	w.x = x
	w.e.indexMu.Lock()
	w.s.opts.Files.setIndex(w.e, &x)
	w.e.indexMu.Unlock()
	w.seg.size, w.seg.end, w.seg.maxTs = x.size, x.end, x.maxTs
	return nil
}

// seal writes what is pending and ends the segment. Its indexes are synced
// with the next flush and trusted from then on.
func (w *segmentWriter) seal() error {
	if err := w.flush(); err != nil {
		return err
	}
	w.x.addTime()
	if err := w.flushIndex(); err != nil {
		return err
	}
	if !w.x.unreadable {
		offsetPath, timePath := indexPaths(w.e.path)
		w.s.syncPaths[offsetPath], w.s.syncPaths[timePath] = struct{}{}, struct{}{}
	}
	w.seg.sealed = true
	w.s.opts.Files.release(w.e)
	w.e = nil
	return nil
}

// joinNeighbours merges, in place, slices that lie back to back in one chunk.
func joinNeighbours(bufs [][]byte) [][]byte {
	out := bufs[:1]
	for _, b := range bufs[1:] {
		last := out[len(out)-1]
		if n := len(last); cap(last) > n && cap(last)-n >= len(b) && &last[:n+1][n] == &b[0] {
			out[len(out)-1] = last[:n+len(b)]
			continue
		}
		out = append(out, b)
	}
	return out
}
