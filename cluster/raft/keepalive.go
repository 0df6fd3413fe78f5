package raft

import (
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Heartbeats for replicas that are waiting for the disk.
//
// Dragonboat sends and answers heartbeats on the goroutines that persist entries. If an fsync
// outlasts the election timeout, every leader on the node is deposed, and leaders elsewhere may
// step down for lack of responses. The resulting elections need more fsyncs on the same disks, and
// nothing is written in the meantime. To avoid this, the host sends and answers heartbeats itself
// while a log write is slow.
//
// This is safe because a heartbeat only states that the sender leads in its term, and a response
// that the receiver is alive; neither acknowledges entries. The host stops after aliveTimeouts,
// because the disk may hang and another node should then take over.
const aliveTimeouts = 3 // election timeouts

// save is a write to the log that a step worker waits for.
type save struct {
	began atomic.Int64 // on the host's clock; 0 if no save is in progress
	timer *time.Timer  // armed during the save
}

// saves holds one save per step worker.
type saves [execShards + 1]save

func (h *Host) watchSaves() {
	for i := range h.saves {
		s := &h.saves[i]
		s.timer = time.AfterFunc(time.Hour, func() { h.keepAlive(s) })
		s.timer.Stop()
	}
}

// begin records that a worker starts a save.
func (h *Host) begin(worker uint64) *save {
	s := &h.saves[worker%uint64(len(h.saves))]
	s.began.Store(int64(time.Since(h.started)))
	s.timer.Reset(h.alivePause())
	return s
}

func (s *save) end() {
	s.timer.Stop()
	s.began.Store(0)
}

// alivePause is how long a write may last before the host sends heartbeats, and the interval
// between them. It equals Raft's heartbeat interval.
func (h *Host) alivePause() time.Duration { return time.Duration(h.opts.HeartbeatTicks) * h.opts.Tick }

// waits reports whether the save has lasted at least alivePause and less than aliveTimeouts
// election timeouts.
func (h *Host) waits(s *save) bool {
	began := s.began.Load()
	lasted := time.Since(h.started) - time.Duration(began)
	return began != 0 && lasted >= h.alivePause() && lasted < aliveTimeouts*time.Duration(h.opts.ElectionTicks)*h.opts.Tick
}

// keepAlive sends the heartbeats of the local leaders periodically while the save lasts.
func (h *Host) keepAlive(s *save) {
	if !h.waits(s) {
		return
	}
	h.mu.RLock()
	if h.closed {
		h.mu.RUnlock()
		return
	}
	frames := make(map[string]*frameEncoder)
	for id, shard := range h.shards {
		shard.heartbeats(id, func(node string, m *pb.Message) {
			if frames[node] == nil {
				frames[node] = &frameEncoder{deployment: h.opts.DeploymentID, lane: LaneUrgent}
			}
			frames[node].add(m, func(f Frame) bool { return h.opts.Wire.Post(node, f) })
		})
	}
	h.mu.RUnlock()
	for node, f := range frames {
		f.flush(func(f Frame) bool { return h.opts.Wire.Post(node, f) })
	}
	s.timer.Reset(h.alivePause())
}

// heartbeats calls send with a heartbeat for each follower that has answered in
// this term, if the replica leads.
func (s *shard) heartbeats(shardID uint64, send func(node string, m *pb.Message)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leader.IsLocal() || s.leader.Term != s.term || s.damaged.Load() {
		return
	}
	for id := range s.match {
		send(s.origin[id], &pb.Message{Type: pb.Heartbeat, ShardID: shardID, From: s.replicaID, To: id, Term: s.term})
	}
}

// answerHeartbeats responds to heartbeats while any worker is waiting for the disk. Replicas whose
// workers are not blocked send their own responses as well.
func (h *Host) answerHeartbeats(peer string, ms []pb.Message) {
	waiting := false
	for i := range h.saves {
		waiting = waiting || h.waits(&h.saves[i])
	}
	if !waiting {
		return
	}
	post := func(f Frame) bool { return h.opts.Wire.Post(peer, f) }
	answers := frameEncoder{deployment: h.opts.DeploymentID, lane: LaneUrgent}
	for i := range ms {
		if m := &ms[i]; m.Type == pb.Heartbeat && isPlainHeartbeat(m) {
			answer := pb.Message{Type: pb.HeartbeatResp, ShardID: m.ShardID, From: m.To, To: m.From, Term: m.Term}
			if h.outgoing(&answer) {
				answers.add(&answer, post)
			}
		}
	}
	answers.flush(post)
}
