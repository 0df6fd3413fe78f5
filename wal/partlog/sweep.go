package partlog

import (
	"context"
	"slices"
)

// Sweep frees the spill files in which committed flushes have left deleted records. It
// copies their live extents elsewhere and removes them. A flush learns only at Commit what
// is deleted, and an idle shard has no further flush.
//
// Sweep does no I/O unless there is such a file. The last checkpoint stays valid, so no new
// one is needed. It must not overlap BeginFlush, a flush or Replace, nor between Replace
// and its checkpoint. Errors are those of [Flush.Run]; the next call tries again.
func (s *Store) Sweep(ctx context.Context) error {
	prev := s.current.Load()
	if prev != nil && len(prev.captures)+len(prev.drops) > 0 {
		return nil // the last durable checkpoint may need what that flush has released
	}
	s.wmu.Lock()
	obsolete := slices.DeleteFunc(slices.Clone(s.spills), func(f *spillFile) bool { return !f.obsolete })
	anyDead := slices.ContainsFunc(obsolete, (*spillFile).dead)
	victims := slices.DeleteFunc(obsolete, (*spillFile).dead)
	s.wmu.Unlock()
	if anyDead || prev != nil { // first, because this needs no disk space
		if err := s.sweep(ctx, nil); err != nil {
			return err
		}
	}
	if len(victims) == 0 {
		return nil
	}
	if err := s.sweep(ctx, victims); err != nil {
		return err
	}
	s.wmu.Lock()
	defer s.wmu.Unlock()
	for _, f := range victims {
		f.obsolete = false // a file that could not be emptied waits for the repair of its partitions
	}
	return nil
}

// sweep runs and commits a flush that captures nothing and empties victims.
func (s *Store) sweep(ctx context.Context, victims []*spillFile) error {
	if err := s.failure(); err != nil {
		return err
	}
	if s.closed.Load() {
		return ErrClosed
	}
	f := &Flush{store: s, prev: s.current.Load()}
	s.current.Store(f)
	f.inherit()
	if err := s.emptySpills(ctx, victims); err != nil {
		return err
	}
	if err := f.makeDurable(); err != nil {
		return err
	}
	f.ran.Store(true)
	f.Commit()
	return nil
}

// markDropped marks for Sweep every spill file with records of a dropped partition, however
// few. Writer lock held.
func (s *Store) markDropped(partition uint64) {
	for _, f := range s.spills {
		if _, ok := slices.BinarySearch(f.ids, partition); ok {
			f.obsolete = true
		}
	}
}

// markTrimmed marks for Sweep the spill files that are sparse without these extents. Writer
// lock held.
func markTrimmed(extents []spillExtent) {
	for i := range extents {
		if f := extents[i].file; f.sparse() {
			f.obsolete = true
		}
	}
}
