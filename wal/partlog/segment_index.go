package partlog

import (
	"errors"
	"io/fs"

	"chronik/wal/vfs"
)

// walkBytes is the window for walks over headers.
const walkBytes = 64 << 10

// indexOf returns an index that covers a segment up to seg.end, loading it if needed. With
// needTimes, its timestamps are valid too.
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

// serves reports whether x is usable by a reader of seg. The index of a corrupt segment is usable:
// it ends where the corruption starts, and reloading would not change that.
func (x *segIndex) serves(seg segment, needTimes bool) bool {
	return x != nil && (x.end >= seg.end || x.damage != nil) && (x.timesKnown || !needTimes)
}

// rebuildIndex replaces an index that does not match the log with one built from the log alone.
// That scans the whole segment, but happens only after corruption and only once: a rebuilt index
// matches the log unless the log itself changes.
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

// loadIndex loads a segment's index from its index files, or from the log alone, and makes it e's
// index. The caller holds e.indexMu. Corruption in the log is not an error: it is recorded in the
// index, which ends there.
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

// loadIndexFiles loads the plausible part of the index files: entries must be in order, and the
// last ones must match the log. If timestamps are needed and the segment is not sealed, the time
// index may have lost its last entries; the scan then starts at its last entry instead of the
// offset index's.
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

// verifyLastOffset reports whether the last offset entry matches the log.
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

// verifyLastTime reports whether the last time entry matches the log. A segment with offset entries
// but no time entry fails the check. That is wrong only for segments without timestamps, which are
// rare enough to scan.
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

// cutOffsetsToTimes drops the offset entries after the last time entry.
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

// walk indexes the batches after the last offset entry, up to w.end.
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

// writeIndex writes the entries of x that the index files lack, truncates the files after them, and
// returns the updated index. Writer only.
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
