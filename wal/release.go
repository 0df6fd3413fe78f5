package wal

import (
	"sync"
)

// releaser gives files back: one goroutine that looks, whenever something was
// marked as removable, which of the oldest files nobody needs.
//
// Files go strictly from the oldest on. Hence whatever the remaining files
// say (truncations, forgotten replicas) can never refer to an event that is
// gone, and recovery needs no list of files.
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

// signal asks for a look; it does not wait.
func (r *releaser) signal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dirty = true
	r.cond.Signal()
}

// request asks for a look; the channel is closed after it.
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
	case <-r.s.fail.reported: // it may wait for a writer that hangs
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

// pass releases what can go, then asks the owners of what cannot.
func (r *releaser) pass() {
	s := r.s
	needed := s.oldestNeeded()
	oldest, n := s.files.oldestAfterRelease(needed)
	if n > 0 {
		// The record is durable, and with it the base records in its file or
		// an earlier one, before anything happens to the released files.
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

// pressure names the replicas with entries in the oldest file if too much is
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

// oldestNeeded returns the sequence of the oldest file that holds an entry
// somebody needs, or the newest file's.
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

// CompactEntriesTo starts to give back files and returns a channel that is
// closed when that is done. Implements raftio.ILogDB.
func (s *LogStore) CompactEntriesTo(_, _, _ uint64) (<-chan struct{}, error) {
	return s.releaser.request(), nil
}

// SetCheckpoint tells that the replica's state machine needs no entry up to
// index any more: its checkpoint is durable (R11). Physical release goes up to
// the smaller of this and Raft's mark. Until it is called for a replica (again
// after each Open) nothing of that replica is released; math.MaxUint64 says
// that it has no checkpoints and Raft's mark alone counts. It does not wait.
func (s *LogStore) SetCheckpoint(shardID, replicaID, index uint64) {
	rep := s.ensure(shardID, replicaID)
	rep.mu.Lock()
	rep.checkpoint, rep.hasCheckpoint = max(index, rep.checkpoint), true
	rep.release()
	rep.mu.Unlock()
	s.releaser.signal()
}
