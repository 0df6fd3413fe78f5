package raft

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// forget lets go of the log on all running nodes.
func (c *cluster) forget() {
	c.t.Helper()
	for id, n := range c.nodes {
		if n.host != nil {
			require.NotZero(c.t, c.cut(id, true))
		}
	}
}

func (m *memory) recoveries() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.recovered
}

func (c *cluster) fill(bytes int) {
	for _, n := range c.nodes {
		n.sm.mu.Lock()
		n.sm.filler = bytes
		n.sm.mu.Unlock()
	}
}

// TestSnapshotFillsFollower keeps a follower away until the others have let go
// of what it lacks. It gets the state as one stream, and the log behind it.
func TestSnapshotFillsFollower(t *testing.T) {
	for _, size := range []int{0, 100, 2<<20 - 300, 7 << 20} {
		c := newSteadyCluster(t)
		c.fill(size)
		c.propose(10)
		c.agree(1, 2, 3)
		away := c.leader()%3 + 1
		c.stop(away)
		c.propose(20)
		c.agree(c.leader(), 6-away-c.leader())
		c.forget()
		c.propose(3)
		c.boot(away)
		c.start(away, ShardConfig{Members: initialMembers()})
		c.agree(1, 2, 3)
		require.Equal(t, 1, c.nodes[away].sm.recoveries(), "size %d", size)
		require.Eventually(t, func() bool {
			for _, n := range c.nodes {
				if len(n.host.Snapshots()) > 0 {
					return false
				}
			}
			return true
		}, patience, time.Millisecond)

		// It is a replica like the others: it restarts, leads, and sends.
		c.stop(away)
		c.boot(away)
		c.start(away, ShardConfig{Members: initialMembers()})
		require.NoError(t, c.nodes[c.leader()].host.TransferLeadership(deadline(t), testShard, away))
		c.propose(3)
		other := away%3 + 1
		c.agree(1, 2, 3)
		c.stop(other)
		c.propose(10)
		c.agree(away, 6-away-other)
		c.forget()
		c.boot(other)
		c.start(other, ShardConfig{Members: initialMembers()})
		c.agree(1, 2, 3)
		for id := range c.nodes {
			c.stop(id)
		}
	}
}

// TestSnapshotFillsNewReplica adds a replica to a shard whose log begins late.
func TestSnapshotFillsNewReplica(t *testing.T) {
	c := newSteadyCluster(t)
	c.fill(5 << 20)
	c.propose(20)
	c.agree(1, 2, 3)
	c.forget()
	h := c.nodes[c.leader()].host
	require.NoError(t, h.AddNonVoting(deadline(t), testShard, 4, "n4"))
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.propose(5)
	c.agree(1, 2, 3, 4)
	require.Equal(t, 1, c.nodes[4].sm.recoveries())
	require.NoError(t, h.Promote(deadline(t), testShard, 4))
	require.NoError(t, h.TransferLeadership(deadline(t), testShard, 4))
	c.propose(5)
	c.agree(1, 2, 3, 4)
	c.retire(4)
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.propose(5)
	c.agree(1, 2, 3, 4)
}

// laggard keeps a follower away until it needs a snapshot and returns its id.
func (c *cluster) laggard(bytes int) (away, leader uint64) {
	c.fill(bytes)
	c.propose(5)
	c.agree(1, 2, 3)
	leader = c.leader()
	away = leader%3 + 1
	c.stop(away)
	c.propose(10)
	c.agree(leader, 6-away-leader)
	c.forget()
	return away, leader
}

// back starts the laggard again.
func (c *cluster) back(id uint64) {
	c.boot(id)
	c.start(id, ShardConfig{Members: initialMembers()})
}

// TestSnapshotLeavesOutWhatIsHeld fills a follower that has a part already.
func TestSnapshotLeavesOutWhatIsHeld(t *testing.T) {
	for held, want := range map[string]int{"": 16 << 20, "half": 8 << 20} {
		c := newSteadyCluster(t)
		away, _ := c.laggard(16 << 20)
		c.nodes[away].sm.held = []byte(held)
		c.back(away)
		c.agree(1, 2, 3)
		require.Equal(t, want, c.nodes[away].sm.got, held)
	}
}

