package partlog

import (
	"errors"
	"io/fs"

	"chronik/wal/vfs"
)

// walkBytes is the window for walks over headers.
const walkBytes = 64 << 10

// indexOf returns the index of a segment that covers it to seg.end, loading it if
// needed. With needTimes its times are right as well.
func (s *Store) indexOf(e *cachedFile, seg segment, needTimes bool) (*segIndex, error) {
	if x := e.index.Load(); x.serves(seg, needTimes) {
		return x, nil
	}
	e.indexMu.Lock()
	defer e.indexMu.Unlock()
	if x := e.index.Load(); x.serves(seg, needTimes) {
		return x, nil
	}
	return s.loadIndex(e, seg, needTimes, true)
}

// serves tells if x is good for a reader of seg. A damaged index is: it ends
// where the damage begins and loading it again would not change that.
func (x *segIndex) serves(seg segment, needTimes bool) bool {
	return x != nil && (x.end >= seg.end || x.damage != nil) && (x.timesKnown || !needTimes)
}

// rebuildIndex replaces an index that did not fit the log by one made from
// the log alone. It walks the whole segment, which happens only after damage
// and once: an index made this way does not differ from the log again, unless
// the log itself changes under us.
func (s *Store) rebuildIndex(e *cachedFile, seg segment, bad *segIndex) (*segIndex, error) {
	e.indexMu.Lock()
	defer e.indexMu.Unlock()
	if x := e.index.Load(); x != bad && x.serves(seg, true) {
		return x, nil
	}
	if bad.rebuilt {
		return nil, &CorruptionError{Path: e.path, Err: errBadHeader}
	}
	s.opts.Metrics.indexRebuilds.Inc()
	return s.loadIndex(e, seg, true, false)
}

// loadIndex loads the index of a segment from its files, or only from the
// log, and makes it e's index. The caller holds e.indexMu. Damage in the log
// is no error: it is noted in the index, which ends there.
func (s *Store) loadIndex(e *cachedFile, seg segment, needTimes, useFiles bool) (*segIndex, error) {
	x := newSegIndex(seg.base, s.opts.IndexIntervalBytes)
	x.rebuilt = !useFiles
	x.diskExcess = true // until the files are seen
	if k, ok := e.f.(*keptFile); ok {
		x.list = k.memory()
	}
	buf := s.buffers.get(walkBytes)
	defer s.buffers.put(buf)
	if useFiles {
		if err := s.loadIndexFiles(x, e, seg, needTimes, buf.b); err != nil {
			return nil, err
		}
	}
	x.timesKnown = needTimes
	w := seg.walker(e)
	w.buf = buf.b
	if err := x.walk(w); err != nil {
		return nil, err
	}
	s.opts.Files.setIndex(e, x)
	return x, nil
}

// loadIndexFiles takes over what the index files hold as far as it can be
// right: entries in order, the last ones in agreement with the log. If times
// are needed and the segment was not sealed, the time index may have lost its
// end: then the walk begins at its last entry, not at that of the offsets.
func (s *Store) loadIndexFiles(x *segIndex, e *cachedFile, seg segment, needTimes bool, buf []byte) error {
	rawOffsets, rawTimes, err := s.readIndexes(e)
	if damageOf(err, e.path) != nil {
		s.opts.Metrics.indexRebuilds.Inc()
		x.unreadable = true
		return nil //nolint:nilerr // the index is rebuilt from the log
	}
	if err != nil {
		return err
	}
	x.offsets = parseOffsetEntries(rawOffsets, seg.size, seg.end-seg.base)
	x.times = parseTimeEntries(rawTimes, seg.end-seg.base)
	w := seg.walker(e)
	w.buf = buf
	ok, err := x.verifyLastOffset(w)
	if err == nil && ok && needTimes {
		ok, err = x.verifyLastTime(w)
	}
	if err != nil {
		return err
	}
	if !ok {
		x.offsets, x.times = nil, nil
	}
	if needTimes && !seg.sealed {
		x.cutOffsetsToTimes()
	}
	x.diskOffsets, x.diskTimes = len(x.offsets), len(x.times)
	x.diskExcess = len(rawOffsets) > len(x.offsets)*offsetEntryBytes || len(rawTimes) > len(x.times)*timeEntryBytes
	if n := len(x.times); n > 0 {
		x.maxTs, x.maxTsRel = x.times[n-1].ts, x.times[n-1].rel
	}
	return nil
}

// readIndexes returns the entries of a segment's offset and time index.
func (s *Store) readIndexes(e *cachedFile) (offsets, times []byte, err error) {
	if k, ok := e.f.(*keptFile); ok {
		return k.offsets, k.times, nil
	}
	return s.readIndexFiles(e.path)
}

// readIndexFiles returns the contents of the two index files of a segment.
func (s *Store) readIndexFiles(logPath string) (offsets, times []byte, err error) {
	offsetPath, timePath := indexPaths(logPath)
	if offsets, err = readFile(s.opts.FS, offsetPath); err != nil {
		return nil, nil, err
	}
	times, err = readFile(s.opts.FS, timePath)
	return offsets, times, err
}

