package partlog

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Flush makes durable what the partitions held when it began. The steps are BeginFlush, Run, a
// durable checkpoint and Commit, in that order, and only one flush is in progress at a time. If a
// flush does not reach Commit, the next one also covers its partitions.
type Flush struct {
	store    *Store
	captures []capture
	drops    []drop
	prev     *Flush // not committed
	ran      atomic.Bool

	// dead are the spill files that nothing refers to after this flush.
	// Guarded by the writer lock.
	dead []*spillFile
}

// capture is a partition's offset range when the flush began.
type capture struct {
	log        *Log
	start, end int64
}

// BeginFlush captures the ends and log start offsets of all partitions that changed since the last
// flush began. The corresponding checkpoint must record exactly the state at this moment. The cost
// is linear in the number of changed partitions. The previous flush must not be running. Apply
// goroutine only.
func (s *Store) BeginFlush() *Flush {
	f := &Flush{store: s, prev: s.current.Load()}
	if f.prev != nil {
		for i := range f.prev.captures {
			f.prev.captures[i].log.markDirty()
		}
		f.drops = slices.Clone(f.prev.drops)
	}
	f.drops = append(f.drops, s.drops...)
	f.captures = make([]capture, 0, len(s.dirty))
	for _, l := range s.dirty {
		l.dirty = false
		if v := l.view.Load(); !v.dropped {
			f.captures = append(f.captures, capture{log: l, start: v.logStart, end: v.end})
			l.captured.Store(v.end)
		}
	}
	clear(s.dirty)
	s.dirty, s.drops = s.dirty[:0], nil
	s.stopFilling() // so that the flush can free the whole chunk
	s.current.Store(f)
	return f
}

// Partitions returns the number of partitions that the flush covers.
func (f *Flush) Partitions() int { return len(f.captures) }

// Run writes the captured batches and makes them durable. Large runs go to segments and remainders
// to one spill file; it then syncs all files and directories and finally writes the spill file's
// footer. It writes in pieces of about 1 MiB and calls Options.Pace between them (R15). It blocks
// on the disk; call it from the background goroutine.
//
// [ErrSync] is final: every later Run returns it, and the process must exit (R12). After any other
// error, such as a full disk, all data is still in memory or in files, and the next flush tries
// again. Corruption in a partition is not an error here; see Options.OnDamage.
func (f *Flush) Run(ctx context.Context) error {
	s := f.store
	if err := s.failure(); err != nil {
		return err
	}
	if s.current.Load() != f || f.ran.Load() {
		return ErrFlushState
	}
	if s.closed.Load() {
		return ErrClosed
	}
	f.inherit()
	if err := s.keep(ctx, f.captures); err != nil {
		return err
	}
	for round := f.captures; len(round) > 0; {
		var next []capture
		for left := round; len(left) > 0; {
			n, bytes, err := s.writeGroup(left, &next)
			if err != nil {
				return err
			}
			s.releaseWritten(left[:n])
			left = left[n:]
			if err := s.rest(ctx, bytes); err != nil {
				return err
			}
		}
		round = next
	}
	s.wmu.Lock()
	victims := s.spillVictims()
	s.wmu.Unlock()
	if err := s.emptySpills(ctx, victims); err != nil {
		return err
	}
	if err := f.makeDurable(); err != nil {
		return err
	}
	f.ran.Store(true)
	return nil
}

// groupPartitions bounds how many partitions are written under one hold of
// the writer lock.
const groupPartitions = 256

// writeGroup writes one piece for each of the leading captures, until about pieceBytes are written
// in total. It returns the number of captures handled and appends those with more to write to
// again.
func (s *Store) writeGroup(captures []capture, again *[]capture) (done int, bytes int64, err error) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	for done < len(captures) && done < groupPartitions && bytes < pieceBytes && !s.syncDue() {
		c := &captures[done]
		n, more, err := s.writeSome(c.log, c.end, c.start, false)
		if err != nil && !errors.Is(err, ErrDropped) {
			return done, bytes, errors.Join(err, s.flushSpill())
		}
		bytes += n
		if more {
			*again = append(*again, *c)
		}
		done++
	}
	return done, bytes, s.flushSpill()
}

// releaseWritten frees the tail memory of batches that are now in files. The write-ahead log still
// has them, so a crash before the checkpoint loses nothing.
func (s *Store) releaseWritten(captures []capture) {
	for i := range captures {
		captures[i].log.release(captures[i].end)
	}
}

