package partlog

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"chronik/protocol/batch"
)

// loadedFiles returns the partition's layout for a reader with view v. A published layout is used
// as it is; the first reader after open loads the directory under the writer lock.
func (l *Log) loadedFiles(v *View) (*layout, error) {
	if v.files != nil && v.files.loaded {
		return v.files, nil
	}
	if now := l.view.Load(); now.files != nil && now.files.loaded {
		return now.files, nil
	}
	l.store.wmu.Lock()
	defer l.store.wmu.Unlock()
	return l.loadLocked(false)
}

// filesAnyway is loadedFiles for callers that look for corruption. It marks unreadable files as
// corrupt and still returns the others.
func (l *Log) filesAnyway() (*layout, error) {
	l.store.wmu.Lock()
	defer l.store.wmu.Unlock()
	return l.loadLocked(true)
}

// loadLocked returns the partition's layout. The first call after open reconciles the directory
// with the checkpoint (R10). It deletes files that are unknown, wholly below the log start offset
// or beyond the durable end, and truncates log and indexes together at the durable end or at the
// start of the spill chain.
//
// Nothing is written to the partition before that, so doing it lazily is as safe as doing it in
// Open, and Open stays independent of the number of files. The next flush makes the changes durable
// before its checkpoint; a crash before then only repeats the work. With thousands of partitions,
// one fsync each would delay replay by many seconds. Writer lock held.
func (l *Log) loadLocked(anyway bool) (*layout, error) {
	v := l.view.Load()
	if v.dropped {
		return nil, ErrDropped
	}
	if v.files != nil && v.files.loaded {
		return v.files, nil
	}
	next := &layout{loaded: true, spill: v.spillChain()}
	target := l.openEnd
	if len(next.spill) > 0 {
		target = next.spill[0].base
	}
	segs, end, err := l.loadSegments(target, anyway)
	if err != nil {
		return nil, err
	}
	if v.files != nil {
		segs = l.fillBetween(segs, v.files.spare)
	}
	next.segs = segs
	if end > target && len(next.spill) > 0 {
		// A compacted segment is never truncated. Its name shows that it also covers the first
		// extents, which survive only because other partitions need their spill files.
		if next.spill, err = l.chainFrom(next.spill, end); err != nil {
			return nil, err
		}
	}
	target = max(target, end)
	var at int64 // not the log start, which may be inside a batch, where an extent cannot be split
	if n := len(segs); n > 0 {
		at = segs[n-1].end
	}
	if v.files != nil && max(at, l.ckptStart.Load()) < target {
		next.spill = slices.Concat(l.fill(v.files.spare, at, target), next.spill)
	}
	if !l.complete(next) {
		l.report(&CorruptionError{Path: l.store.partitionDir(l.id), Err: errMissing})
	}
	if !l.publishFiles(next, v.fileEnd) {
		return nil, ErrDropped
	}
	refer(next.spill)
	if v.files != nil {
		unrefer(v.files.spill)
		unspare(v.files.spare)
	}
	return next, nil
}

// complete reports whether files cover everything from the checkpoint's log start to its end,
// including what appends have written since.
func (l *Log) complete(files *layout) bool {
	at, end := l.ckptStart.Load(), l.openEnd
	for i := range files.segs {
		if seg := &files.segs[i]; seg.end > at {
			if seg.base > at {
				return false
			}
			at = seg.end
		}
	}
	for i := range files.spill {
		if x := &files.spill[i]; x.end > at {
			if x.base > at {
				return false
			}
			at = x.end
		}
	}
	return at >= end
}

