package partlog

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"chronik/protocol/batch"
)

// loadedFiles returns the partition's layout for a reader that has view v. A
// layout that was published is used as it is; the first reader of a
// partition after open looks at its directory under the writer lock.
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

// filesAnyway is loadedFiles for those who look for damage: files that the disk does not give
// are damaged then, and no reason to know nothing of the others.
func (l *Log) filesAnyway() (*layout, error) {
	l.store.wmu.Lock()
	defer l.store.wmu.Unlock()
	return l.loadLocked(true)
}

// loadLocked returns the partition's layout. At its first call after open it
// makes the directory what the checkpoint says (R10): it deletes files that
// are unknown, wholly below the log start offset or beyond the durable end,
// and cuts log and indexes together at the durable end, or where the spill
// chain takes over. Nothing was written to the partition before, so doing it
// late is as good as doing it at open, and open stays independent of the number
// of files. The next flush makes it durable before its checkpoint: until then
// a crash only means that it is done again. With thousands of partitions an
// fsync for each would hold up the replay for many seconds. Writer lock held.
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
		// A compacted segment is never cut. Its name tells that it has what the
		// first extents have as well: spill files that others need keep them.
		if next.spill, err = l.chainFrom(next.spill, end); err != nil {
			return nil, err
		}
	}
	target = max(target, end)
	var at int64 // not the log start: that may be inside a batch, where no extent can be cut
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

// complete tells if files hold everything between the log start and the end that the
// checkpoint names, or what appends have written since.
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

// loadSegments cleans the directory and returns its segments, and where they end unless
// they are damaged: at offset target, or behind it if a compacted one does. anyway is for
// filesAnyway.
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
			if seg, ok := parseSegmentName(name); ok && seg.base >= end { // it would count with the next checkpoint
				s.noteRefused(l, l.segmentKey(&seg))
			}
		}
	}
	for i := range segs {
		seg := &segs[i]
		err := l.loadSegment(seg)
		if err != nil && anyway {
			err = l.unlessDamaged(err)
			seg.size, seg.sealed = max(1, seg.size), true // not empty, which would be a reason to let it go
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return segs, end, nil
}

// loadSegment finds out what a segment has. Of one that was compacted the name says it: a
// file that is shorter is found damaged.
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

// loadKept takes over what the list of a kept segment says. If that is damaged, so is all of
// the segment. It may end later than the segment: a flush that did not get to its checkpoint
// has put the rest elsewhere, too.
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
		seg.size = 1 // not empty, which would be a reason to let it go
		return nil
	}
	return err
}

// sortNames splits the names in a partition's directory into its segments and
// what must go. end is target, or where compacted segments end behind it: they have taken
// the place of what spill files may have kept.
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

// withoutReplaced sorts segments and leaves out those that others took the place of. New
// ones get their names one after the other, and old ones go after the last of them. So
// where an old one reaches over what has taken its place, the new ones are not all there,
// and it is them that do not count.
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

// newest splits segments, the latest first, into those that count and those in whose place
// there is a later one.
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

// reachesOver tells if an old segment has offsets that seg was to take over with others, which
// are missing behind it.
func (l *Log) reachesOver(kept, old []segment, seg *segment, target int64) bool {
	if !seg.gaps() || seg.end >= target || slices.ContainsFunc(kept, func(next segment) bool { return next.base == seg.end }) {
		return false
	}
	return slices.ContainsFunc(old, func(o segment) bool {
		return o.compacted.generation < seg.compacted.generation && o.base < seg.end && l.mayEndBehind(&o, seg.end)
	})
}

// mayEndBehind tells if a segment may have offsets from one on. Unless its name says so it is read: it
// may as well be a leftover whose neighbours are gone, and what is missing was lost.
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

// cutSegment cuts a segment, log and indexes, at seg.end. If the log is damaged
// before, it stays as it is and seg says how far it is good. The files of a kept one
// never change: what lies behind its end is only not counted.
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

// truncateIndexes cuts the index files to the entries that x took over. If the disk refuses,
// the next write to them does it.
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