// rest syncs if enough has been written, and then calls Options.Pace.
func (s *Store) rest(ctx context.Context, bytes int64) error {
	s.wmu.Lock()
	due := s.syncDue()
	s.wmu.Unlock()
	if due {
		if err := s.syncWritten(); err != nil {
			return err
		}
	}
	if s.opts.Pace != nil && bytes > 0 {
		if err := s.opts.Pace(ctx, int(bytes)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// syncDue reports whether to sync before writing more, because many bytes are unsynced or many
// files are held open. Writer lock held.
func (s *Store) syncDue() bool {
	return s.unsyncedBytes >= s.opts.SyncBytes || len(s.syncFiles) >= max(1, s.opts.Files.maxFiles/2)
}

// emptySpills moves the extents that are still needed out of spill files.
func (s *Store) emptySpills(ctx context.Context, victims []*spillFile) error {
	for _, victim := range victims {
		for ids := victim.ids; len(ids) > 0; {
			n, bytes, err := s.moveGroup(ids, victim)
			if err != nil {
				return err
			}
			ids = ids[n:]
			if err := s.rest(ctx, bytes); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) moveGroup(ids []uint64, victim *spillFile) (done int, bytes int64, err error) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	for done < len(ids) && done < groupPartitions && bytes < pieceBytes && !s.syncDue() {
		if l := s.Log(ids[done]); l != nil {
			n, err := s.moveChain(l, victim)
			if err != nil && !errors.Is(err, ErrDropped) {
				return done, bytes, errors.Join(err, s.flushSpill())
			}
			bytes += n
		}
		done++
	}
	return done, bytes, s.flushSpill()
}

// syncWritten syncs the segments written so far. An error is final.
func (s *Store) syncWritten() error {
	s.wmu.Lock()
	files := s.syncFiles
	s.syncFiles = make(map[fileKey]*cachedFile)
	s.unsyncedBytes = 0
	w := s.spill
	if w != nil {
		s.opts.Files.pin(w.e)
	}
	s.wmu.Unlock()
	if w != nil {
		files[w.e.key] = w.e
	}
	sorted := slices.SortedFunc(maps.Values(files), func(a, b *cachedFile) int { return strings.Compare(a.path, b.path) })
	err := together(sorted, func(e *cachedFile) error {
		if err := s.failure(); err != nil {
			return err
		}
		s.opts.Metrics.syncs.Inc()
		return s.syncFile(e.f, e.path)
	})
	for _, e := range sorted {
		s.opts.Files.release(e)
	}
	return err
}

const (
	// syncTogether is the number of files synced concurrently. The file system and the disk serve
	// them with one journal commit and one flush, whereas sequential syncs cost one each.
	syncTogether = 16
	// syncInTurn is the minimum number of files per goroutine.
	syncInTurn = 8
)

// together syncs files on up to syncTogether goroutines and returns the first error.
func together[T any](files []T, sync1 func(T) error) error {
	parts := slices.Collect(slices.Chunk(files, max(syncInTurn, (len(files)+syncTogether-1)/syncTogether)))
	errs := make([]error, len(parts))
	var wg sync.WaitGroup
	for i, part := range parts {
		wg.Go(func() {
			for _, f := range part {
				if errs[i] = sync1(f); errs[i] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// inherit takes over the dead spill files that earlier flushes did not remove.
func (f *Flush) inherit() {
	f.store.wmu.Lock()
	defer f.store.wmu.Unlock()
	for p := f.prev; p != nil; p = p.prev {
		f.dead = append(f.dead, p.dead...)
		p.dead = nil
	}
	f.prev = nil
}

// unsynced is the part of the writer state that a flush must make durable.
type unsynced struct {
	paths, dirs map[string]struct{}
	spills      []*spillWriter
}

// makeDurable syncs everything written so far, in the order that the spill format requires:
// segments and indexes, their directories, then the spill file.
func (f *Flush) makeDurable() error {
	s := f.store
	s.wmu.Lock()
	if err := cmp.Or(s.clearRefused(), s.writeVoids()); err != nil {
		s.wmu.Unlock()
		return err
	}
	u := unsynced{paths: s.syncPaths, dirs: s.syncDirs, spills: s.unsealed}
	if s.spill != nil {
		u.spills = append(u.spills, s.spill)
	}
	s.syncPaths, s.syncDirs = make(map[string]struct{}), make(map[string]struct{})
	s.spill, s.unsealed = nil, nil
	s.spills = slices.DeleteFunc(s.spills, func(sf *spillFile) bool {
		if sf.dead() {
			f.dead, s.leaving = append(f.dead, sf), append(s.leaving, sf)
		}
		return sf.dead()
	})
	s.wmu.Unlock()
	err := s.syncWritten()
	if err == nil {
		err = s.syncNamed(u.paths, u.dirs)
	}
	for err == nil && len(u.spills) > 0 {
		if err = s.sealSpill(u.spills[0]); err == nil {
			u.spills = u.spills[1:]
		}
	}
	if err != nil {
		s.putBack(u)
	}
	return err
}

// putBack returns unsynced work to the writer state, so that the next flush retries it and Close
// releases the files.
func (s *Store) putBack(u unsynced) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	maps.Copy(s.syncPaths, u.paths)
	maps.Copy(s.syncDirs, u.dirs)
	s.unsealed = append(s.unsealed, u.spills...)
}

// syncNamed syncs directories, and files that are not held open. They may be missing if their
// partition was dropped. A failed sync is final.
func (s *Store) syncNamed(paths, dirs map[string]struct{}) error {
	err := together(slices.Sorted(maps.Keys(paths)), func(path string) error {
		f, err := s.opts.FS.OpenReadWrite(path)
		if err != nil {
			return unlessGone(err)
		}
		defer f.Close()
		return s.syncFile(f, path)
	})
	if err != nil {
		return err
	}
	return together(slices.Sorted(maps.Keys(dirs)), func(dir string) error {
		if err := unlessGone(s.opts.FS.SyncDir(dir)); err != nil {
			return s.fail(syncError(dir, err))
		}
		return nil
	})
}
