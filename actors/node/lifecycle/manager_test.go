package lifecycle

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core"
	"chronik/actors/node/core/coretest"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
)

// newManager returns that of a node that does not run.
func newManager(peers *coretest.Peers) *Manager {
	return managerOf(core.New(coretest.Ports(peers), core.Self{}, placement.Params{}))
}

// newSecond is newManager for node 2 of two.
func newSecond(t *testing.T, first gossip.Node) *Manager {
	n := core.New(coretest.Ports(nil), core.Self{}, placement.Params{})
	coretest.Second(t, n, first)
	return managerOf(n)
}

func managerOf(n *core.Node) *Manager {
	return New(Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Store: &n.Store,
		MetaClient: &n.MetaClient, Actors: &n.Actors, Cluster: n, Shards: &n.Shards,
	}, Options{})
}

// Goal: a node that could not give up its votes before it stopped keeps them when it is back: it
// takes part in Raft before it is registered. Method: its next process is met.
func TestWhoIsBackPartsNoMore(t *testing.T) {
	t.Parallel()
	for boot, parts := range map[uint64]bool{7: true, 8: false} {
		l := newSecond(t, gossip.Node{Name: "n1", BootEpoch: boot})
		l.parting.Store(&parting{node: 1, bootEpoch: 7})
		require.Equal(t, parts, l.IsParting(1))
		require.False(t, l.IsParting(2))
	}
}

// Goal: the partitions of a new cluster's first topics are led by all of its nodes, however
// slowly their shards are made: no node serves before. Method: the shards are made one by one.
func TestNewClusterServesWhenEachNodeHasShards(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	l := newManager(nil)
	ready := func(late bool) bool { l.Image.Store(m.Image()); return l.shardsReady(late) }
	require.False(t, ready(false))
	for i := range 3 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", i+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	for id := uint64(2); ; id++ {
		missing := placement.MissingShards(m.Image(), placement.Params{DataShardsPerNode: 1})
		require.Equal(t, len(missing) == 0, ready(false), "shard %d is missing", id)
		require.Equal(t, id > 5, ready(true), "who waits in vain takes one of each kind")
		if len(missing) == 0 {
			require.EqualValues(t, 8, id)
			return
		}
		apply(&missing[0])
	}
}
