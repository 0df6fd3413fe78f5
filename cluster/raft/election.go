package raft

import (
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Early elections.
//
// A replica with evidence that its shard has no leader need not wait for the election timeout: the
// host advances the replica's clock by delivering extra ticks. A normal election with pre-vote
// follows. Replicas that still hear from a leader reject the pre-vote, so a false alarm costs one
// round of messages. Raft's safety does not depend on clocks, and neither this package nor
// Dragonboat uses leader leases. TimeoutNow, the leadership transfer message, is unsuitable: it
// skips the pre-vote and could depose a healthy leader, and a candidate ignores it, so it cannot be
// retried.
//
// The extra ticks carry a tick count derived from the system clock. Dragonboat's own count lags
// slightly if ticks were lost under load. The next real tick restores it, and until then only the
// timeouts of the replica's own requests are affected.
const (
	campaignPauseMin = 5 * time.Millisecond
	campaignPauseMax = 200 * time.Millisecond
	// peerDownRounds bounds the elections asked for after one lost peer.
	peerDownRounds = 5
)

// advance moves the clock of a local replica forward by n ticks.
func (h *Host) advance(shardID, replicaID uint64, n int) {
	now := uint64(time.Since(h.started) / h.opts.Tick)
	ms := make([]pb.Message, n)
	for i := range ms {
		ms[i] = pb.Message{Type: pb.LocalTick, ShardID: shardID, From: replicaID, To: replicaID, Hint: now}
	}
	h.transport.deliver("", ms...)
}

// campaignTicks is the number of ticks that passes the randomized election timeout at least once.
func (h *Host) campaignTicks() int { return int(2*h.opts.ElectionTicks - 1) }

// campaign makes a replica campaign until a leader is known. It retries because the replica cannot
// campaign before it has applied all committed entries, and its peers may not have started yet.
// Once the replica has requested votes, campaign resends the requests instead of more ticks: a
// leader that was elected before processing those ticks would see an election timeout pass without
// responses and step down.
func (h *Host) campaign(shardID uint64, s *shard) {
	var asked ballot
	s.ballot.Store(&asked)
	defer s.ballot.Store(nil)
	pause := time.NewTimer(0)
	defer pause.Stop()
	for wait := campaignPauseMin; h.shard(shardID) == s; wait = min(2*wait, campaignPauseMax) {
		select {
		case <-pause.C:
		case <-h.ctx.Done():
			return
		}
		if leader, _ := s.view(); leader.LeaderID != 0 || s.damaged.Load() {
			return
		}
		requests := asked.all()
		if len(requests) == 0 {
			h.advance(shardID, s.replicaID, h.campaignTicks())
		}
		for _, m := range requests {
			if home := s.home(m.To); home != "" {
				h.transport.send(home, m)
			}
		}
		pause.Reset(wait)
	}
}

// ballot holds the vote requests of a replica's latest election, one per peer.
type ballot struct {
	mu       sync.Mutex
	requests []pb.Message
}

func (b *ballot) note(m pb.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = slices.DeleteFunc(b.requests, func(old pb.Message) bool {
		return old.To == m.To || old.Type != m.Type || old.Term != m.Term
	})
	b.requests = append(b.requests, m)
}

func (b *ballot) all() []pb.Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requests)
}

// PeerDown reports that the connections to a peer were reset or refused, which suggests that its
// process has died. Local replicas that follow a leader on that peer campaign early, unless a
// message from it arrives. A peer that is merely silent needs no call, because Raft's own timeout
// is as fast. PeerDown does not block.
func (h *Host) PeerDown(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, busy := h.lost[name]; busy || h.closed {
		return
	}
	h.lost[name] = struct{}{}
	h.running.Go(func() { h.replaceLeadersAt(name) })
}

// replaceLeadersAt waits two heartbeats for a message from the peer and then triggers elections. It
// repeats that up to peerDownRounds times while there is neither a message nor a new leader.
func (h *Host) replaceLeadersAt(name string) {
	defer func() {
		h.mu.Lock()
		delete(h.lost, name)
		h.mu.Unlock()
	}()
	heard := h.peers.last(name)
	pause := 2 * time.Duration(h.opts.HeartbeatTicks) * h.opts.Tick
	t := time.NewTimer(pause)
	defer t.Stop()
	orphans := h.ledBy(name)
	for range peerDownRounds {
		select {
		case <-h.ctx.Done():
			return
		case <-t.C:
		}
		if h.peers.last(name) != heard {
			return
		}
		orphans = slices.DeleteFunc(orphans, func(o orphan) bool { return !h.orphaned(o, name) })
		if len(orphans) == 0 {
			return
		}
		for _, o := range orphans {
			h.advance(o.shardID, o.replicaID, o.ticks)
		}
		t.Reset(pause)
	}
}

// orphan is a local voter whose leader is believed dead.
type orphan struct {
	shardID, replicaID uint64
	ticks              int
}

// ledBy lists the local voters whose leader is on the named node. Of a shard's remaining voters,
// the one with the lowest ID campaigns; the others only time out the old leader, so that they grant
// the pre-vote.
func (h *Host) ledBy(name string) []orphan {
	info := h.nh.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true})
	if info == nil {
		return nil // closing
	}
	var out []orphan
	for _, si := range info.ShardInfoList {
		leader := si.LeaderID
		if _, voter := si.Replicas[si.ReplicaID]; !voter || leader == si.ReplicaID || si.Replicas[leader] != name {
			continue
		}
		o := orphan{shardID: si.ShardID, replicaID: si.ReplicaID, ticks: h.campaignTicks()}
		for id := range si.Replicas {
			if id != leader && id < si.ReplicaID {
				o.ticks = int(h.opts.ElectionTicks)
			}
		}
		out = append(out, o)
	}
	return out
}

// orphaned reports whether the replica still has no new leader.
func (h *Host) orphaned(o orphan, name string) bool {
	s := h.shard(o.shardID)
	if s == nil || s.damaged.Load() {
		return false
	}
	leader, _ := s.view()
	return leader.LeaderID == 0 || s.home(leader.LeaderID) == name
}
