package raft

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

func TestMembersChange(t *testing.T) {
	c := newSteadyCluster(t)
	c.propose(5)
	lead := c.leader()
	h := c.nodes[lead].host
	ctx := deadline(t)
	require.ErrorIs(t, c.nodes[lead%3+1].host.AddNonVoting(ctx, testShard, 4, "n4"), ErrNotLeader)
	require.ErrorIs(t, h.AddNonVoting(ctx, 77, 4, "n4"), ErrNoShard)
	require.ErrorIs(t, h.AddNonVoting(ctx, testShard, 4, " N4"), ErrRefused)
	require.ErrorIs(t, h.AddNonVoting(ctx, testShard, 4, "n1"), ErrRefused, "one replica for each node")
	require.ErrorIs(t, h.Promote(ctx, testShard, 4), ErrRefused)
	require.NoError(t, h.AddNonVoting(ctx, testShard, 4, "n4"))
	require.NoError(t, h.AddNonVoting(ctx, testShard, 4, "n4"), "done already")
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.propose(5)
	c.agree(1, 2, 3, 4)
	require.NoError(t, h.Promote(ctx, testShard, 4))
	require.NoError(t, h.Promote(ctx, testShard, 4))
	m, err := h.Membership(ctx, testShard)
	require.NoError(t, err)
	require.Equal(t, map[uint64]string{1: "n1", 2: "n2", 3: "n3", 4: "n4"}, m.Voters)
	require.Empty(t, m.NonVoters)

	gone := lead%3 + 1
	require.NoError(t, h.RemoveReplica(ctx, testShard, gone))
	require.NoError(t, h.RemoveReplica(ctx, testShard, gone))
	require.ErrorIs(t, h.AddNonVoting(ctx, testShard, gone, c.nodes[gone].name), ErrRefused, "an id never comes back")
	old := c.nodes[gone].host
	require.Eventually(t, func() bool {
		return c.nodes[gone].removed.Load() || old.Leader(testShard, gone).LeaderID == 0
	}, patience, time.Millisecond, "it learns of its removal, or that it has no leader")
	require.ErrorIs(t, old.RemoveData(ctx, testShard, gone), ErrRunning)
	require.NoError(t, old.StopShard(testShard, gone))
	require.ErrorIs(t, old.StopShard(testShard, gone), ErrNoShard)
	require.NoError(t, old.RemoveData(ctx, testShard, gone))

	// The promoted one restarts as it was added, and can lead.
	c.stop(4)
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.propose(5)
	require.NoError(t, h.TransferLeadership(ctx, testShard, 4))
	c.propose(5)
	left := slices.DeleteFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return id == gone })
	c.agree(left...)
	for _, id := range left {
		require.False(t, c.nodes[id].removed.Load())
	}
}

// A state machine that is still being closed uses the replica's files.
func TestRemoveDataAwaitsStateMachine(t *testing.T) {
	c := newCluster(t)
	c.propose(1)
	gone := c.leader()%3 + 1
	n := c.nodes[gone]
	n.sm.closes = &gate{reached: make(chan struct{}), opened: make(chan struct{})}
	open := sync.OnceFunc(func() { close(n.sm.closes.opened) })
	defer open()
	require.NoError(t, n.host.StopShard(testShard, gone))
	<-n.sm.closes.reached
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, n.host.RemoveData(ctx, testShard, gone), ErrNotReady)
	open()
	require.Eventually(t, func() bool { return n.host.RemoveData(deadline(t), testShard, gone) == nil }, patience, time.Millisecond)
	stored, err := n.host.Stored()
	require.NoError(t, err)
	require.Empty(t, stored)
}

// Goal: a replica is removed although the disk has no room for the mark of that, and the node
// goes on. Method: the disk refuses to make the file, or what is written to it.
func TestReplicaIsRemovedOnAFullDisk(t *testing.T) {
	for _, ops := range []vfs.Op{vfs.OpCreate, vfs.OpWrite, vfs.OpSync} {
		var full []*vfs.Injected
		c := newClusterWith(t, func(o *Options) {
			disk := vfs.NewFault(o.FS)
			full = append(full, disk.Inject(vfs.Rule{Ops: ops, Path: removedMark, Err: syscall.ENOSPC}))
			o.FS = disk
		})
		c.propose(1)
		gone := c.leader()%3 + 1
		n := c.nodes[gone]
		require.NoError(t, n.host.StopShard(testShard, gone))
		require.Eventually(t, func() bool { return n.host.RemoveData(deadline(t), testShard, gone) == nil }, patience, time.Millisecond)
		require.True(t, slices.ContainsFunc(full, func(r *vfs.Injected) bool { return r.Fired() > 0 }))
		stored, err := n.host.Stored()
		require.NoError(t, err)
		require.Empty(t, stored)
	}
}

