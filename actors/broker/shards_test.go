package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/core"
	"chronik/actors/health/admin"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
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
	_, found := untold(m.Image(), nil)
	require.False(t, found, "there are no partitions")
	apply(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 1, Shards: []uint64{2, 3}})

	topic := m.Image().SortedTopics()[0]
	sizes := map[uint64]int64{topic.Partitions[0].ID: 7}
	shard, found := untold(m.Image(), sizes)
	require.True(t, found)
	require.EqualValues(t, 3, shard)
	sizes[topic.Partitions[1].ID] = damagedSize
	_, found = untold(m.Image(), sizes)
	require.False(t, found, "a damaged partition is told of, too")
}

// Goal: the partitions of a new cluster's first topics are led by all of its nodes, however
// slowly their shards are made: no node serves before. Method: the shards are made one by one.
func TestNewClusterServesWhenEachNodeHasShards(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	b := &Broker{}
	ready := func(late bool) bool { b.node.Image.Store(m.Image()); return b.shardsReady(late) }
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
	members := core.InitialMembers(m.Image(), m.Image().Shard(2))
	require.Equal(t, []metafsm.Member{{Name: "removed-2", ReplicaID: 1}, {Name: "removed-3", ReplicaID: 2}, {Name: "n4", ReplicaID: 3}}, members)
}

// Goal: people learn how long a copy takes yet.
func TestFillsTellWhatIsLeft(t *testing.T) {
	t.Parallel()
	known := leadersKnow{fills: map[replicaKey]raft.SnapshotProgress{{3, 7}: {Bytes: 300e6, Total: 1200e6, Started: time.Unix(0, 0)}}}
	s := &admin.Shard{ID: 3, Replicas: []admin.Replica{{Replica: 6}, {Replica: 7}}}
	known.addFills(s, time.Unix(10, 0))
	require.Nil(t, s.Replicas[0].Fill)
	require.Equal(t, &admin.Fill{BytesDone: 300e6, BytesTotal: 1200e6, ETASeconds: new(30.)}, s.Replicas[1].Fill)
}
