package raft

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"
)

// transport presents a [Wire] to Dragonboat. It owns no connection, retries
// nothing and never blocks: messages become frames, frames are posted or lost,
// and Raft repeats what matters. Without a wire the node is alone and every
// target is refused.
type transport struct {
	wire       Wire
	deployment uint64
	forwarded  func(shardID uint64) bool
	outgoing   func(m *pb.Message) bool // tells if a message is sent, and may add to it
	streams    *streams
	filled     func(shardID, replicaID uint64) // a snapshot was sent
	stopped    func()                          // no replica runs any more
	logger     zerolog.Logger
	handler    atomic.Pointer[raftio.MessageHandler]
	chunks     atomic.Pointer[raftio.ChunkHandler]
	beats      sync.Map // peer to *heartbeats

	closing sync.RWMutex // held for reading while Dragonboat takes messages
	closed  bool         // guarded by closing
}

var (
	_ config.TransportFactory = (*transport)(nil)
	_ raftio.ITransport       = (*transport)(nil)
	_ raftio.IConnection      = (*connection)(nil)
)

// Create implements config.TransportFactory.
func (t *transport) Create(_ config.NodeHostConfig, h raftio.MessageHandler, c raftio.ChunkHandler) raftio.ITransport {
	t.handler.Store(&h)
	t.chunks.Store(&c)
	return t
}

// Validate accepts logical node names.
func (t *transport) Validate(addr string) bool { return validName(addr) }

// validName reports whether a string can be a node's name: Dragonboat lower-cases and
// trims addresses in some places and compares them as they are in others.
func validName(s string) bool {
	return s != "" && len(s) <= 255 && s == strings.ToLower(strings.TrimSpace(s))
}

func (t *transport) Name() string { return "chronik" }

func (t *transport) Start() error { return nil }

// Close is called by Dragonboat when all replicas are stopped and nothing is sent any more, before
// it waits for the workers that save updates.
func (t *transport) Close() error {
	t.stopped()
	return nil
}

// shut waits for deliveries in progress and lets no more through. Dragonboat does
// not bear messages while it closes.
func (t *transport) shut() {
	t.closing.Lock()
	t.closed = true
	t.closing.Unlock()
}

// GetConnection returns a handle on the peer; whether it can be reached shows
// only in Post.
func (t *transport) GetConnection(_ context.Context, target string) (raftio.IConnection, error) {
	if t.wire == nil {
		return nil, fmt.Errorf("raft: no link to %s: this node has no peers", target)
	}
	if !validName(target) {
		return nil, fmt.Errorf("raft: %q is not a valid node name", target)
	}
	return t.connection(target), nil
}

// connection returns one of several to the peer: Dragonboat spreads the shards over
// them. Heartbeats go together all the same.
func (t *transport) connection(peer string) *connection {
	c := &connection{t: t, peer: peer}
	beats, ok := t.beats.Load(peer)
	if !ok {
		beats, _ = t.beats.LoadOrStore(peer, newHeartbeats(t.deployment, c.post))
	}
	c.beats = beats.(*heartbeats)
	return c
}

// connection sends messages of some shards to a peer. Dragonboat uses it from one
// goroutine.
type connection struct {
	t     *transport
	peer  string
	beats *heartbeats
}

func (c *connection) Close() {}

func (c *connection) post(f Frame) bool { return c.t.wire.Post(c.peer, f) }

// SendMessageBatch turns messages into frames and posts them. Nothing of the
// batch but the commands is referred to afterwards. It never fails: an error
// would make Dragonboat close the connection and pause, which helps nobody.
func (c *connection) SendMessageBatch(batch pb.MessageBatch) error {
	urgent := frameEncoder{deployment: c.t.deployment, lane: LaneUrgent}
	log := frameEncoder{deployment: c.t.deployment, lane: LaneLog}
	open := true
	for i := range batch.Requests {
		m := batch.Requests[i] // a copy: the encoder moves its entries
		if !c.t.sends(&m) {
			continue
		}
		switch {
		case isPlainHeartbeat(&m):
			c.beats.add(&m)
		case m.Type == pb.Replicate || m.Type == pb.Propose:
			// Behind a refused frame the log lane would only deliver what
			// the follower must reject.
			open = open && log.add(&m, c.post)
		default:
			urgent.add(&m, c.post)
		}
	}
	urgent.flush(c.post)
	if open {
		log.flush(c.post)
	}
	return nil
}

// send sends a message beside Dragonboat, which has sent the like only once.
func (t *transport) send(peer string, m pb.Message) {
	t.connection(peer).SendMessageBatch(pb.MessageBatch{Requests: []pb.Message{m}}) //nolint:errcheck // it never fails
}

// sends reports whether a message may leave this node.
func (t *transport) sends(m *pb.Message) bool {
	if int(m.Type) < 0 || int(m.Type) >= len(classes) || classes[m.Type] == forbidden {
		return false
	}
	// Dragonboat forwards proposals to the leader silently. For data shards that
	// would bypass the leader's commit queue (R1).
	return (m.Type != pb.Propose || t.forwarded(m.ShardID)) && t.outgoing(m)
}

// deliver hands messages to Dragonboat as sent by the node source, which is
// empty for the node itself. It returns false once the host closes.
func (t *transport) deliver(source string, ms ...pb.Message) bool {
	t.closing.RLock()
	defer t.closing.RUnlock()
	h := t.handler.Load()
	if h == nil || t.closed {
		return false
	}
	(*h)(pb.MessageBatch{
		Requests:      ms,
		DeploymentId:  t.deployment,
		SourceAddress: source,
		BinVer:        raftio.TransportBinVersion,
	})
	return true
}