// The target of a transfer that has not applied all it knows to be committed
// skips the election. It is asked again long before the election timeout, which
// is longer than this test waits.
func TestTransferToReplicaThatIsApplying(t *testing.T) {
	c := newClusterWith(t, func(o *Options) { o.Tick, o.ElectionTicks = time.Second, 100 })
	c.propose(1)
	from := c.leader()
	to := from%3 + 1
	target := c.nodes[to].sm
	require.Eventually(t, func() bool { return len(target.snapshot()) > 0 }, patience, time.Millisecond)
	target.mu.Lock()
	release := sync.OnceFunc(target.mu.Unlock)
	defer release()
	c.propose(1)
	moved := make(chan error, 1)
	go func() { moved <- c.nodes[from].host.TransferLeadership(deadline(t), testShard, to) }()
	require.Eventually(t, func() bool { return !c.tryPropose(from, []byte("refused")) }, patience, time.Millisecond,
		"the leader takes nothing while it hands over")
	release()
	require.NoError(t, <-moved)
}

// TestLastVoterStays grows a shard of one to two and back.
func TestLastVoterStays(t *testing.T) {
	c := &cluster{t: t, mesh: newMesh(), nodes: map[uint64]*member{}, tune: steady}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	c.boot(1)
	c.start(1, ShardConfig{Members: map[uint64]string{1: "n1"}})
	c.propose(3)
	h, ctx := c.nodes[1].host, deadline(t)
	require.ErrorIs(t, h.RemoveReplica(ctx, testShard, 1), ErrRefused)
	require.NoError(t, h.AddNonVoting(ctx, testShard, 2, "n2"))
	c.boot(2)
	c.start(2, ShardConfig{Join: true, NonVoting: true})
	require.NoError(t, h.Promote(ctx, testShard, 2))
	c.propose(3)
	c.agree(1, 2)

	// A restart must not make it believe that it is alone.
	require.NoError(t, h.TransferLeadership(ctx, testShard, 2))
	require.EqualValues(t, 2, c.leader())
	term := c.nodes[2].host.Leader(testShard, 2).Term
	c.stop(1)
	c.boot(1)
	c.start(1, ShardConfig{Members: map[uint64]string{1: "n1"}})
	c.propose(3)
	c.agree(1, 2)
	require.Equal(t, LeaderInfo{ShardID: testShard, ReplicaID: 2, Term: term, LeaderID: 2}, c.nodes[2].host.Leader(testShard, 2))
}

// TestBadNetworkDoesNoHarm loses, repeats and reorders frames.
func TestBadNetworkDoesNoHarm(t *testing.T) {
	c := newCluster(t)
	c.leader()
	c.mesh.set(faults{drop: 0.05, duplicate: 0.2, reorder: 0.2})
	c.propose(60)
	c.mesh.set(faults{})
	c.agree(1, 2, 3)
}

func TestPartitionedLeaderStepsDown(t *testing.T) {
	c := newCluster(t)
	c.propose(5)
	old := c.leader()
	c.mesh.isolate(c.nodes[old].name, c.names(), true)
	require.Eventually(t, func() bool {
		for id, n := range c.nodes {
			if id != old && n.host.Leader(testShard, id).IsLocal() {
				return !c.nodes[old].host.Leader(testShard, old).IsLocal()
			}
		}
		return false
	}, patience, time.Millisecond)
	c.propose(5)
	c.mesh.isolate(c.nodes[old].name, c.names(), false)
	c.propose(5)
	c.agree(1, 2, 3)
}

// TestForwardedProposals pass for the shard that allows them and for no other.
func TestForwardedProposals(t *testing.T) {
	c := newSteadyCluster(t)
	for id, n := range c.nodes {
		m := newMemory()
		require.NoError(t, n.host.StartShard(ShardConfig{
			ShardID: metaTestShard, ReplicaID: id, Members: initialMembers(), Campaign: id == 1,
		}, func() StateMachine { return m }))
	}
	ask := func(id, shardID uint64, limit time.Duration) bool {
		nh := c.nodes[id].host.nh
		rs, err := nh.Propose(nh.GetNoOPSession(shardID), []byte("forwarded"), limit)
		if err != nil {
			return false
		}
		defer rs.Release()
		r := <-rs.AppliedC()
		return r.Completed()
	}
	require.Eventually(t, func() bool { return ask(3, metaTestShard, time.Second) }, patience, time.Millisecond)
	c.propose(1)
	c.agree(1, 2, 3) // all know the leader
	before := c.nodes[1].sm.applied()
	require.False(t, ask(c.leader()%3+1, testShard, 300*time.Millisecond))
	require.Equal(t, before, c.nodes[1].sm.applied())
}

