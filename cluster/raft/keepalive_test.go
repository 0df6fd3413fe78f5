package raft

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// Goal: disks that are slower than the election timeout cost no leader its
// office. Method: each fsync of all nodes takes two and a half times as long, which is
// more than any timeout that Raft draws, and commands are committed all the same.
func TestSlowDisksElectNobody(t *testing.T) {
	tier.Integration(t)
	const ticks = 100
	c := newClusterWith(t, func(o *Options) { o.ElectionTicks = ticks })
	for try := 1; !c.keepsLeader(5 * ticks / 2 * 10 * time.Millisecond); try++ {
		require.Less(t, try, 5, "a busy machine may keep a leader silent for as long, but not again and again")
	}
}

// keepsLeader tells if nobody else was elected while each fsync took so long.
func (c *cluster) keepsLeader(fsync time.Duration) bool {
	c.propose(3)
	c.agree(1, 2, 3)
	leader := c.leader()
	term := c.nodes[leader].host.Leader(testShard, leader).Term
	var slow []*vfs.Injected
	for _, n := range c.nodes {
		slow = append(slow, n.disk.Inject(vfs.Rule{Ops: vfs.OpSync, Sleep: func() { time.Sleep(fsync) }}))
	}
	h := c.nodes[leader].host
	for range 2 {
		rs, err := h.nh.Propose(h.nh.GetNoOPSession(testShard), []byte("slow"), time.Minute)
		require.NoError(c.t, err)
		r := <-rs.AppliedC()
		require.True(c.t, r.Completed() || h.Leader(testShard, leader).Term != term)
		rs.Release()
	}
	for _, s := range slow {
		s.Remove()
	}
	c.propose(3)
	return h.Leader(testShard, leader) == LeaderInfo{ShardID: testShard, ReplicaID: leader, Term: term, LeaderID: leader}
}

// Goal: a disk that hangs does cost them their office. Method: the leader's does,
// and the others go on.
func TestHangingDiskCostsTheOffice(t *testing.T) {
	c := newCluster(t)
	c.propose(3)
	c.agree(1, 2, 3)
	leader := c.leader()
	hung := make(chan struct{})
	release := sync.OnceFunc(func() { close(hung) })
	defer release()
	hang := c.nodes[leader].disk.Inject(vfs.Rule{Ops: vfs.OpSync, Hang: hung})
	h := c.nodes[leader].host
	rs, err := h.nh.Propose(h.nh.GetNoOPSession(testShard), []byte("stuck"), time.Minute)
	require.NoError(t, err)
	<-hang.Reached()
	other := leader%3 + 1
	require.Eventually(t, func() bool {
		now := c.nodes[other].host.Leader(testShard, other)
		return now.LeaderID != 0 && now.LeaderID != leader
	}, patience, time.Millisecond)
	release()
	<-rs.AppliedC()
	rs.Release()
	c.propose(3)
}