// verifyLastOffset tells if the last offset entry fits the log.
func (x *segIndex) verifyLastOffset(w walker) (bool, error) {
	n := len(x.offsets)
	if n == 0 {
		return true, nil
	}
	w.pos, w.next = int64(x.offsets[n-1].pos), anyOffset
	h, err := w.header()
	if err != nil {
		return false, unlessDamage(err)
	}
	return h.LastOffset() == x.base+int64(x.offsets[n-1].rel), nil
}

// verifyLastTime tells if the last time entry fits the log. A segment with
// offset entries and no time entry does not, unless it has no timestamps;
// those are rare enough to walk.
func (x *segIndex) verifyLastTime(w walker) (bool, error) {
	n := len(x.times)
	if n == 0 {
		return len(x.offsets) == 0, nil
	}
	target := x.base + int64(x.times[n-1].rel)
	var last int64
	w.next = x.base
	if w.pos, last = x.lookup(target); last >= 0 {
		w.next = anyOffset
	}
	h, err := w.locate(target, last)
	if err != nil {
		return false, unlessDamage(err)
	}
	return h != nil && h.LastOffset() == target && h.MaxTimestamp() == x.times[n-1].ts, nil
}

// cutOffsetsToTimes drops the offset entries behind the last time entry.
func (x *segIndex) cutOffsetsToTimes() {
	n := len(x.times)
	if n == 0 {
		x.offsets = nil
		return
	}
	k := len(x.offsets)
	for k > 0 && x.offsets[k-1].rel > x.times[n-1].rel {
		k--
	}
	x.offsets = x.offsets[:k]
}

// walk covers the batches behind the last offset entry, up to w.end.
func (x *segIndex) walk(w walker) error {
	x.size, x.end, x.sinceLast = 0, x.base, 0
	w.next = x.base
	if n := len(x.offsets); n > 0 {
		x.size = int64(x.offsets[n-1].pos)
		w.pos, w.next = x.size, anyOffset
	}
	for !w.done() && x.end < w.end {
		h, err := w.header()
		if err != nil {
			x.damage = isCorruption(err)
			return unlessDamage(err)
		}
		x.add(h)
		w.skip(h)
	}
	if w.gaps && w.done() {
		x.end = w.end
	}
	if x.end != w.end {
		x.damage = w.corrupt(errMissing)
	}
	return nil
}

// writeIndex writes the entries of x that the index files lack and cuts
// what is behind them, and returns x as it is then. Writer only.
func (s *Store) writeIndex(logPath string, x segIndex) (segIndex, error) {
	if x.unreadable {
		return x, nil
	}
	offsetPath, timePath := indexPaths(logPath)
	if x.diskOffsets < len(x.offsets) || x.diskExcess {
		b := encodeOffsetEntries(x.offsets[x.diskOffsets:])
		if err := s.writeIndexFile(offsetPath, b, int64(x.diskOffsets)*offsetEntryBytes, x.diskExcess); err != nil {
			return x, err
		}
	}
	if x.diskTimes < len(x.times) || x.diskExcess {
		b := encodeTimeEntries(x.times[x.diskTimes:])
		if err := s.writeIndexFile(timePath, b, int64(x.diskTimes)*timeEntryBytes, x.diskExcess); err != nil {
			return x, err
		}
	}
	x.diskOffsets, x.diskTimes, x.diskExcess = len(x.offsets), len(x.times), false
	return x, nil
}

// removeIndexFiles removes the index files of a segment. That is always safe: readers then
// walk the log. An index file that lacks its last entries is not safe once the segment is sealed.
func (s *Store) removeIndexFiles(logPath string) error {
	offsetPath, timePath := indexPaths(logPath)
	return errors.Join(unlessGone(s.opts.FS.Remove(offsetPath)), unlessGone(s.opts.FS.Remove(timePath)))
}

func (s *Store) writeIndexFile(path string, b []byte, off int64, truncate bool) error {
	f, err := s.opts.FS.OpenReadWrite(path)
	if errors.Is(err, fs.ErrNotExist) {
		if f, err = s.opts.FS.Create(path); err == nil {
			s.syncDirs[s.dirOf(path)] = struct{}{}
		}
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if len(b) > 0 {
		if _, err := f.WriteAt(b, off); err != nil {
			return err
		}
	}
	if truncate {
		return f.Truncate(off + int64(len(b)))
	}
	return nil
}

// readFile returns the content of an index file; a missing one is empty.
func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, min(size, maxIndexFileBytes))
	if err := readFull(f, path, b, 0); err != nil && isCorruption(err) == nil {
		return nil, err
	}
	return b, nil
}

// maxIndexFileBytes bounds what is read of an index file; more cannot belong
// to a segment.
const maxIndexFileBytes = 1 << 28
