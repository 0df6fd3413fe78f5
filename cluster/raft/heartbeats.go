package raft

import (
	"sync"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// heartbeatHold is how long a heartbeat, or the answer to one, waits for those
// of other shards. The shards of a node tick at the same moment, but each step
// worker hands over what it has by itself: without the wait every shard costs
// a write here and a wake-up there. It is short against any timeout.
const heartbeatHold = 4 * time.Millisecond

// isPlainHeartbeat reports whether a message only says that a replica is alive.
// Heartbeats that carry a hint confirm a read, for which somebody waits.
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
