package raft

import (
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// cut checkpoints and compacts one node, waits until its log is cut, and
// returns up to where, 0 if it is not.
func (c *cluster) cut(id uint64, pressed bool) uint64 {
	c.t.Helper()
	n := c.nodes[id]
	index := n.sm.applied()
	n.log.SetCheckpoint(testShard, id, index)
	target := n.host.releasable(n.host.shard(testShard), testShard, index, pressed)
	if target < 2 {
		return 0
	}
	require.NoError(c.t, n.host.Compact(deadline(c.t), testShard, index, pressed))
	require.Eventually(c.t, func() bool { return n.log.BytesBetween(testShard, id, 0, target-2) == 0 }, patience, time.Millisecond)
	return target
}

// kept returns the bytes of a node's log.
func (c *cluster) kept(id uint64) int64 {
	return c.nodes[id].log.BytesBetween(testShard, id, 0, c.nodes[id].sm.applied())
}

func (c *cluster) retain(bytes, most int64) {
	for _, n := range c.nodes {
		if n.host != nil {
			n.host.opts.RetainBytes, n.host.opts.RetainMaxBytes = bytes, most
		}
	}
}

// TestLogIsKeptForTheAbsent cuts logs only when as much can go as is kept, so
// that a replica that was away for a short while is served from the log.
func TestLogIsKeptForTheAbsent(t *testing.T) {
	c := newSteadyCluster(t)
	c.retain(64<<10, 1<<20)
	c.propose(5)
	c.agree(1, 2, 3)
	away := c.leader()%3 + 1
	c.stop(away)
	other := 6 - away - c.leader()
	c.propose(8)
	c.agree(c.leader(), other)
	for id := range c.nodes {
		if id != away {
			require.Zero(t, c.cut(id, false), "little is not worth a cut")
		}
	}
	c.boot(away)
	c.start(away, ShardConfig{Members: initialMembers()})
	c.agree(1, 2, 3)
	require.Zero(t, c.nodes[away].sm.recoveries())

	c.retain(64<<10, 1<<20)
	c.propose(80)
	c.agree(1, 2, 3)
	for id, n := range c.nodes {
		require.Eventually(t, func() bool { // the leader hears of the others' progress a little later
			index := n.sm.applied()
			return n.host.releasable(n.host.shard(testShard), testShard, index, false) == min(index, n.log.IndexBelow(testShard, id, 64<<10))
		}, patience, time.Millisecond)
		first := c.cut(id, false)
		require.GreaterOrEqual(t, c.kept(id), int64(64<<10))
		require.Less(t, c.kept(id), int64(80<<10))
		require.Greater(t, c.cut(id, true), first, "pressure takes what was kept")
	}

	// The last cuts were behind Raft's back: nothing was applied since the ones
	// before. Who needs what is gone is filled all the same.
	h := c.nodes[c.leader()].host
	require.NoError(t, h.AddNonVoting(deadline(t), testShard, 4, "n4"))
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	c.agree(1, 2, 3, 4)
	require.Equal(t, 1, c.nodes[4].sm.recoveries())
	for id := range c.nodes {
		c.retire(id)
		c.boot(id)
		cfg := ShardConfig{Members: initialMembers()}
		if id == 4 {
			cfg = ShardConfig{Join: true, NonVoting: true}
		}
		c.start(id, cfg)
	}
	c.propose(3)
	c.agree(1, 2, 3, 4)
}

// Goal: a node that has installed a snapshot gives back its room also if the disk is full to the last
// byte. Method: the disk refuses what takes the snapshot's place for a while.
func TestInstalledSnapshotGoesFromFullDisk(t *testing.T) {
	tier.Integration(t)
	var full []*vfs.Injected
	c := newClusterWith(t, func(o *Options) {
		steady(o)
		if o.NodeName == "n4" {
			disk := vfs.NewFault(o.FS)
			for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpWrite} {
				full = append(full, disk.Inject(vfs.Rule{Ops: op, Path: "*" + shrunkSuffix, Times: 1, Err: syscall.ENOSPC}))
			}
			o.FS = disk
		}
	})
	c.retain(1, 1)
	c.propose(20)
	c.agree(1, 2, 3)
	for id := range c.nodes {
		require.NotZero(t, c.cut(id, true))
	}
	require.NoError(t, c.nodes[c.leader()].host.AddNonVoting(deadline(t), testShard, 4, "n4"))
	c.boot(4)
	c.start(4, ShardConfig{Join: true, NonVoting: true})
	for _, rule := range full {
		<-rule.Reached()
	}
	c.propose(3)
	c.agree(1, 2, 3, 4) // it applies nothing more before
}

