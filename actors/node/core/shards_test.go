package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
)

// While leadership moves, nobody tells the sizes of a shard's partitions. A rebalance that
// took them for none to move would call an uneven cluster even.
func TestShardWithoutSizesIsFound(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	apply(&metafsm.RegisterBroker{Name: "n1", BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	for _, id := range []uint64{2, 3} {
		apply(&metafsm.CreateShard{ID: id, ShardKind: metafsm.Data, Nodes: []int32{1}})
	}
	_, found := shardWithoutSize(m.Image(), nil)
	require.False(t, found, "there are no partitions")
	apply(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 1, Shards: []uint64{2, 3}})

	topic := m.Image().SortedTopics()[0]
	sizes := map[uint64]int64{topic.Partitions[0].ID: 7}
	shard, found := shardWithoutSize(m.Image(), sizes)
	require.True(t, found)
	require.EqualValues(t, 3, shard)
	sizes[topic.Partitions[1].ID] = damagedSize
	_, found = shardWithoutSize(m.Image(), sizes)
	require.False(t, found, "a damaged partition is told of, too")
}

// Goal: a member that starts for the first time after others were removed starts the
// group that they had started, and not a smaller one, which could lead beside it.
func TestInitialMembersOutliveTheirNodes(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	for i := range 4 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", i+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{2, 3, 4}})
	for node := int32(2); node <= 3; node++ {
		replica := uint64(node - 1)
		apply(&metafsm.SetReplicaRole{Shard: 2, ReplicaID: replica, Role: metafsm.Leaving})
		apply(&metafsm.RemoveReplica{Shard: 2, ReplicaID: replica})
		apply(&metafsm.FenceBroker{ID: node, BootEpoch: 1, Fenced: true})
		apply(&metafsm.RemoveBroker{ID: node})
	}
	members := InitialMembers(m.Image(), m.Image().Shard(2))
	require.Equal(t, []metafsm.Member{{Name: "removed-2", ReplicaID: 1}, {Name: "removed-3", ReplicaID: 2}, {Name: "n4", ReplicaID: 3}}, members)
}

// A shard that the cluster gives to a node which is stopping does not make it fail.
func TestNewShardsDoNotFailAStop(t *testing.T) {
	t.Parallel()
	n := New(Ports{Ended: func(err error) { t.Errorf("it has ended: %v", err) }}, Self{}, placement.Params{})
	system := runtime.NewSystem(runtime.Options{Name: "stopping"})
	require.NoError(t, system.Shutdown(t.Context()))
	_, err := system.Spawn(runtime.Props{Name: "commit/2.1", New: func() runtime.Actor { return nil }})
	n.Fatal(fmt.Errorf("shard 2: commit queue: %w", err))
	require.False(t, n.Failed())
}
