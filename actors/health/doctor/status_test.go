package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/protocol/adminapi"
)

// Goal: what is wrong is said in words, the worst first, and nothing is said of a
// cluster that is well. Method: a cluster description with each problem.
func TestProblemsInWords(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	for i := range 3 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", i+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
	replica := func(node int32, role string, lag uint64, inSync bool) adminapi.Replica {
		return adminapi.Replica{Node: node, Role: role, LagEntries: &lag, InSync: &inSync}
	}
	c := &adminapi.Cluster{
		Node:  1,
		Nodes: []adminapi.Node{{ID: 1, Name: "n1", LinkUp: true, BootEpoch: 1}, {ID: 2, Name: "n2", LinkUp: true, BootEpoch: 1}, {ID: 3, Name: "n3", LinkUp: true, BootEpoch: 1}},
		Shards: []adminapi.Shard{{
			ID: 2, Kind: "data", Factor: 3, Leader: 1, Partitions: 4,
			Replicas: []adminapi.Replica{replica(1, "voter", 0, true), replica(2, "voter", 3, true), replica(3, "voter", 0, true)},
		}},
	}
	require.Empty(t, Problems(c, m.Image()))

	apply(&metafsm.FenceBroker{ID: 3, BootEpoch: 1, Fenced: true})
	apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1, Fenced: true})
	apply(&metafsm.CreateShard{ID: 3, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
	apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1})
	c.Nodes[1].LinkUp, c.Nodes[2].Fenced = false, true
	c.Shards[0].Replicas[0] = replica(1, "voter", 256, false)
	c.Shards[0].Replicas[1] = replica(2, "voter", 999, false)
	c.Shards = append(c.Shards, adminapi.Shard{
		ID: 3, Kind: "data", Factor: 3, Leader: -1, Partitions: 1,
		Replicas: []adminapi.Replica{{Node: 3, Role: "voter"}, {Node: 1, Role: "leaving"}, {Node: 2, Role: "non-voter"}},
	})
	require.Equal(t, []string{
		"shard 3 (data, 1 partitions) has no leader: 1 of its 2 voters are there, which is no majority",
		"node 2 (n2) is not reached by node 1",
		"node 3 (n3) is away",
		"shard 3 (data) has 1 of the 3 voters that it wants",
		"shard 2: the replica on node 1 does not answer",
		"shard 3: the replica on node 1 is leaving",
		"preferred leaders are uneven: 1 change would make them even ('chronik cluster rebalance')",
	}, Problems(c, m.Image()))
	c.Nodes[1].LinkUp = true
	got := Problems(c, m.Image())
	require.Contains(t, got, "shard 2: the replica on node 2 is behind, 999 entries are missing")
	require.Contains(t, got, "shard 3: the replica on node 2 is being filled")
	c.Shards[1].Replicas[2].Fill = &adminapi.Fill{BytesDone: 300e6, BytesTotal: 1200e6, ETASeconds: new(30.)}
	require.Contains(t, Problems(c, m.Image()), "shard 3: the replica on node 2 is being filled: 300 of about 1200 MB are there, 30 s left")
	c.Nodes = c.Nodes[:2]
	require.Contains(t, Problems(c, m.Image()), "a cluster of two nodes tolerates the loss of none: a majority of two is both")

	r := c.Shards[0].Replicas
	r[0].Damaged = 2
	require.Contains(t, Problems(c, m.Image()), "shard 2: on node 1 the files of 2 partitions are damaged and are being rebuilt")
	r[1].Damaged, r[2].Diverged = 1, true
	got = Problems(c, m.Image())
	require.Contains(t, got, "shard 2: on node 2 the files of 1 partition are damaged, as are others on all other nodes")
	require.Contains(t, got, "shard 2: the replica on node 3 has another state than the others and serves nothing: have node 3 removed, and let it join again with an empty data directory")
	c.Shards[0].Divided = []int32{1, 2}
	require.Contains(t, Problems(c, m.Image()), "shard 2: the replicas on nodes 1 2 have different states, and no majority says which is right")
	c.Shards[0].Replicas = r[:1]
	require.Contains(t, Problems(c, m.Image()), "shard 2: on node 1 the files of 2 partitions are damaged, and no other node has them: they stay offline")
}

// A node that joins three others leads some shards, but is given no replica of those
// that there were. Who looks at the cluster learns what to do.
func TestNodeWithFewerReplicasIsNamed(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	join := func(n int) {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", n), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	for n := range 3 {
		join(n + 1)
	}
	for i := range 3 {
		first := int32(i)
		apply(&metafsm.CreateShard{ID: uint64(i + 2), ShardKind: metafsm.Data, Nodes: []int32{first + 1, (first+1)%3 + 1, (first+2)%3 + 1}})
	}
	require.Empty(t, Problems(&adminapi.Cluster{}, m.Image()))
	join(4)
	require.Equal(t, []string{
		"node 4 has fewer replicas than others: 'chronik cluster rebalance' gives it its share",
	}, Problems(&adminapi.Cluster{}, m.Image()))
}
