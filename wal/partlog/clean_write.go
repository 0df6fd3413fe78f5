package partlog

import (
	"errors"
	"path/filepath"
	"slices"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// cleaningSuffix marks a file that compaction has not finished. Open deletes it, like any unknown
// file.
const cleaningSuffix = ".cleaning"

// forEverMs, a century, is the longest that a tombstone is kept. The delete horizon must not
// overflow, and clients derive record timestamps from it, some in nanoseconds.
const forEverMs = 100 * 365 * 24 * 3600 * 1000

// clean replaces a group of segments with one compacted segment. It returns [ErrChanged] if
// retention has removed some of them meanwhile.
func (p *cleanPass) clean(group []segment) error {
	p.l.generation++
	p.purged = false
	w, err := newCleanWriter(p, group[0].base, cleaningSuffix)
	if err != nil {
		return err
	}
	changed, err := p.rewrite(group, w)
	if err == nil && changed {
		if err = p.replace(group, w); err == nil {
			return nil
		}
	}
	return errors.Join(err, w.remove())
}

// rewrite writes the retained records of a group and reports whether the result differs from the
// group.
func (p *cleanPass) rewrite(group []segment, w *cleanWriter) (changed bool, err error) {
	last := &group[len(group)-1]
	changed = p.copies || len(group) > 1 || min(last.end, p.end) != last.cleanEnd()
	for i := range group {
		err := p.each(&group[i], 0, func(b batch.Batch) error {
			if p.copies {
				return w.add(b)
			}
			kept, err := p.keep(b)
			if err != nil {
				return errors.Join(&CorruptionError{Path: p.s.path(p.l.segmentKey(&group[i])), Offset: b.BaseOffset(), Err: errBadRecords}, err)
			}
			changed = changed || len(kept) != len(b) || &kept[0] != &b[0]
			if len(kept) == 0 || kept.NumRecords() < b.NumRecords() {
				p.l.noteGap(b.NextOffset())
			}
			return w.add(kept)
		})
		if err != nil {
			return false, err
		}
	}
	if segs := p.v.files.segs; last.end == segs[len(segs)-1].end && w.x.end < last.end {
		err = w.add(AppendFillers(nil, p.v.epochs, last.end-1, last.end))
	}
	return changed, err
}

// keep returns the retained part of a batch: nothing, the batch itself, or a smaller batch that is
// valid until the next call. Batches must be passed in log order.
func (p *cleanPass) keep(b batch.Batch) (batch.Batch, error) {
	kept, err := p.reduce(b)
	switch {
	case b.IsControl():
		delete(p.committing, b.ProducerID())
	case b.IsTransactional() && len(kept) > 0:
		p.committing[b.ProducerID()] = struct{}{}
	}
	return kept, err
}

func (p *cleanPass) reduce(b batch.Batch) (batch.Batch, error) {
	horizon, marked := b.DeleteHorizon()
	over := marked && horizon <= p.opts.NowMs && !p.opts.KeepTombstones
	mark := int64(batch.NoHorizon)
	if !marked {
		mark = p.opts.NowMs + min(p.opts.DeleteRetentionMs, forEverMs)
		horizon = mark
	}
	switch {
	case b.BaseOffset() >= p.end:
		return b, nil
	case b.IsControl():
		// Without its marker, a reader would take the transaction's records for undecided.
		if _, needed := p.committing[b.ProducerID()]; needed {
			return b, nil
		}
		if over {
			p.purged = true
			return nil, nil
		}
		p.horizons.add(horizon)
		return p.filter.Retain(b, mark, func(*batch.Record) bool { return true })
	case b.IsTransactional() && p.keys.isAborted(b):
		return nil, nil
	}
	tombstones := false
	kept, err := p.filter.Retain(b, batch.NoHorizon, func(r *batch.Record) bool {
		if r.Key == nil {
			return false // no later record can ever supersede it
		}
		if latest, ok := p.keys.latest[hashOf(r.Key)]; ok && latest > r.Offset {
			return false
		}
		if r.Value == nil {
			if over {
				p.purged = true
				return false
			}
			tombstones = true
		}
		return true
	})
	if tombstones {
		p.horizons.add(horizon)
	}
	if err != nil || !tombstones || marked {
		return kept, err
	}
	return p.filter.Retain(kept, mark, func(*batch.Record) bool { return true })
}

// cleanWriter writes the segment that replaces a group.
type cleanWriter struct {
	p    *cleanPass
	f    vfs.File
	path string
	x    segIndex // covers everything added
	buf  []byte   // added but not written yet
	end  int64    // of the segment, if it is finished later
	name string   // final name; empty until the file is finished
}

func newCleanWriter(p *cleanPass, base int64, suffix string) (*cleanWriter, error) {
	path := filepath.Join(p.s.partitionDir(p.l.id), segmentStem(base, compacted{})+suffix)
	f, err := p.s.opts.FS.Create(path)
	if err != nil {
		return nil, err
	}
	return &cleanWriter{p: p, f: f, path: path, x: *newSegIndex(base, p.s.opts.IndexIntervalBytes)}, nil
}

func (w *cleanWriter) add(b batch.Batch) error {
	if len(b) == 0 {
		return nil
	}
	w.x.add(b)
	w.buf = append(w.buf, b...)
	if len(w.buf) < pieceBytes {
		return nil
	}
	return w.flush()
}

func (w *cleanWriter) flush() error {
	n := len(w.buf)
	if n == 0 {
		return nil
	}
	if _, err := w.f.WriteAt(w.buf, w.x.size-int64(n)); err != nil {
		return err
	}
	w.buf = w.buf[:0]
	return w.p.rest(n)
}

// remove deletes a file that will not be installed.
func (w *cleanWriter) remove() error {
	w.f.Close()
	fsys := w.p.s.opts.FS
	err := unlessGone(fsys.Remove(w.path))
	if w.name != "" {
		offsetPath, timePath := indexPaths(w.name)
		err = errors.Join(err, unlessGone(fsys.Remove(offsetPath)), unlessGone(fsys.Remove(timePath)))
	}
	return err
}

// replace makes the new segment durable and installs it in place of the group.
func (p *cleanPass) replace(group []segment, w *cleanWriter) error {
	last := &group[len(group)-1]
	seg, err := w.finish(last.end, min(last.end, p.end))
	if err != nil {
		return err
	}
	doomed, err := p.s.install(p.l, []*cleanWriter{w}, []segment{seg}, p.purged, func(v *View) (*layout, []segment, bool) { return p.replaceSegments(v, group, seg) })
	if err != nil {
		return err
	}
	p.done.Segments += len(group)
	p.done.After += seg.size
	for i := range group {
		p.done.Before += group[i].size
	}
	p.s.removeFiles(doomed)
	return nil
}

// finish makes the file durable and returns the segment that it becomes once renamed: ending at
// end, compacted up to clean, with the log's current generation.
func (w *cleanWriter) finish(end, clean int64) (segment, error) {
	s, l := w.p.s, w.p.l
	if err := w.flush(); err != nil {
		return segment{}, err
	}
	w.x.addTime()
	seg := segment{
		base: w.x.base, end: end, size: w.x.size, maxTs: w.x.maxTs, firstTs: unknownTs, sealed: true,
		compacted: compacted{generation: l.generation, end: end, size: w.x.size, clean: clean},
	}
	if seg.size == 0 {
		seg.firstTs = noTimestamp
	}
	w.name = s.path(l.segmentKey(&seg))
	offsetPath, timePath := indexPaths(w.name)
	err := s.syncFile(w.f, w.path)
	if err == nil {
		err = s.writeWhole(offsetPath, encodeOffsetEntries(w.x.offsets))
	}
	if err == nil {
		err = s.writeWhole(timePath, encodeTimeEntries(w.x.times))
	}
	return seg, err
}

// install renames finished files to their final names, in offset order, and publishes the layout
// that plan builds from them. Both happen under one hold of the writer lock, so no writer sees
// names that disagree with the layout. It returns the replaced files, which may be removed once the
// new names are durable, or [ErrChanged] if plan fails. If revises is set, the log gets a new
// revision; see [Origin].
func (s *Store) install(l *Log, files []*cleanWriter, segs []segment, revises bool, plan func(v *View) (*layout, []segment, bool)) ([]fileKey, error) {
	doomed, err := s.rename(l, files, segs, revises, plan)
	if err != nil {
		return nil, err
	}
	for _, w := range files {
		w.f.Close()
	}
	for _, dir := range [...]string{s.partitionDir(l.id), s.opts.Dir} {
		if err := unlessGone(s.opts.FS.SyncDir(dir)); err != nil { // gone: dropped meanwhile
			return nil, s.fail(syncError(dir, err))
		}
	}
	return doomed, nil
}

func (s *Store) rename(l *Log, files []*cleanWriter, segs []segment, revises bool, plan func(v *View) (*layout, []segment, bool)) (doomed []fileKey, err error) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	v := l.view.Load()
	if v.dropped {
		return nil, ErrDropped
	}
	next, old, ok := plan(v)
	if !ok {
		return nil, ErrChanged
	}
	for i, w := range files {
		if err := s.opts.FS.Rename(w.path, s.path(l.segmentKey(&segs[i]))); err != nil {
			for j := range files[:i+1] {
				s.noteRefused(l, l.segmentKey(&segs[j]))
			}
			return nil, errors.Join(err, s.clearRefused())
		}
	}
	published := l.update(func(v *View) bool {
		if v.files = next; revises {
			v.revision++
		}
		return true
	})
	if !published {
		return nil, ErrDropped
	}
	refer(next.spill)
	unrefer(v.files.spill)
	for i := range old {
		key := l.segmentKey(&old[i])
		s.forgetSync(key)
		doomed = append(doomed, key)
	}
	return doomed, nil
}

