package raft

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: a node that is killed while it waits for its disk is not taken for one on an older copy
// of its data: until then its host has answered for it, in terms that it never got to know. What
// it has really told is remembered. Method: a leader is elected while a follower's disk hangs.
func TestAnswersOfWaitingReplicasPromiseNothing(t *testing.T) {
	c := newSteadyCluster(t)
	c.propose(3)
	c.agree(1, 2, 3)
	old := c.leader()
	waiting, next := old%3+1, (old+1)%3+1
	known := func() []Position {
		states, err := c.nodes[waiting].log.States()
		require.NoError(t, err)
		return []Position{{ShardID: testShard, ReplicaID: waiting, Term: states[0].Term, LastIndex: states[0].LastIndex}}
	}
	hung := make(chan struct{})
	release := sync.OnceFunc(func() { close(hung) })
	defer release()
	hang := c.nodes[waiting].disk.Inject(vfs.Rule{Ops: vfs.OpSync, Hang: hung})
	c.propose(1)
	<-hang.Reached()
	require.NoError(t, c.nodes[old].host.TransferLeadership(deadline(t), testShard, next))
	leader := c.nodes[next].host
	follows := func() bool {
		for _, p := range leader.Progress(testShard) {
			if p.ReplicaID == waiting {
				return p.Active
			}
		}
		return false
	}
	require.Eventually(t, follows, patience, time.Millisecond)
	before := known()
	require.Empty(t, Forgotten(leader.Promises(), c.nodes[waiting].name, before))

	hang.Remove()
	release()
	c.propose(3)
	c.agree(1, 2, 3)
	require.Empty(t, Forgotten(leader.Promises(), c.nodes[waiting].name, known()))
	require.Equal(t, before, Forgotten(leader.Promises(), c.nodes[waiting].name, before))
}
