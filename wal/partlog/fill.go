package partlog

import (
	"errors"
	"fmt"
	"slices"
)

// Pin retains the files that current views refer to until release is called, even if retention or a
// rewrite makes them obsolete. Files of dropped partitions are still removed. While pins overlap,
// nothing else is removed. Goroutine-safe.
func (s *Store) Pin() (release func()) {
	s.mu.Lock()
	s.pins++
	s.mu.Unlock()
	return func() {
		s.mu.Lock()
		s.pins--
		var doomed []fileKey
		if s.pins == 0 {
			doomed, s.pinned = s.pinned, nil
		}
		s.mu.Unlock()
		if s.closed.Load() {
			return // the next open removes them
		}
		s.removeNow(doomed)
	}
}

// unpin forgets the pinned files of a partition whose directory is removed.
func (s *Store) unpin(partition uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pinned = slices.DeleteFunc(s.pinned, func(key fileKey) bool { return key.partition == partition })
}

// Load loads the partition's directory if necessary and returns any known corruption.
func (l *Log) Load() error {
	if _, err := l.loadedFiles(l.view.Load()); err != nil {
		return err
	}
	if damage := l.Damage(); damage != nil {
		return damage
	}
	return nil
}

// Dropped reports whether an id was dropped and its files are waiting for a checkpoint. Until then
// the id can be neither created nor replaced. Goroutine-safe.
func (s *Store) Dropped(id uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, waits := s.dropped[id]
	return waits
}

// Replace resets a partition to an empty log that starts at start, creating it if it is unknown.
// Unlike all other operations it removes files immediately (R10 does not apply). It is meant for
// restoring a snapshot that is complete on the local disk and is read again after a crash. Open
// then finds the partition corrupt, truncated or partly filled, and [Log.Load] reports which.
//
// The *Log stays valid for its holders. Earlier views keep serving from the tail and from open
// files, and otherwise return ErrOffsetOutOfRange. No flush may be running. Apply goroutine only.
func (s *Store) Replace(id uint64, start int64) (*Log, error) {
	l := s.Log(id)
	if l == nil {
		return s.Create(id, start)
	}
	if start < 0 {
		return nil, fmt.Errorf("replace partition %d at offset %d: %w", id, start, ErrOffsetOutOfRange)
	}
	s.wmu.Lock()
	defer s.wmu.Unlock()
	if err := s.failure(); err != nil {
		return nil, err
	}
	for key, e := range s.syncFiles {
		if key.partition == id {
			delete(s.syncFiles, key)
			s.opts.Files.release(e)
		}
	}
	l.empty(start)
	s.voidSpilled(id)
	s.unpin(id)
	dir := s.partitionDir(id)
	if err := s.removeDirs([]uint64{id}); err != nil {
		return nil, err
	}
	// After the files, as in removeNow.
	s.opts.Files.removeMatching(func(key fileKey) bool { return key.store == s.id && key.partition == id })
	delete(s.syncDirs, dir)
	if err := s.opts.FS.SyncDir(s.opts.Dir); err != nil {
		return nil, s.fail(syncError(s.opts.Dir, err))
	}
	return l, nil
}

// empty publishes an empty view that starts at start. Writer lock held.
func (l *Log) empty(start int64) {
	l.openEnd, l.chain, l.unread = start, chainStart{base: -1}, false
	l.ckptStart.Store(start)
	l.ckptEnd.Store(start)
	l.captured.Store(start)
	l.damage.Store(nil)
	l.rebuilding.Store(false)
	l.emptied.Add(1)
	for {
		v := l.view.Load()
		next := &View{log: l, files: &layout{loaded: true}, logStart: start, end: start, stable: start, fileEnd: start, revision: v.revision + 1}
		if l.view.CompareAndSwap(v, next) {
			l.store.forget(v.tail)
			if v.files != nil {
				unrefer(v.files.spill)
				unspare(v.files.spare)
			}
			break
		}
	}
	l.markDirty()
}

// ErrIncomplete is returned by Log.Settle for a log that does not end at the expected offset.
var ErrIncomplete = errors.New("partlog: log end does not match the partition state")

// Settle publishes the log start, last stable offset, epochs and aborted transactions from d for a
// log that has been filled up to d.End. Apply goroutine only.
func (l *Log) Settle(d Durable) error {
	if v := l.view.Load(); v.dropped || v.end != d.End || d.LogStart > v.end {
		return fmt.Errorf("partition %d ends at offset %d, expected %d: %w", l.id, v.end, d.End, ErrIncomplete)
	}
	l.update(func(v *View) bool {
		v.logStart = max(v.logStart, d.LogStart)
		v.stable = max(min(d.StableEnd, v.end), v.logStart)
		v.epochs = trimEpochs(slices.Clone(d.Epochs), v.logStart)
		v.aborted = abortedOf(&d, v.logStart)
		return true
	})
	l.markDirty()
	return nil
}
