package core

import (
	"maps"
	"slices"
	"sync"
	"time"

	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
)

// Shards holds the node's shard replicas and records which of them are ready.
type Shards struct {
	mu       sync.Mutex // guards the rest
	ready    map[uint64]bool
	lost     map[uint64]time.Duration // when a shard stopped being ready, by System.Elapsed
	replicas map[uint64]checkpointer.Shard
	queues   map[uint64]mover.Hosted // Data is not set
}

// SetQueue records a shard's commit queue. It is called on the replica manager's turn.
func (s *Shards) SetQueue(id uint64, ref *runtime.Ref, role *commit.RoleCell) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		s.queues = make(map[uint64]mover.Hosted)
	}
	s.queues[id] = mover.Hosted{Queue: ref, Role: role}
}

// Hosted returns the local replica of a data or coordination shard with its commit queue,
// false if there is none.
func (s *Shards) Hosted(id uint64) (mover.Hosted, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data, ok := s.replicas[id].(*replica.Data)
	h, has := s.queues[id]
	h.Data = data
	return h, ok && has
}

// Add adds a replica that was started.
func (s *Shards) Add(id uint64, r checkpointer.Shard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replicas == nil {
		s.replicas = make(map[uint64]checkpointer.Shard)
	}
	s.replicas[id] = r
}

// IDs returns the shards with a started replica here, sorted.
func (s *Shards) IDs() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.replicas))
}

// Get returns a started replica.
func (s *Shards) Get(id uint64) (checkpointer.Shard, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.replicas[id]
	return r, ok
}

// Remove forgets a replica that was removed from its shard.
func (s *Shards) Remove(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.replicas, id)
	delete(s.ready, id)
	delete(s.queues, id)
	delete(s.lost, id)
}

// IdleLimit returns the time before which a local shard's idle producers may expire; see
// [retention.Options]. memory is the producer state budget in bytes, shared by all local shards.
func (s *Shards) IdleLimit(id uint64, beforeMs, latestMs, memory int64) (int64, bool) {
	h, ok := s.Hosted(id)
	if !ok {
		return 0, false
	}
	keep := int(memory) / max(len(s.AllData()), 1) / shardfsm.ProducerBytes
	return h.Data.IdleLimit(beforeMs, latestMs, keep)
}

// AllData returns the local replicas of data and coordination shards.
func (s *Shards) AllData() []*replica.Data {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*replica.Data, 0, len(s.replicas))
	for _, id := range slices.Sorted(maps.Keys(s.replicas)) {
		if data, ok := s.replicas[id].(*replica.Data); ok {
			out = append(out, data)
		}
	}
	return out
}

// Replica returns a local replica of a data or coordination shard, nil if there
// is none.
func (s *Shards) Replica(id uint64) *replica.Data {
	s.mu.Lock()
	defer s.mu.Unlock()
	data, _ := s.replicas[id].(*replica.Data)
	return data
}

// Expect registers a shard that must become ready.
func (s *Shards) Expect(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready == nil {
		s.ready = make(map[uint64]bool)
	}
	if _, ok := s.ready[id]; !ok {
		s.ready[id] = false
	}
}

// Set records whether an expected shard is ready.
func (s *Shards) Set(id uint64, ready bool, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, ok := s.ready[id]
	if !ok {
		return
	}
	s.ready[id] = ready
	if before && !ready {
		if s.lost == nil {
			s.lost = make(map[uint64]time.Duration)
		}
		s.lost[id] = now
	}
}

// LostSince returns when a shard last stopped being ready, by System.Elapsed; false if it never
// did.
func (s *Shards) LostSince(id uint64) (time.Duration, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.lost[id]
	return at, ok
}

// NotReady returns the expected shards that are not ready, sorted.
func (s *Shards) NotReady() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []uint64
	for id, ready := range s.ready {
		if !ready {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// IsReady reports whether an expected shard is ready.
func (s *Shards) IsReady(id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ready[id]
}