// forgetSync removes a deleted segment from the files awaiting a sync. Writer lock held.
func (s *Store) forgetSync(key fileKey) {
	if e := s.syncFiles[key]; e != nil {
		delete(s.syncFiles, key)
		s.opts.Files.release(e)
	}
}

// replaceSegments returns a layout in which one segment replaces several adjacent ones. It returns
// false if any of them no longer exists.
func (p *cleanPass) replaceSegments(v *View, group []segment, by segment) (next *layout, doomed []segment, ok bool) {
	l := p.l
	if v.files == nil || p.emptied != l.emptied.Load() {
		return nil, nil, false
	}
	segs := v.files.segs
	same := func(a, b segment) bool { return l.segmentKey(&a) == l.segmentKey(&b) }
	i := slices.IndexFunc(segs, func(seg segment) bool { return same(seg, group[0]) })
	if i < 0 || len(segs)-i < len(group) || !slices.EqualFunc(segs[i:i+len(group)], group, same) {
		return nil, nil, false
	}
	next = &layout{loaded: true, segs: slices.Concat(segs[:i], []segment{by}, segs[i+len(group):]), spill: v.files.spill}
	if i > 0 {
		next.oldestMaxTs.Store(v.files.oldestMaxTs.Load())
	}
	return next, group, true
}

// writeWhole writes and syncs a file.
func (s *Store) writeWhole(path string, b []byte) error {
	f, err := s.opts.FS.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(b, 0); err != nil {
		return err
	}
	return s.syncFile(f, path)
}

// syncFile syncs a file. An error is final.
func (s *Store) syncFile(f vfs.File, path string) error {
	if err := f.Sync(); err != nil {
		return s.fail(syncError(path, err))
	}
	return nil
}
