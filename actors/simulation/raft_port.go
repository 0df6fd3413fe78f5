package simulation

import (
	"context"
	"time"

	"chronik/actors/core"
	"chronik/actors/shards/commit"
	"chronik/cluster/raft"
)

// raftPort is Raft as a node has it. Its methods that take a context are called by tasks.
type raftPort struct{ n *node }

// StartShard implements core.Raft.
func (r raftPort) StartShard(cfg raft.ShardConfig, newSM func() raft.StateMachine) error {
	g := r.n.w.groups[cfg.ShardID]
	switch image := r.n.Image.Load(); {
	case g != nil: // others have started it
	case cfg.ShardID == metaShard:
		g = r.n.w.group(metaShard, foundedBy(r.n.Founding().Members))
	default:
		g = r.n.w.group(cfg.ShardID, foundedBy(core.InitialMembers(image, image.Shard(cfg.ShardID))))
	}
	g.at(r.n, cfg.ReplicaID).start(newSM(), cfg.Campaign)
	return nil
}

// Leader implements core.Raft.
func (r raftPort) Leader(shardID, replicaID uint64) raft.LeaderInfo {
	if g := r.n.w.groups[shardID]; g != nil {
		if p := g.replica(replicaID); p != nil {
			return p.info()
		}
	}
	return raft.LeaderInfo{ShardID: shardID, ReplicaID: replicaID}
}

// NewProposer implements core.Raft.
func (r raftPort) NewProposer(shardID uint64, onLost func(uint64)) commit.Proposer {
	return &proposer{n: r.n, shard: shardID, onLost: onLost}
}

// proposer is an owner's access to a shard's Raft group.
type proposer struct {
	n      *node
	shard  uint64
	onLost func(uint64)
	closed bool
}

// Propose implements commit.Proposer.
func (x *proposer) Propose(token uint64, cmd []byte) error {
	p, w := x.n.peer(x.shard), x.n.w
	if x.closed {
		w.failf("%s: shard %d: proposal after Close", x.n.name, x.shard)
	}
	if p == nil || !p.running || w.strikes("not ready", 2) {
		return raft.ErrNotReady
	}
	q := &proposal{cmd: cmd[raft.CommandHeader:], onLost: func() { x.onLost(token) }}
	switch {
	case p.leading():
		p.propose(q)
	case p.leader == 0:
		p.lost(q)
	case x.shard != metaShard: // the transport sends it nowhere
	default: // forwarded
		q.onLost = nil
		to := p.g.replica(p.leader)
		w.send(p.n, to.n, to.event("forwarded"), func() {
			if to.leading() {
				to.propose(q)
			}
		})
	}
	return nil
}

// Close implements commit.Proposer.
func (x *proposer) Close() { x.closed = true }

// changeTimeout is how long a change of members may take, or a question about them.
const changeTimeout = 2 * time.Second

// Membership implements membership.Raft.
func (r raftPort) Membership(ctx context.Context, shardID uint64) (raft.Members, error) {
	w, p := r.n.w, r.n.peer(shardID)
	if p == nil || !p.running {
		return raft.Members{}, raft.ErrNoShard
	}
	w.sleep(w.delay(2 * w.weather.netDelay))
	if !w.await(ctx, changeTimeout, func() bool { return p.readIndex() == nil }) {
		return raft.Members{}, raft.ErrNotReady
	}
	out := raft.Members{
		Voters: make(map[uint64]string), NonVoters: make(map[uint64]string), Removed: make(map[uint64]struct{}), ChangeID: p.members.changed,
	}
	for _, m := range p.members.list {
		switch m.role {
		case voter:
			out.Voters[m.id] = m.node
		case nonVoter:
			out.NonVoters[m.id] = m.node
		case removed:
			out.Removed[m.id] = struct{}{}
		}
	}
	return out, nil
}

