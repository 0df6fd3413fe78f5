package raft

import (
	"sync"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// heartbeatHold is how long a heartbeat or its response waits to be batched with those of other
// shards. A node's shards tick together, but each step worker sends its messages separately.
// Without the wait, every shard would cost a write on this node and a wake-up on the peer. It is
// short compared with any timeout.
const heartbeatHold = 4 * time.Millisecond

// isPlainHeartbeat reports whether a message only signals that a replica is alive. A heartbeat with
// a hint is not plain: it confirms a read that a caller is waiting for.
func isPlainHeartbeat(m *pb.Message) bool {
	return (m.Type == pb.Heartbeat || m.Type == pb.HeartbeatResp) && m.Hint == 0 && m.HintHigh == 0
}

// heartbeats gathers plain heartbeats to one peer into a frame.
type heartbeats struct {
	post func(Frame) bool

	mu    sync.Mutex // guards the rest; held while a frame is posted
	frame frameEncoder
	armed bool // a timer will post the frame
}

func newHeartbeats(deployment uint64, post func(Frame) bool) *heartbeats {
	return &heartbeats{post: post, frame: frameEncoder{deployment: deployment, lane: LaneUrgent}}
}

// add takes a heartbeat, which is posted within heartbeatHold.
func (b *heartbeats) add(m *pb.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frame.add(m, b.post)
	if !b.armed {
		b.armed = true
		time.AfterFunc(heartbeatHold, b.flush)
	}
}

func (b *heartbeats) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.armed = false
	b.frame.flush(b.post)
}