// TestQuietCutsWaitForRaft cuts a log again at once, when nothing was applied
// since: Raft may still have to make the first cut, for which it needs an entry
// that the second one must not take away.
func TestQuietCutsWaitForRaft(t *testing.T) {
	c := newCluster(t)
	c.propose(5)
	c.agree(1, 2, 3)
	for range 100 {
		c.propose(1)
		c.agree(1, 2, 3)
		for id, n := range c.nodes {
			index := n.sm.applied()
			n.log.SetCheckpoint(testShard, id, index)
			for range 3 {
				require.NoError(t, n.host.Compact(deadline(t), testShard, index-1, true))
				require.NoError(t, n.host.Compact(deadline(t), testShard, index, true))
			}
		}
	}
	c.propose(1)
	c.agree(1, 2, 3)
}

// TestLeaderKeepsLogForThoseBehind holds the log for a replica that answers
// and is behind, up to a limit, and not at all under pressure.
func TestLeaderKeepsLogForThoseBehind(t *testing.T) {
	c := newSteadyCluster(t)
	c.retain(1, 150<<10)
	c.propose(5)
	c.agree(1, 2, 3)
	leader := c.leader()
	slow := leader%3 + 1
	s := c.nodes[leader].host.shard(testShard)
	mark := c.nodes[leader].sm.applied()
	silent := func(since time.Duration) { // as if it had acknowledged nothing since the mark
		s.mu.Lock()
		defer s.mu.Unlock()
		s.match[slow].match, s.match[slow].contact = mark, time.Now().Add(-since)
	}
	behind := func() { silent(0) }
	c.propose(20)
	c.agree(1, 2, 3)
	c.mesh.isolate(c.nodes[slow].name, c.names(), true)
	c.mesh.settle(c.nodes[leader])
	behind()
	require.LessOrEqual(t, c.cut(leader, false), mark)
	c.propose(80)
	behind()
	first := c.cut(leader, false)
	require.Greater(t, first, mark, "over the limit")
	require.GreaterOrEqual(t, c.kept(leader), int64(150<<10))
	require.Less(t, c.kept(leader), int64(170<<10))

	// One that is being filled counts more, also under pressure.
	c.nodes[leader].host.filled(testShard, slow)
	c.propose(40)
	behind()
	require.LessOrEqual(t, c.cut(leader, true), mark)
	silent(snapshotStallTimeout / 2)
	require.LessOrEqual(t, c.cut(leader, true), mark, "it installs the snapshot")
	s.mu.Lock()
	delete(s.filled, slow)
	s.mu.Unlock()
	behind()
	require.Greater(t, c.cut(leader, true), first)
	c.mesh.isolate(c.nodes[slow].name, c.names(), false)
	c.agree(1, 2, 3)
}

// TestStreamEndsBeforeTheLogFillsTheDisk ends a stream that holds up the log
// for too long, after which the log can be cut.
func TestStreamEndsBeforeTheLogFillsTheDisk(t *testing.T) {
	c := newSteadyCluster(t)
	away, leader := c.laggard(8 << 20)
	c.retain(1, 20<<10)
	stuck := make(chan struct{})
	release := sync.OnceFunc(func() { close(stuck) })
	defer release()
	c.nodes[leader].sm.block = func(written int) error {
		if written > 3<<20 {
			<-stuck
		}
		return nil
	}
	c.back(away)
	h := c.nodes[leader].host
	require.Eventually(t, func() bool { return len(h.Snapshots()) > 0 && h.Snapshots()[0].Bytes > 0 }, patience, time.Millisecond)
	require.Zero(t, c.cut(leader, true))
	require.NoError(t, h.streams.sending(testShard).failure(), "it may hold up some of the log")
	c.propose(120) // far more than the limit for one that is being filled
	require.Zero(t, c.cut(leader, true))
	require.ErrorIs(t, h.streams.sending(testShard).failure(), errLogHeld)
	release()
	c.agree(1, 2, 3)
	require.Eventually(t, func() bool { return h.streams.sending(testShard) == nil }, patience, time.Millisecond)
	require.NotZero(t, c.cut(leader, true))
}
