package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/shards/commit"
	"chronik/cluster/raft"
)

// raftPort implements a node's Raft interface with the model. Methods that take a context must be
// called from tasks.
type raftPort struct{ n *node }

// owner holds the node's callbacks, see [raft.Options].
type owner struct {
	nodeName    string
	knows       func(peer string) bool // no messages are exchanged with unknown peers
	onLeader    func(raft.LeaderInfo)
	onRemoved   func(shard, replica uint64)
	onForgotten func(shard uint64)
}

// openRaft starts Raft in a process whose log is open.
func (n *node) openRaft(o owner, promises []raft.Promise) raftPort {
	n.engine = engine{owner: o, shards: make(map[uint64]*peer), promises: slices.Clone(promises)}
	return raftPort{n}
}

// engine is Raft's in-memory state in one process.
type engine struct {
	owner
	shards   map[uint64]*peer // started and not stopped
	promises []raft.Promise
	news     []raft.LeaderInfo // leader changes not yet reported
	syncs    uint64
	syncTime time.Duration
}

// peer returns the node's replica of a shard, nil if none is started.
func (n *node) peer(shard uint64) *peer { return n.shards[shard] }

// running returns the node's started replicas, ordered by shard.
func (n *node) running() (out []*peer) {
	for _, id := range slices.Sorted(maps.Keys(n.shards)) {
		out = append(out, n.shards[id])
	}
	return out
}

func (n *node) closeRaft() {
	for _, p := range n.running() {
		p.stop()
	}
	n.linking = false
}

// leaderChanged reports a leader change asynchronously and in order.
func (n *node) leaderChanged(i raft.LeaderInfo) {
	n.news = append(n.news, i)
	n.after(0, "listener", func() {
		next := n.news[0]
		n.news = n.news[1:]
		n.onLeader(next)
	})
}

// errReplicaRemoved is Raft's answer for a replica whose data it has removed.
var errReplicaRemoved = errors.New("node removed")

// StartShard implements core.Raft.
func (r raftPort) StartShard(cfg raft.ShardConfig, newSM func() raft.StateMachine) error {
	n := r.n
	disk := n.stored(cfg.ShardID, cfg.ReplicaID)
	switch {
	case n.peer(cfg.ShardID) != nil:
		return raft.ErrRunning
	case disk.removed:
		return fmt.Errorf("start shard %d replica %d: %w", cfg.ShardID, cfg.ReplicaID, errReplicaRemoved)
	}
	g := n.w.groups[cfg.ShardID]
	if g == nil {
		founders := cfg.Members
		if cfg.Join { // no initial member has started yet; the real log would supply them
			image := n.Image.Load()
			founders = make(map[uint64]string)
			for _, m := range core.InitialMembers(image, image.Shard(cfg.ShardID)) {
				founders[m.ReplicaID] = m.Name
			}
		}
		g = &group{w: n.w, id: cfg.ShardID, suffix: fmt.Sprint("/", cfg.ShardID), initial: foundedBy(founders)}
		n.w.groups[g.id] = g
	}
	if before := g.replica(cfg.ReplicaID); !disk.begun && before != nil && before.disk.term > 0 && !n.restored {
		n.w.failf("%s: replica %d of shard %d has voted before, but restarts with an empty log", n.name, cfg.ReplicaID, g.id)
	}
	if !disk.begun {
		disk.begun, disk.members = true, g.initial
		if !cfg.Join { // a log begins with an entry for each founder
			disk.entries, disk.synced = make([]logEntry, len(cfg.Members)), uint64(len(cfg.Members))
		}
	}
	p := &peer{g: g, n: n, name: n.nodeName, id: cfg.ReplicaID, disk: disk}
	at, found := slices.BinarySearchFunc(g.replicas, p.id, func(p *peer, id uint64) int { return cmp.Compare(p.id, id) })
	if !found {
		g.replicas = slices.Insert(g.replicas, at, p)
	}
	g.replicas[at], n.shards[g.id] = p, p
	p.start(newSM(), cfg.Campaign)
	return nil
}

// StopShard implements core.Raft.
func (r raftPort) StopShard(shardID, replicaID uint64) error {
	p := r.n.peer(shardID)
	if p == nil || p.id != replicaID {
		return raft.ErrNoShard
	}
	p.stop()
	return nil
}

