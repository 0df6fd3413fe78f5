package partlog

import (
	"path/filepath"
	"slices"
)

// Commit must be called after the flush's checkpoint is durable. It removes the files that the
// checkpoint no longer needs: those of dropped partitions, segments below the log start offsets,
// and emptied spill files (R10). Spill files with newly deleted records are left to [Store.Sweep],
// and files that cannot be removed to the next Open. Commit does nothing for a flush that did not
// run or was superseded. Goroutine-safe, but it must not run concurrently with BeginFlush.
func (f *Flush) Commit() {
	s := f.store
	if !f.ran.Load() || !s.current.CompareAndSwap(f, nil) {
		return
	}
	var doomed []fileKey
	s.wmu.Lock()
	for _, c := range f.captures {
		c.log.ckptStart.Store(c.start)
		c.log.ckptEnd.Store(c.end)
		doomed = c.log.trimFiles(c.start, doomed)
	}
	for _, d := range f.drops {
		if d.files != nil {
			unrefer(d.files.spill)
			unspare(d.files.spare)
		}
		s.markDropped(d.log.id)
	}
	dead := f.dead
	s.wmu.Unlock()
	for _, sf := range dead {
		doomed = append(doomed, s.spillKey(sf.seq))
	}
	s.removeFiles(doomed)
	s.wmu.Lock()
	voids := s.idleVoids()
	s.wmu.Unlock()
	for _, name := range voids { // after the spill files that they refer to
		s.countRemoval(s.opts.FS.Remove(filepath.Join(s.spillDir(), name)))
	}
	s.removeDropped(f.drops)
}

// trimFiles takes the segments and spill extents below start out of the
// layout and appends the segments to doomed. Writer lock held.
func (l *Log) trimFiles(start int64, doomed []fileKey) []fileKey {
	v := l.view.Load()
	if v.dropped || v.files == nil || !v.files.loaded {
		return doomed
	}
	segs, chain := v.files.segs, v.files.spill
	i, j := 0, 0
	for i < len(segs) && segs[i].end <= start {
		i++
	}
	for j < len(chain) && chain[j].end <= start {
		j++
	}
	if i == 0 && j == 0 {
		return doomed
	}
	next := &layout{loaded: true, segs: slices.Clone(segs[i:]), spill: slices.Clone(chain[j:])}
	if !l.publishFiles(next, v.fileEnd) {
		return doomed
	}
	unrefer(chain[:j])
	markTrimmed(chain[:j])
	for k := range segs[:i] {
		doomed = append(doomed, l.segmentKey(&segs[k]))
	}
	return doomed
}
