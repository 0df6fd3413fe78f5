package raft

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// peers remembers when each peer was last heard of.
type peers struct {
	heard sync.Map // name -> *atomic.Int64, unix nanoseconds
}

func (p *peers) note(name string, now time.Time) {
	v, ok := p.heard.Load(name)
	if !ok {
		v, _ = p.heard.LoadOrStore(name, new(atomic.Int64))
	}
	v.(*atomic.Int64).Store(now.UnixNano())
}

func (p *peers) last(name string) int64 {
	if v, ok := p.heard.Load(name); ok {
		return v.(*atomic.Int64).Load()
	}
	return 0
}

// Receive takes a frame that the authenticated peer of that name sent through
// its [Wire]. The frame belongs to the host from here on: log entries alias
// it. An error is a violation of the protocol; the link that brought the frame
// should be closed. Safe for any goroutine; frames of one lane are to be given
// in the order they came.
func (h *Host) Receive(peer string, frame []byte) error {
	version, body, err := splitFrame(frame, h.opts.DeploymentID)
	if err != nil {
		return fmt.Errorf("from %s: %w", peer, err)
	}
	now := time.Now()
	h.peers.note(peer, now)
	switch version {
	case chunkVersion:
		return h.receiveChunk(peer, body)
	case answerVersion:
		a, err := decodeAnswer(body)
		if err != nil {
			return fmt.Errorf("from %s: %w", peer, err)
		}
		h.streams.answered(peer, a)
		return nil
	default:
		return h.receiveMessages(peer, body, now)
	}
}

func (h *Host) receiveMessages(peer string, body []byte, now time.Time) (err error) {
	ms, err := decodeMessages(body)
	if err != nil {
		return fmt.Errorf("from %s: %w", peer, err)
	}
	kept := ms[:0]
	for i := range ms {
		m := &ms[i]
		if err := checkMessage(m, h.opts.ForwardProposals); err != nil {
			return fmt.Errorf("from %s: %w", peer, err)
		}
		s := h.shard(m.ShardID)
		if s == nil || s.replicaID != m.To || s.damaged.Load() {
			continue // not here, or not any more
		}
		if !s.from(m.From, peer) {
			return fmt.Errorf("from %s: %w: replica %d of shard %d is on node %s",
				peer, ErrViolation, m.From, m.ShardID, s.home(m.From))
		}
		if h.note(s, m, now) {
			kept = append(kept, *m)
		}
	}
	if len(kept) == 0 {
		return nil
	}
	h.answerHeartbeats(peer, kept)
	// The checks above are meant to be complete. Should they not be, a peer
	// costs itself its link and not this node its life.
	defer func() {
		if p := recover(); p != nil {
			h.opts.Logger.Error().Str("peer", peer).Interface("panic", p).Bytes("stack", debug.Stack()).
				Msg("bug: Raft panicked on a checked message")
			err = fmt.Errorf("from %s: %w: %v", peer, ErrViolation, p)
		}
	}()
	h.transport.deliver(peer, kept...)
	return nil
}

// note records information from a message that Dragonboat does not expose, and reports whether the
// message may be passed to Raft.
func (h *Host) note(s *shard, m *pb.Message, now time.Time) bool {
	switch m.Type {
	case pb.ReplicateResp:
		match := m.LogIndex
		if m.Reject {
			match = 0
		}
		s.acked(m.Term, m.From, match, now)
	case pb.RequestVoteResp:
		s.mu.Lock()
		s.promised(m.From, Promise{Term: m.Term})
		s.mu.Unlock()
	case pb.HeartbeatResp:
		s.acked(m.Term, m.From, 0, now)
		h.receiveFull(s, m, now)
	case pb.Heartbeat:
		return h.holds(s, m)
	default:
	}
	return true
}

// holds checks a heartbeat's commit index, which is never above what this
// replica has acknowledged as durable. If the log ends before it, acknowledged
// entries are gone. Such a replica must neither vote nor answer: it is cut off
// and has to be replaced under a new id. Raft itself would panic.
func (h *Host) holds(s *shard, m *pb.Message) bool {
	last := h.opts.Log.LastIndex(m.ShardID, m.To)
	if m.Commit <= last {
		s.mu.Lock()
		s.promised(m.From, Promise{Term: m.Term, Commit: m.Commit})
		s.mu.Unlock()
		s.committed.note(m.Commit)
		return true
	}
	if s.damaged.CompareAndSwap(false, true) {
		h.opts.Logger.Error().Uint64("shard", m.ShardID).Uint64("replica", m.To).Uint64("log_ends", last).
			Uint64("acknowledged", m.Commit).Msg("replica has lost acknowledged entries; it is isolated and must be replaced")
		h.opts.OnForgotten(m.ShardID)
	}
	return false
}