// RemoveData implements core.Raft.
func (r raftPort) RemoveData(_ context.Context, shardID, replicaID uint64) error {
	if p := r.n.peer(shardID); p != nil && p.id == replicaID {
		return raft.ErrRunning
	}
	r.n.w.counts["replica removed"]++
	*r.n.stored(shardID, replicaID) = stored{removed: true}
	return nil
}

// Stored implements core.Raft.
func (r raftPort) Stored() ([]raft.Stored, error) { return r.n.journal.begun(), nil }

// Leader implements core.Raft.
func (r raftPort) Leader(shardID, replicaID uint64) raft.LeaderInfo {
	if p := r.n.peer(shardID); p != nil && p.id == replicaID {
		return p.info()
	}
	return raft.LeaderInfo{ShardID: shardID, ReplicaID: replicaID}
}

// Voters implements core.Raft.
func (r raftPort) Voters(shardID uint64) map[uint64]string {
	if p := r.n.peer(shardID); p != nil && p.running {
		return p.members.told().Voters
	}
	return nil
}

// LacksRoom implements core.Raft. It reports whether the voters with free disk space are no
// majority.
func (r raftPort) LacksRoom(shardID uint64) bool {
	p, full := r.n.peer(shardID), 0
	if p == nil || !p.leading() {
		return false
	}
	for _, q := range p.g.reached(p) {
		if q.n.full {
			full++
		}
	}
	return full > 0 && p.members.voters()-full <= p.members.voters()/2
}

// Staged implements core.Raft.
func (r raftPort) Staged(shardID, replicaID uint64) bool {
	return r.n.stored(shardID, replicaID).image != nil
}

// Snapshots implements core.Raft. The model reports no snapshot progress.
func (raftPort) Snapshots() []raft.SnapshotProgress { return nil }

// Promises implements core.Raft.
func (r raftPort) Promises() []raft.Promise { return slices.Clone(r.n.promises) }

// NewProposer implements core.Raft.
func (r raftPort) NewProposer(shardID uint64, onLost func(uint64)) commit.Proposer {
	r.n.proposers++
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
	case x.shard != metaShard: // the transport does not forward it
	default: // forwarded
		q.onLost = nil
		to := p.g.replica(p.leader)
		p.send(to, "forwarded", func() {
			if to.leading() {
				to.propose(q)
			}
		})
	}
	return nil
}

// Close implements commit.Proposer.
func (x *proposer) Close() {
	if !x.closed {
		x.n.proposers--
	}
	x.closed = true
}

// changeTimeout bounds a membership change or query.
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
	return p.members.told(), nil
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
				ReplicaID: f.id, Match: f.match, Active: p.speaks(to), Contact: r.n.w.sim.Now(),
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

// change models raft.Host's membership change.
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
	case !known && m.role == nonVoter && slices.ContainsFunc(p.members.list, func(x member) bool { return x.node == m.node && x.role != removed }):
		return raft.ErrRefused // a node has one replica of a shard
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
		if p.leader != replicaID && p.leader != 0 && to != nil && p.speaks(to) {
			p.g.elect(to)
		}
		return p.leader == replicaID
	})
	if !ok {
		return context.DeadlineExceeded
	}
	return nil
}

// ReadIndex implements core.Raft. The replica gets the leader's commit index and waits until it has
// applied it.
func (r raftPort) ReadIndex(ctx context.Context, shardID uint64) error {
	w, p := r.n.w, r.n.peer(shardID)
	if p == nil || !p.running {
		return raft.ErrNoShard
	}
	w.sleep(w.delay(w.weather.netDelay))
	l := w.leaderOf(shardID)
	if l == nil || !p.speaks(l.peer(shardID)) || l.peer(shardID).readIndex() != nil {
		return raft.ErrNotReady
	}
	index := l.peer(shardID).commit
	if !w.await(ctx, changeTimeout, func() bool { return p.applied >= index }) {
		return raft.ErrNotReady
	}
	return nil
}

// Compact compacts the local replica's log up to an index.
func (r raftPort) Compact(_ context.Context, shardID, index uint64, _ bool) error {
	if p := r.n.peer(shardID); p != nil && p.running {
		p.compact(index)
	}
	return nil
}
