package raft

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// shard is the host's own state for one started replica.
type shard struct {
	replicaID uint64
	nonVoting bool // was added as one
	// damaged is set once the replica was shown to have lost part of its log.
	damaged atomic.Bool
	// found is the last index that the log held when the replica started.
	found     uint64
	committed commitIndex
	machine   atomic.Pointer[onDisk]
	ballot    atomic.Pointer[ballot] // while the host campaigns for the replica

	mu       sync.Mutex // guards the rest; held for a few assignments
	leader   LeaderInfo
	changed  chan struct{} // closed and replaced at each change of leader
	origin   map[uint64]string
	term     uint64 // of progress
	match    map[uint64]*follower
	scarce   bool               // see setDiskFull
	promises map[uint64]Promise // by replica
	filled   map[uint64]uint64  // see noteFilled
	cut      uint64             // see noteCut
}

// applied returns the index up to which the local replica has applied, 0 if it
// has not opened its state yet.
func (s *shard) applied() uint64 {
	if machine := s.machine.Load(); machine != nil {
		return machine.applied.Load()
	}
	return 0
}

// matchBelow estimates the match index of the follower whose next entry is next: the highest match
// index below it, or next-1 if there is none.
func (s *shard) matchBelow(next uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	nearest := uint64(0)
	for _, f := range s.match {
		if f.match < next {
			nearest = max(nearest, f.match)
		}
	}
	if nearest == 0 {
		return next - 1
	}
	return nearest
}

// follower is the leader's record of another replica.
type follower struct {
	match   uint64
	contact time.Time
	full    bool // see flow.go

	roomless bool // its disk is full
}

// commitIndex is the highest commit index seen in messages of the shard's leader, local or remote.
type commitIndex struct {
	index atomic.Uint64
	at    atomic.Int64 // when it last advanced, in nanoseconds since processBegan
}

// processBegan is the base for monotonic timestamps.
var processBegan = time.Now()

func (c *commitIndex) note(index uint64) {
	for old := c.index.Load(); index > old; old = c.index.Load() {
		if c.index.CompareAndSwap(old, index) { // each of the leader's connections notes it
			c.at.Store(int64(time.Since(processBegan)))
			return
		}
	}
}

func (c *commitIndex) load() uint64 { return c.index.Load() }

func (c *commitIndex) moved() time.Time { return processBegan.Add(time.Duration(c.at.Load())) }

func newShard(replicaID uint64) *shard {
	return &shard{
		replicaID: replicaID,
		changed:   make(chan struct{}),
		origin:    make(map[uint64]string),
		match:     make(map[uint64]*follower),
		promises:  make(map[uint64]Promise),
	}
}

// observe records a leader change and wakes its waiters.
func (s *shard) observe(l LeaderInfo) {
	s.mu.Lock()
	s.leader = l
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
}

// view returns the last reported leader and a channel that is closed at the next change.
func (s *shard) view() (LeaderInfo, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leader, s.changed
}

// leads reports whether the local replica was last reported to lead.
func (s *shard) leads() bool {
	leader, _ := s.view()
	return leader.IsLocal()
}

// from reports whether a node may send messages for a replica. The first node seen for a replica is
// its only valid origin, because IDs are never reused (R20).
func (s *shard) from(replicaID uint64, node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.origin[replicaID]
	if !ok {
		s.origin[replicaID] = node
		return true
	}
	return known == node
}

// learn records the node of a replica.
func (s *shard) learn(replicaID uint64, node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin[replicaID] = node
}

// home returns the node of a replica, if known.
func (s *shard) home(replicaID uint64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.origin[replicaID]
}

// acked records a follower's response; match is 0 if the response has no log position. Responses of
// an older term do not count as progress.
func (s *shard) acked(term, replicaID, match uint64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if match > 0 { // a heartbeat response acknowledges nothing durable, not even a term: see keepalive.go
		s.promised(replicaID, Promise{Term: term, Match: match})
	}
	if term < s.term {
		return
	}
	if term > s.term {
		s.term = term
		clear(s.match)
	}
	f := s.match[replicaID]
	if f == nil {
		f = &follower{}
		s.match[replicaID] = f
	}
	f.match = max(f.match, match)
	f.contact = now
}

// Progress is a follower's replication progress on this leader.
type Progress struct {
	ReplicaID uint64
	// Match is the index up to which the replica has acknowledged the leader's log as durable; 0
	// until it has done so in this term.
	Match uint64
	// Active is set if the replica has responded within an election timeout.
	Active bool
	// Contact is when it last answered.
	Contact time.Time
}

// LevelWithin is how many entries a replica may lag and still count as caught up. It allows for the
// entries in flight under load.
const LevelWithin = 256

// Level reports whether the replica is active and caught up with a leader whose last index is last.
// Such replicas are the in-sync replicas.
func (p Progress) Level(last uint64) bool {
	return p.Active && p.Match > 0 && p.Match+LevelWithin >= last
}

// Progress returns the progress of a shard's followers, including non-voters, in the local leader's
// current term, sorted by replica ID. It omits the leader and followers that have not responded
// yet, and is empty if the local replica is not the leader.
func (h *Host) Progress(shardID uint64) []Progress {
	s := h.shard(shardID)
	if s == nil {
		return nil
	}
	now, limit := time.Now(), time.Duration(h.opts.ElectionTicks)*h.opts.Tick
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leader.IsLocal() || s.leader.Term != s.term {
		return nil
	}
	out := make([]Progress, 0, len(s.match))
	for id, f := range s.match {
		out = append(out, Progress{ReplicaID: id, Match: f.match, Active: now.Sub(f.contact) < limit, Contact: f.contact})
	}
	slices.SortFunc(out, func(a, b Progress) int { return cmp.Compare(a.ReplicaID, b.ReplicaID) })
	return out
}
