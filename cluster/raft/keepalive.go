package raft

import (
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Signs of life from replicas that wait for the disk.
//
// Dragonboat sends and answers heartbeats on the goroutines that make entries
// durable. So an fsync that outlasts the election timeout costs all leaders of
// the node their office, or has them step down because nobody answers. The
// elections need more fsyncs of the same disks, and nothing is written
// meanwhile. But the replicas live: while a write to the log takes long, the
// host sends and answers the heartbeats itself.
//
// A heartbeat says no more than that the sender leads in its term, and an answer
// that the receiver lives; neither acknowledges anything. After aliveTimeouts
// that ends, for a disk may hang, and another node then does better.
const aliveTimeouts = 3 // election timeouts

// save is a write to the log that a step worker waits for.
type save struct {
	began atomic.Int64 // by the host's clock; 0: none
	timer *time.Timer  // runs while it lasts
}

// saves are those of all step workers.
type saves [execShards + 1]save

func (h *Host) watchSaves() {
	for i := range h.saves {
		s := &h.saves[i]
		s.timer = time.AfterFunc(time.Hour, func() { h.keepAlive(s) })
		s.timer.Stop()
	}
}

// begin notes that a worker begins to wait.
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

// alivePause is how long a write may last before the host speaks for Raft, and
// how often it does: as often as Raft would.
func (h *Host) alivePause() time.Duration { return time.Duration(h.opts.HeartbeatTicks) * h.opts.Tick }

// waits tells if the save has lasted long, but not too long.
func (h *Host) waits(s *save) bool {
	began := s.began.Load()
	lasted := time.Since(h.started) - time.Duration(began)
	return began != 0 && lasted >= h.alivePause() && lasted < aliveTimeouts*time.Duration(h.opts.ElectionTicks)*h.opts.Tick
}

// keepAlive sends the heartbeats of the replicas that lead here, again and again
// while the save lasts.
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

// answerHeartbeats answers for the replicas whose workers wait for the disk.
// Those that do not will answer, too.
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