// TestSnapshotSurvivesCrashes stops the receiver, and then the sender, in the
// middle of a stream.
func TestSnapshotSurvivesCrashes(t *testing.T) {
	c := newClusterWith(t, func(o *Options) { o.ElectionTicks = 100 })
	away, leader := c.laggard(16 << 20)
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	for _, n := range c.nodes {
		n.sm.block = func(written int) error {
			if written >= 8<<20 {
				<-released
			}
			return nil
		}
	}
	c.back(away)
	received := func() int64 {
		for _, p := range c.nodes[away].host.Snapshots() {
			return p.Bytes
		}
		return 0
	}
	require.Eventually(t, func() bool { return received() > 4<<20 }, patience, time.Millisecond)
	list := c.nodes[leader].host.Snapshots()
	require.Len(t, list, 1)
	require.True(t, list[0].Outgoing)
	require.Equal(t, away, list[0].ReplicaID)
	require.EqualValues(t, 16<<20+blockBytes, list[0].Total)

	c.stop(away)
	c.back(away)
	release()
	require.Eventually(t, func() bool { return received() > 0 || c.nodes[away].sm.recoveries() > 0 }, patience, time.Millisecond)
	c.stop(leader)
	for id, n := range c.nodes {
		if id != leader {
			n.host.PeerDown(c.nodes[leader].name)
		}
	}
	c.propose(3)
	c.agree(away, 6-away-leader)
	c.back(leader)
	c.agree(1, 2, 3)
}

// TestSnapshotIsRetried fails streams on both sides. Between the two nodes
// votes and heartbeats go on: nobody is elected.
func TestSnapshotIsRetried(t *testing.T) {
	tier.Integration(t)
	c := newClusterWith(t, func(o *Options) { o.ElectionTicks = 200 }) // less than the failures take
	away, leader := c.laggard(6 << 20)
	term := c.nodes[leader].host.Leader(testShard, leader).Term
	var fails atomic.Int32
	fails.Store(3)
	for _, n := range c.nodes {
		n.sm.block = func(written int) error {
			if written > 3<<20 && fails.Add(-1) >= 0 {
				return errors.New("the state cannot be read")
			}
			return nil
		}
	}
	c.back(away)
	c.agree(1, 2, 3)
	require.Negative(t, fails.Load())
	require.Equal(t, 1, c.nodes[away].sm.recoveries())
	require.Equal(t, term, c.nodes[leader].host.Leader(testShard, leader).Term)
}

// TestSnapshotOverBadNetwork loses, repeats and reorders frames of a stream.
func TestSnapshotOverBadNetwork(t *testing.T) {
	c := newSteadyCluster(t)
	away, _ := c.laggard(9 << 20)
	c.mesh.set(faults{drop: 0.05, duplicate: 0.2, reorder: 0.05})
	c.back(away)
	require.Eventually(t, func() bool { return c.nodes[away].sm.recoveries() > 0 }, patience, time.Millisecond)
	c.mesh.set(faults{})
	c.agree(1, 2, 3)
}

// TestChunksMayNotLie gives a host chunks that no honest peer sends.
func TestChunksMayNotLie(t *testing.T) {
	c := newSteadyCluster(t)
	c.propose(1)
	c.agree(1, 2, 3)
	leader := c.leader()
	to := leader%3 + 1
	h, name := c.nodes[to].host, c.nodes[leader].name
	good := func() *chunk {
		x := goodFirst()
		x.from, x.to, x.term = leader, to, h.Leader(testShard, to).Term
		x.members = pb.Membership{ConfigChangeId: 1, Addresses: initialMembers()}
		return x
	}
	send := func(x *chunk) error { return h.Receive(name, join(x.frame(testDeployment))) }
	require.ErrorIs(t, h.Receive(c.nodes[6-to-leader].name, join(good().frame(testDeployment))), ErrViolation)

	x := good()
	delete(x.members.Addresses, to)
	x.members.NonVotings = map[uint64]string{to: c.nodes[to].name}
	require.ErrorIs(t, send(x), ErrViolation, "a voter cannot become a non-voter")
	x = good()
	x.members.Addresses[6-to-leader] = "elsewhere"
	require.ErrorIs(t, send(x), ErrViolation, "a member does not move")
	x = good()
	x.shard = 99
	require.NoError(t, send(x), "not here")
	x = good()
	x.from = 6 - to - leader
	require.NoError(t, h.Receive(c.nodes[x.from].name, join(x.frame(testDeployment))), "no leader: refused")
	require.Empty(t, h.Snapshots())

	// A stream out of order ends, and what came of it goes.
	require.NoError(t, send(good()))
	require.Len(t, h.Snapshots(), 1)
	x = good()
	x.id, x.flags, x.total, x.members = 5, 0, 0, pb.Membership{}
	require.NoError(t, send(x))
	require.Eventually(t, func() bool { return len(h.Snapshots()) == 0 }, patience, time.Millisecond)
	c.propose(3)
	c.agree(1, 2, 3)
}