// loadSegments cleans up the directory and returns its segments and the offset at which they end if
// intact: target, or later if a compacted segment extends beyond it. See filesAnyway for anyway.
func (l *Log) loadSegments(target int64, anyway bool) ([]segment, int64, error) {
	s := l.store
	dir := s.partitionDir(l.id)
	names, err := s.opts.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, target, nil
	}
	if err != nil {
		return nil, 0, err
	}
	if i := slices.Index(names, rebuildingName); i >= 0 {
		names = slices.Delete(names, i, i+1)
		l.rebuilding.Store(true)
		l.report(l.partlyRebuilt())
	}
	segs, unknown, end := l.sortNames(names, target)
	for _, name := range unknown {
		s.syncDirs[dir] = struct{}{}
		if err := unlessGone(s.opts.FS.Remove(filepath.Join(dir, name))); err != nil {
			s.countRemoval(err)
			if seg, ok := parseSegmentName(name); ok && seg.base >= end { // the next checkpoint would make it valid
				s.noteRefused(l, l.segmentKey(&seg))
			}
		}
	}
	for i := range segs {
		seg := &segs[i]
		err := l.loadSegment(seg)
		if err != nil && anyway {
			err = l.unlessDamaged(err)
			seg.size, seg.sealed = max(1, seg.size), true // not empty, or it could be discarded
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return segs, end, nil
}

// loadSegment determines a segment's size. For a compacted segment the name gives it, and a shorter
// file is detected as corrupt when it is read.
func (l *Log) loadSegment(seg *segment) error {
	switch {
	case seg.gaps():
		return nil
	case seg.kept:
		return l.loadKept(seg)
	}
	info, err := l.store.opts.FS.Stat(l.store.path(l.segmentKey(seg)))
	if err != nil {
		return err
	}
	if seg.size = info.Size; seg.sealed {
		return nil
	}
	return l.cutSegment(seg)
}

// loadKept loads the header of a kept segment. If that is corrupt, so is the whole segment. The
// file may extend beyond the segment, if a flush did not reach its checkpoint and the rest was also
// written elsewhere.
func (l *Log) loadKept(seg *segment) error {
	path := l.store.path(l.segmentKey(seg))
	f, err := l.store.opts.FS.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	end := seg.end
	h, err := readKeptHead(f, path)
	if err == nil && h.seg.base != seg.base {
		err = &CorruptionError{Path: path, Err: errMissing}
	}
	if err == nil {
		*seg = h.seg
		if h.seg.end > end {
			seg.end, seg.maxTs = end, unknownTs
			err = l.cutSegment(seg)
		}
	}
	if damage := isCorruption(err); damage != nil {
		l.report(damage)
		seg.size = 1 // not empty, or it could be discarded
		return nil
	}
	return err
}

// sortNames splits the names in a partition's directory into segments and files to delete. end is
// target, or the end of compacted segments that extend beyond it; those supersede whatever spill
// files still hold.
func (l *Log) sortNames(names []string, target int64) (segs []segment, unknown []string, end int64) {
	for _, name := range names {
		if seg, ok := parseSegmentName(name); ok {
			l.generation = max(l.generation, seg.compacted.generation)
			if seg.base < l.openEnd {
				segs = append(segs, seg)
			}
		}
	}
	segs = l.withoutReplaced(segs, target)
	end = target
	for i := range segs {
		end = max(end, segs[i].compacted.end)
	}
	segs = slices.DeleteFunc(segs, func(seg segment) bool { return seg.base >= end })
	for i := range segs {
		if segs[i].gaps() {
			continue
		}
		segs[i].end = end
		if i+1 < len(segs) {
			segs[i].end = segs[i+1].base
		}
	}
	start := l.ckptStart.Load()
	segs = slices.DeleteFunc(segs, func(seg segment) bool { return seg.end <= start })
	if n := len(segs); n > 0 {
		segs[n-1].sealed = segs[n-1].gaps() || segs[n-1].kept
	}
	known := make(map[string]struct{}, 3*len(segs))
	for i := range segs {
		path := l.store.path(l.segmentKey(&segs[i]))
		offsets, times := indexPaths(path)
		for _, path := range [...]string{path, offsets, times} {
			known[filepath.Base(path)] = struct{}{}
		}
	}
	for _, name := range names {
		of := name
		if kept, ok := parseKeptLogName(name); ok {
			of = kept
		}
		if _, ok := known[of]; !ok {
			unknown = append(unknown, name)
		}
	}
	return segs, unknown, end
}

// withoutReplaced sorts segments and omits those that were replaced. New segments are renamed one
// at a time, and old ones are removed after the last rename. So if an old segment extends beyond
// its replacements, the set of new ones is incomplete, and those are omitted instead.
func (l *Log) withoutReplaced(segs []segment, target int64) []segment {
	slices.SortFunc(segs, func(a, b segment) int {
		return cmp.Or(cmp.Compare(b.compacted.generation, a.compacted.generation), cmp.Compare(a.base, b.base))
	})
	for {
		kept, old := newest(segs)
		if len(old) == 0 {
			return kept
		}
		i := slices.IndexFunc(kept, func(seg segment) bool { return l.reachesOver(kept, old, &seg, target) })
		if i < 0 {
			return kept
		}
		segs = slices.DeleteFunc(segs, func(seg segment) bool { return seg == kept[i] })
	}
}

// newest splits segments, sorted newest first, into valid ones and those that a newer one replaces.
func newest(segs []segment) (kept, old []segment) {
	var gaps []segment
	for _, seg := range segs {
		switch {
		case slices.ContainsFunc(gaps, func(k segment) bool { return k.base <= seg.base && seg.base < k.end }):
			old = append(old, seg)
			continue
		case seg.gaps():
			gaps = append(gaps, seg)
		}
		kept = append(kept, seg)
	}
	slices.SortFunc(kept, func(a, b segment) int { return cmp.Compare(a.base, b.base) })
	return kept, old
}

// reachesOver reports whether an old segment has offsets after seg whose replacement segments are
// missing.
func (l *Log) reachesOver(kept, old []segment, seg *segment, target int64) bool {
	if !seg.gaps() || seg.end >= target || slices.ContainsFunc(kept, func(next segment) bool { return next.base == seg.end }) {
		return false
	}
	return slices.ContainsFunc(old, func(o segment) bool {
		return o.compacted.generation < seg.compacted.generation && o.base < seg.end && l.mayEndBehind(&o, seg.end)
	})
}

// mayEndBehind reports whether a segment may have offsets at or above offset. Unless its name says
// so, the segment is read: it could also be a leftover whose neighbors were removed, in which case
// the missing offsets were lost.
func (l *Log) mayEndBehind(seg *segment, offset int64) bool {
	if seg.gaps() {
		return seg.end > offset
	}
	behind := false
	err := DumpSegment(l.store.opts.FS, l.store.path(l.segmentKey(seg)), func(_ int64, b batch.Batch) error {
		behind = b.NextOffset() > offset
		return nil
	})
	return behind || err != nil
}

// cutSegment truncates a segment's log and indexes at seg.end. If the log is corrupt before that,
// the file is left unchanged and seg is reduced to its intact part. The files of a kept segment
// never change; bytes after its end are ignored.
func (l *Log) cutSegment(seg *segment) error {
	s := l.store
	e, err := s.opts.Files.acquire(s, l.segmentKey(seg))
	if err != nil {
		return err
	}
	defer s.opts.Files.release(e)
	e.indexMu.Lock()
	x, err := s.loadIndex(e, *seg, false, true)
	e.indexMu.Unlock()
	if err != nil {
		return err
	}
	if x.damage != nil {
		seg.end, seg.size, seg.sealed = x.end, x.size, true
		return nil
	}
	if seg.kept {
		seg.size = x.size
		return nil
	}
	if x.diskExcess {
		s.truncateIndexes(e, x)
	}
	if seg.size == x.size {
		return nil
	}
	seg.size = x.size
	s.syncPaths[e.path] = struct{}{}
	if err := e.f.Truncate(seg.size); err != nil {
		s.refused[e.key] = l
	}
	return nil
}

// truncateIndexes truncates the index files to the entries in x. If that fails, the next write to
// them does it.
func (s *Store) truncateIndexes(e *cachedFile, x *segIndex) {
	offsetPath, timePath := indexPaths(e.path)
	for path, size := range map[string]int64{
		offsetPath: int64(x.diskOffsets) * offsetEntryBytes,
		timePath:   int64(x.diskTimes) * timeEntryBytes,
	} {
		f, err := s.opts.FS.OpenReadWrite(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return
		}
		s.syncPaths[path] = struct{}{}
		err = f.Truncate(size)
		f.Close()
		if err != nil {
			return
		}
	}
	cut := *x
	cut.diskExcess = false
	e.indexMu.Lock()
	s.opts.Files.setIndex(e, &cut)
	e.indexMu.Unlock()
}
