package raft

import (
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Follower flow control.
//
// Raft keeps unapplied entries in memory. A follower appends faster than it applies while it
// installs a snapshot, or when its memory is full and must be flushed first. Dragonboat's own limit
// makes the leader reject all proposals for at least ten election timeouts, even if the other
// replicas form a quorum, so it is disabled. Instead, a full follower sets the otherwise unused
// Reject flag in its heartbeat responses, and the leader sends it no entries until a response
// arrives without the flag.
//
// Uncommitted entries do not count towards the limit, because committing them may need this
// follower. The leader's commit queue bounds the proposals in flight.
//
// A follower whose disk is full or nearly full sets the same flag and also diskFullIndex. The
// leader continues with the other replicas. If no quorum has disk space without that follower, it
// is sent entries anyway, because deleting data needs entries too. These are small, since the
// commit queue rejects client writes in that state (Host.LacksRoom). Shards that accept proposals
// from any node are exempt: they are small, and a proposer waits for its local replica to apply the
// result, which would never happen on a full disk.

// diskFullIndex is the LogIndex in the heartbeat response of a follower whose disk is full. The
// field is otherwise unused there; older versions just see a full follower.
const diskFullIndex = 1

// fullFactor is the multiple of Options.InFlightBytes that a follower may have unapplied before it
// is full. It exceeds what is in flight in normal operation.
const fullFactor = 4

// reportFull marks a heartbeat response if the local replica should be sent no entries.
func (h *Host) reportFull(s *shard, m *pb.Message) {
	if m.Reject = h.full(s, m.ShardID); h.opts.DiskFull() && !h.opts.ForwardProposals(m.ShardID) {
		m.Reject, m.LogIndex = true, diskFullIndex
	}
}

// full reports whether a local replica has so much to apply that its leader should wait.
func (h *Host) full(s *shard, shardID uint64) bool {
	// Entries that were in the log at startup are applied from disk, not from memory.
	after := max(s.applied(), s.found)
	return h.opts.Log.BytesBetween(shardID, s.replicaID, after, s.committed.load()) > fullFactor*int64(h.opts.InFlightBytes)
}

// receiveFull processes the flow control flags of a heartbeat response.
func (h *Host) receiveFull(s *shard, m *pb.Message, now time.Time) {
	roomless := m.Reject && m.LogIndex == diskFullIndex
	m.LogIndex = 0
	scarce, changed := s.setDiskFull(m.From, roomless, now, time.Duration(h.opts.ElectionTicks)*h.opts.Tick)
	if changed {
		h.opts.OnRoom()
	}
	if roomless && (scarce || h.isStuck(s, m.ShardID, now)) {
		m.Reject = false
	}
	if s.setFull(m.From, m.Reject); m.Reject {
		h.holdBack(m)
	}
}

// isStuck reports whether appended entries have stayed uncommitted for catchUpStuck, which suggests
// that the quorum needs a follower that is being throttled.
func (h *Host) isStuck(s *shard, shardID uint64, now time.Time) bool {
	return now.Sub(s.committed.moved()) > catchUpStuck && h.opts.Log.LastIndex(shardID, s.replicaID) > s.committed.load()
}

// LacksRoom reports whether this node leads the shard and no quorum has disk space for more than
// small entries.
func (h *Host) LacksRoom(shardID uint64) bool {
	s := h.shard(shardID)
	if s == nil || !s.leads() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scarce
}

// holdBack rewrites the response of a full follower so that Raft only learns that it is alive; a
// normal response would make Raft send entries. Responses that a read index is waiting for pass
// unchanged.
func (h *Host) holdBack(m *pb.Message) {
	m.Reject = false
	if !isPlainHeartbeat(m) {
		return
	}
	// Make Raft resume from the follower's match index.
	h.transport.deliver("", pb.Message{Type: pb.Unreachable, ShardID: m.ShardID, To: m.To, From: m.From})
	m.Type, m.LogIndex = pb.ReplicateResp, 0
}

// setDiskFull records whether a follower's disk is full. It returns whether the responding replicas
// with disk space are too few for a quorum, and whether that has changed.
func (s *shard) setDiskFull(replicaID uint64, roomless bool, now time.Time, timeout time.Duration) (scarce, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.match[replicaID]; f != nil {
		f.roomless = roomless
	}
	any, able := false, 1 // the leader's own disk is checked elsewhere
	for _, f := range s.match {
		any = any || f.roomless
		if !f.roomless && now.Sub(f.contact) < timeout {
			able++
		}
	}
	before := s.scarce
	s.scarce = any && able <= (1+len(s.match))/2
	return s.scarce, s.scarce != before
}

// setFull records whether a follower has reported that it is full.
func (s *shard) setFull(replicaID uint64, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.match[replicaID]; f != nil {
		f.full = full
	}
}

// isFull reports whether entries are withheld from a follower.
func (s *shard) isFull(replicaID uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.match[replicaID]
	return f != nil && f.full
}
