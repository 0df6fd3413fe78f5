package raft

import (
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Flow control of followers.
//
// Raft holds in memory what a replica has not applied yet. A follower appends
// faster than it applies while it installs a snapshot, or when its memory is
// full and has to be written first. Dragonboat's answer to that is to have the
// leader refuse all proposals, for ten election timeouts at least, though the
// others have a majority without it. So its limit is off, and a full follower says
// so in its answers to heartbeats, by the flag Reject, which has no meaning there.
// Until one comes without the flag the leader sends it no entries.
//
// What is not committed does not count: to become so it may need this follower.
// Proposals that are on their way are bounded by the leader's commit queue.
//
// A follower whose disk is full, or nearly so, says the same, and that it is the disk
// (noRoom). Its leader goes on with the others. If no majority has room without it, it is
// sent entries all the same, because without them nobody could delete anything: small
// ones only, since the commit queue refuses what clients write as long as that lasts
// (Host.LacksRoom). Shards that take proposals from any node are small, and who proposes waits
// until the own replica has applied the result: on a full disk that would be for ever.

// diskFullIndex is the log index in the answer of a follower whose disk is full. It has no meaning
// there; programs that do not know it see a full follower.
const diskFullIndex = 1

// fullFactor is how many times Options.InFlightBytes a follower may have to apply
// before it is full: more than what is on its way when all is well.
const fullFactor = 4

// reportFull adds to the answer to a heartbeat if the local replica should be sent nothing.
func (h *Host) reportFull(s *shard, m *pb.Message) {
	if m.Reject = h.full(s, m.ShardID); h.opts.DiskFull() && !h.opts.ForwardProposals(m.ShardID) {
		m.Reject, m.LogIndex = true, diskFullIndex
	}
}

// full tells if a local replica has so much to apply that its leader should wait.
func (h *Host) full(s *shard, shardID uint64) bool {
	// What the log held at the start is applied from there, not from memory.
	after := max(s.applied(), s.found)
	return h.opts.Log.BytesBetween(shardID, s.replicaID, after, s.committed.load()) > fullFactor*int64(h.opts.InFlightBytes)
}

// receiveFull takes from the answer to a heartbeat what the follower says of itself.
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

// isStuck tells if nothing has been committed for a while of what is appended: the majority
// needs a follower that is not sent it.
func (h *Host) isStuck(s *shard, shardID uint64, now time.Time) bool {
	return now.Sub(s.committed.moved()) > catchUpStuck && h.opts.Log.LastIndex(shardID, s.replicaID) > s.committed.load()
}

// LacksRoom tells if the shard is led here and its followers have no room: no majority can
// take more than small entries.
func (h *Host) LacksRoom(shardID uint64) bool {
	s := h.shard(shardID)
	if s == nil || !s.leads() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scarce
}

// holdBack takes the answer of a full follower and leaves one that only shows Raft
// that it is alive: to any other Raft would send a piece of the log. Answers for
// which a read waits go through as they are.
func (h *Host) holdBack(m *pb.Message) {
	m.Reject = false
	if !isPlainHeartbeat(m) {
		return
	}
	// Raft is to begin again behind what the follower has, not to go on.
	h.transport.deliver("", pb.Message{Type: pb.Unreachable, ShardID: m.ShardID, To: m.To, From: m.From})
	m.Type, m.LogIndex = pb.ReplicateResp, 0
}

// setDiskFull notes if a follower's disk is full, and tells if there is no majority without
// such disks among the replicas that answer, and if that is new.
func (s *shard) setDiskFull(replicaID uint64, roomless bool, now time.Time, timeout time.Duration) (scarce, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.match[replicaID]; f != nil {
		f.roomless = roomless
	}
	any, able := false, 1 // its own disk is judged elsewhere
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

// setFull notes what a follower has said of itself.
func (s *shard) setFull(replicaID uint64, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.match[replicaID]; f != nil {
		f.full = full
	}
}

// isFull tells if a follower is sent no entries.
func (s *shard) isFull(replicaID uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.match[replicaID]
	return f != nil && f.full
}
