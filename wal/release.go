package wal

import (
	"sync"
)

// releaser releases log files. Whenever entries become removable, its goroutine checks which of the
// oldest files are no longer needed.
//
// Files are released strictly oldest first. A truncation or forget record is therefore never
// released before the records that it cancels, and recovery needs no list of files.
type releaser struct {
	s *LogStore

	mu      sync.Mutex
	cond    *sync.Cond
	dirty   bool
	waiters []chan struct{} // of CompactEntriesTo
	closed  bool
	done    chan struct{}
}

func newReleaser(s *LogStore) *releaser {
	r := &releaser{s: s, done: make(chan struct{})}
	r.cond = sync.NewCond(&r.mu)
	return r
}

// signal requests a pass without waiting for it.
func (r *releaser) signal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dirty = true
	r.cond.Signal()
}

// request requests a pass and returns a channel that is closed when the pass is done.
func (r *releaser) request() <-chan struct{} {
	ch := make(chan struct{})
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		close(ch)
		return ch
	}
	r.dirty = true
	r.waiters = append(r.waiters, ch)
	r.cond.Signal()
	return ch
}

func (r *releaser) close() {
	r.mu.Lock()
	r.closed = true
	r.cond.Signal()
	r.mu.Unlock()
	select {
	case <-r.done:
	case <-r.s.fail.reported: // it may be waiting for a hung writer
	}
}

func (r *releaser) run() {
	defer close(r.done)
	for {
		r.mu.Lock()
		for !r.dirty && !r.closed {
			r.cond.Wait()
		}
		waiters, closed := r.waiters, r.closed
		r.dirty, r.waiters = false, nil
		r.mu.Unlock()
		if !closed {
			r.pass()
		}
		for _, ch := range waiters {
			close(ch)
		}
		if closed {
			return
		}
	}
}

// pass releases the files that are no longer needed, then calls pressure for the rest.
func (r *releaser) pass() {
	s := r.s
	needed := s.oldestNeeded()
	oldest, n := s.files.oldestAfterRelease(needed)
	if n > 0 {
		// The release record must be durable before the released files are touched. The base
		// records in its file or an earlier one are then durable too.
		req := newRequest()
		req.addControl(kindRelease, control{oldest: oldest})
		if s.writer.submit(req) != nil {
			return
		}
		files := s.files.takeBefore(oldest)
		s.opts.Logger.Debug().Int("files", len(files)).Uint64("oldest", oldest).Msg("write-ahead log files released")
		s.metrics.released.Add(float64(len(files)))
		s.spares.recycle(files)
	}
	r.pressure()
}

// pressure calls OnPressure for the replicas with entries in the oldest file if too much is
// retained.
func (r *releaser) pressure() {
	s := r.s
	_, bytes, oldest := s.files.usage()
	if s.opts.OnPressure == nil || bytes <= s.opts.PressureBytes {
		return
	}
	for _, rep := range s.sortedReplicas() {
		rep.mu.RLock()
		owner := !rep.log.empty() && rep.log.pos[0].file == uint32(oldest)
		rep.mu.RUnlock()
		if owner {
			s.opts.OnPressure(rep.shardID, rep.replicaID)
		}
	}
}

// oldestNeeded returns the sequence of the oldest file with an entry that is still needed, or that
// of the newest file.
func (s *LogStore) oldestNeeded() uint64 {
	s.files.mu.Lock()
	needed := s.files.live[len(s.files.live)-1].seq
	s.files.mu.Unlock()
	// Entries saved from here on lie in that file or a later one.
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, rep := range s.replicas {
		rep.mu.RLock()
		if !rep.log.empty() {
			needed = min(needed, uint64(rep.log.pos[0].file))
		}
		rep.mu.RUnlock()
	}
	return needed
}

// RemoveEntriesTo marks the entries up to index as removed for Raft. Their
// bytes stay until a checkpoint covers them too. It neither writes nor waits.
// Implements raftio.ILogDB; the caller is a step worker.
func (s *LogStore) RemoveEntriesTo(shardID, replicaID, index uint64) error {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return nil
	}
	rep.mu.Lock()
	defer rep.mu.Unlock()
	if index = min(index, rep.log.last()); index > rep.removed {
		rep.removed, rep.markDirty = index, true
		rep.release()
	}
	return nil
}

// RemovedTo returns the index up to which a replica's entries were marked as
// removed, 0 if none were.
func (s *LogStore) RemovedTo(shardID, replicaID uint64) uint64 {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	return rep.removed
}

// CompactEntriesTo starts releasing files and returns a channel that is closed when that is done.
// Implements raftio.ILogDB.
func (s *LogStore) CompactEntriesTo(_, _, _ uint64) (<-chan struct{}, error) {
	return s.releaser.request(), nil
}

// SetCheckpoint records that the replica's state machine has a durable checkpoint at index and no
// longer needs the entries up to it (R11). Entries are released up to the smaller of this index and
// Raft's compaction mark. After each Open, nothing of a replica is released until SetCheckpoint is
// called for it. math.MaxUint64 means that the replica has no checkpoints and only Raft's mark
// applies. It does not block.
func (s *LogStore) SetCheckpoint(shardID, replicaID, index uint64) {
	rep := s.ensure(shardID, replicaID)
	rep.mu.Lock()
	rep.checkpoint, rep.hasCheckpoint = max(index, rep.checkpoint), true
	rep.release()
	rep.mu.Unlock()
	s.releaser.signal()
}