// Progress implements membership.Raft.
func (r raftPort) Progress(shardID uint64) []raft.Progress {
	p := r.n.peer(shardID)
	if p == nil || !p.leading() {
		return nil
	}
	var out []raft.Progress
	for _, f := range p.followers {
		if to := p.g.replica(f.id); to != nil && f.match > 0 {
			out = append(out, raft.Progress{
				ReplicaID: f.id, Match: f.match, Active: to.running && r.n.w.connected(r.n, to.n), Contact: r.n.w.sim.Now(),
			})
		}
	}
	return out
}

// LastIndex implements membership.Raft.
func (r raftPort) LastIndex(shardID, replicaID uint64) uint64 {
	return r.n.stored(shardID, replicaID).last()
}

// AddNonVoting implements membership.Raft.
func (r raftPort) AddNonVoting(ctx context.Context, shardID, replicaID uint64, node string) error {
	return r.change(ctx, shardID, member{id: replicaID, node: node, role: nonVoter})
}

// Promote implements membership.Raft.
func (r raftPort) Promote(ctx context.Context, shardID, replicaID uint64) error {
	return r.change(ctx, shardID, member{id: replicaID, role: voter})
}

// RemoveReplica implements membership.Raft.
func (r raftPort) RemoveReplica(ctx context.Context, shardID, replicaID uint64) error {
	return r.change(ctx, shardID, member{id: replicaID, role: removed})
}

// change does what raft.Host does for a change of members.
func (r raftPort) change(ctx context.Context, shardID uint64, m member) error {
	w, p := r.n.w, r.n.peer(shardID)
	if p == nil || !p.running {
		return raft.ErrNoShard
	}
	if !p.leading() {
		return raft.ErrNotLeader
	}
	if _, err := r.Membership(ctx, shardID); err != nil {
		return err
	}
	at, known := p.members.find(m.id)
	switch {
	case known && (p.members.list[at].role == m.role || p.members.list[at].role == voter && m.role == nonVoter):
		return nil
	case !known && m.role == removed:
		return nil
	case !known && m.role == voter, m.role == removed && p.members.votes(m.id) && p.members.voters() == 1:
		return raft.ErrRefused
	}
	if known {
		m.node = p.members.list[at].node
	}
	c := &change{member: m, seen: p.members.changed, by: p}
	if w.strikes("proposal dropped", 3) {
		return raft.ErrNotReady
	}
	if !p.leading() {
		return raft.ErrNotLeader
	}
	p.append(logEntry{change: c})
	p.broadcast()
	switch {
	case !w.await(ctx, changeTimeout, func() bool { return c.ended }):
		return raft.ErrUnknownOutcome
	case c.refused:
		return raft.ErrRefused
	}
	return nil
}

// TransferLeadership implements membership.Raft.
func (r raftPort) TransferLeadership(ctx context.Context, shardID, replicaID uint64) error {
	w, p := r.n.w, r.n.peer(shardID)
	if p == nil || !p.running {
		return raft.ErrNoShard
	}
	ok := w.await(ctx, changeTimeout, func() bool {
		to := p.g.replica(replicaID)
		if p.leader != replicaID && p.leader != 0 && to != nil && w.connected(r.n, to.n) {
			p.g.elect(to)
		}
		return p.leader == replicaID
	})
	if !ok {
		return context.DeadlineExceeded
	}
	return nil
}

// ReadIndex implements core.Raft: any member asks the leader how far it has to be.
func (r raftPort) ReadIndex(ctx context.Context, shardID uint64) error {
	w, p := r.n.w, r.n.peer(shardID)
	if p == nil || !p.running {
		return raft.ErrNoShard
	}
	w.sleep(w.delay(w.weather.netDelay))
	l := w.leaderOf(shardID)
	if l == nil || l != r.n && !w.connected(r.n, l) || l.peer(shardID).readIndex() != nil {
		return raft.ErrNotReady
	}
	index := l.peer(shardID).commit
	if !w.await(ctx, changeTimeout, func() bool { return p.applied >= index }) {
		return raft.ErrNotReady
	}
	return nil
}

// Compact lets the log of the replica here go up to an index.
func (r raftPort) Compact(_ context.Context, shardID, index uint64, _ bool) error {
	if p := r.n.peer(shardID); p != nil {
		p.compact(index)
	}
	return nil
}