// TestLostLogIsCutOff starts a replica again whose disk has forgotten what it
// acknowledged: it must fall silent instead of voting or ending the process.
func TestLostLogIsCutOff(t *testing.T) {
	c := newSteadyCluster(t) // another leader would not know what it had acknowledged
	c.propose(20)
	c.agree(1, 2, 3)
	lead := c.leader()
	lost := lead%3 + 1
	n := c.nodes[lost]
	c.stop(lost)
	n.fs, n.sm = vfs.NewMem(99), newMemory()
	c.boot(lost)
	c.start(lost, ShardConfig{Members: initialMembers()})
	require.Eventually(t, func() bool { return n.host.shard(testShard).damaged.Load() }, patience, time.Millisecond)
	require.Empty(t, n.sm.snapshot())
	c.propose(5)
}

func TestPeerMaySpeakOnlyForItself(t *testing.T) {
	c := newSteadyCluster(t)
	c.propose(1)
	h := c.nodes[1].host
	before := h.Leader(testShard, 1)
	f := encodeAll(t, pbHeartbeat(3, 1, before.Term+5))
	err := h.Receive("n2", join(f[0]))
	require.ErrorIs(t, err, ErrViolation)
	require.ErrorContains(t, err, "is on node n3")
	require.Equal(t, before, h.Leader(testShard, 1))
	require.Error(t, h.Receive("n2", []byte("rubbish")))
	require.NoError(t, h.Receive("n2", join(encodeAll(t, pbHeartbeat(2, 9, 1))[0])), "for a replica that is not here")
}

func TestBadConfigurationsAreRefused(t *testing.T) {
	c := newCluster(t)
	h := c.nodes[1].host
	sm := func() StateMachine { panic("not started") }
	for _, cfg := range []ShardConfig{
		{ReplicaID: 1},
		{ShardID: 8},
		{ShardID: 8, ReplicaID: 1},
		{ShardID: 8, ReplicaID: 1, Members: map[uint64]string{2: "n1"}},
		{ShardID: 8, ReplicaID: 1, Members: map[uint64]string{1: "n2"}},
		{ShardID: 8, ReplicaID: 1, Members: map[uint64]string{1: "n1", 2: "n1"}},
		{ShardID: 8, ReplicaID: 1, Members: map[uint64]string{1: "n1", 2: "N2"}},
		{ShardID: 8, ReplicaID: 1, NonVoting: true, Members: map[uint64]string{1: "n1"}},
	} {
		require.Error(t, h.StartShard(cfg, sm), "%+v", cfg)
	}
	err := h.StartShard(ShardConfig{ShardID: testShard, ReplicaID: 1, Members: initialMembers()}, sm)
	require.ErrorIs(t, err, ErrRunning)
	require.True(t, errors.Is(h.StopShard(8, 1), ErrNoShard))
}

// Goal: an initial member that starts for the first time after another one was removed
// knows the present members. Method: it has no other name for the removed one.
func TestInitialMemberStartsLate(t *testing.T) {
	c := &cluster{t: t, mesh: newMesh(), nodes: map[uint64]*member{}, tune: steady}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	c.boot(1)
	c.boot(2)
	c.start(1, ShardConfig{Members: initialMembers()})
	c.start(2, ShardConfig{Members: initialMembers(), Campaign: true})
	c.propose(3)
	ctx, lead := deadline(t), c.leader()
	h, gone := c.nodes[lead].host, 3-lead
	require.NoError(t, h.AddNonVoting(ctx, testShard, 4, "n4"))
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.agree(lead, 4)
	require.NoError(t, h.Promote(ctx, testShard, 4))
	require.NoError(t, h.RemoveReplica(ctx, testShard, gone))
	c.stop(gone)

	members := initialMembers()
	members[gone] = "removed"
	c.boot(3)
	c.start(3, ShardConfig{Members: members})
	c.propose(3)
	c.agree(lead, 3, 4)
	want, err := h.Membership(ctx, testShard)
	require.NoError(t, err)
	got, err := c.nodes[3].host.Membership(ctx, testShard)
	require.NoError(t, err)
	require.Equal(t, want, got)
}
