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
		"shard 3 (data, 1 partition) has no leader: 1 of 2 voters available, which is not a quorum",
		"node 2 is unreachable from node 1",
		"node 3 is down or unreachable",
		"shard 3 (data) has only 1 of 3 voters",
		"shard 2: the replica on node 1 does not respond",
		"shard 3: the replica on node 1 is being removed",
		"preferred leaders are uneven: run 'chronik cluster rebalance' to balance them with 1 change",
	}, Problems(c, m.Image()))
	c.Nodes[1].LinkUp = true
	got := Problems(c, m.Image())
	require.Contains(t, got, "shard 2: the replica on node 2 is lagging: 999 entries behind")
	require.Contains(t, got, "shard 3: the replica on node 2 is catching up")
	c.Shards[1].Replicas[2].Fill = &adminapi.Fill{BytesDone: 300e6, BytesTotal: 1200e6, ETASeconds: new(30.)}
	require.Contains(t, Problems(c, m.Image()), "shard 3: the replica on node 2 is catching up: 300 of about 1200 MB copied, 30 s left")
	c.Nodes = c.Nodes[:2]
	require.Contains(t, Problems(c, m.Image()), "a two-node cluster tolerates no node failure: a quorum needs both nodes")

	r := c.Shards[0].Replicas
	r[0].Damaged = 2
	require.Contains(t, Problems(c, m.Image()), "shard 2: the files of 2 partitions on node 1 are corrupt and are being rebuilt")
	r[1].Damaged, r[2].Diverged = 1, true
	got = Problems(c, m.Image())
	require.Contains(t, got, "shard 2: the files of 1 partition on node 2 are corrupt, and no other replica of the shard is fully intact")
	require.Contains(t, got, "shard 2: the replica on node 3 has diverged from the others and is offline: remove the node, then rejoin it with an empty data directory")
	c.Shards[0].Divided = []int32{1, 2}
	require.Contains(t, Problems(c, m.Image()), "shard 2: the replicas on nodes 1, 2 have diverged, with no majority for any state: run 'chronik cluster compare'")
	c.Shards[0].Replicas = r[:1]
	require.Contains(t, Problems(c, m.Image()), "shard 2: the files of 2 partitions on node 1 are corrupt, and there is no other replica: the data stays offline")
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
		"node 4 has fewer replicas than other nodes: run 'chronik cluster rebalance'",
	}, Problems(&adminapi.Cluster{}, m.Image()))
}
