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

// transport adapts a [Wire] for Dragonboat. It owns no connection, never retries and never blocks:
// messages become frames, which are posted or dropped, and Raft retransmits as needed. Without a
// wire, the node has no peers and every target is rejected.
type transport struct {
	wire       Wire
	deployment uint64
	forwarded  func(shardID uint64) bool
	outgoing   func(m *pb.Message) bool // reports whether to send a message, and may amend it
	streams    *streams
	filled     func(shardID, replicaID uint64) // called after a snapshot was sent
	stopped    func()                          // called when all replicas have stopped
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

// shut waits for deliveries in progress and blocks further ones. Dragonboat must not receive
// messages while it closes.
func (t *transport) shut() {
	t.closing.Lock()
	t.closed = true
	t.closing.Unlock()
}

// GetConnection returns a handle for the peer. Only Post reveals whether the peer is reachable.
func (t *transport) GetConnection(_ context.Context, target string) (raftio.IConnection, error) {
	if t.wire == nil {
		return nil, fmt.Errorf("raft: no link to %s: this node has no peers", target)
	}
	if !validName(target) {
		return nil, fmt.Errorf("raft: %q is not a valid node name", target)
	}
	return t.connection(target), nil
}

// connection returns a new connection to the peer. Dragonboat spreads shards over several
// connections, which share one heartbeat batcher.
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

// SendMessageBatch encodes messages into frames and posts them. It retains only the batch's
// commands. It never fails, because an error would make Dragonboat close the connection and pause.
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
			// After a rejected frame, the log lane would only deliver entries that the follower
			// must reject.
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

// send sends a message directly, for messages that Dragonboat does not retransmit.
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

// deliver passes messages from the node source to Dragonboat; source is empty for this node. It
// returns false once the host is closing.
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
