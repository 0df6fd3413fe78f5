package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
)

// Goal: a node waits for exactly the votes that the cluster will give it. Method: a cluster grows
// from one node to four, and the test looks at each step.
func TestDutiesFollowTheMetadata(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	expect := func(node int32, joining, voting []uint64, why string) {
		t.Helper()
		j, v := duties(m.Image(), node, placement.Params{})
		require.Equal(t, joining, j, why)
		require.Equal(t, voting, v, why)
	}
	register := func(name string) {
		apply(&metafsm.RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	promote := func(shard uint64, node int32) {
		r, _ := m.Image().Shard(shard).Replica(node)
		apply(&metafsm.SetReplicaRole{Shard: shard, ReplicaID: r.ReplicaID, Role: metafsm.Voter})
	}
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	register("n1")
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1}})
	expect(1, nil, []uint64{1, 2}, "the founder")
	for i, name := range []string{"n2", "n3"} {
		node := int32(i + 2)
		register(name)
		expect(node, []uint64{1, 2}, nil, "the controller has yet to add its replicas")
		apply(&metafsm.AddReplica{Shard: 1, Node: node})
		apply(&metafsm.AddReplica{Shard: 2, Node: node})
		expect(node, []uint64{1, 2}, nil, "its replicas do not vote yet")
		promote(2, node)
		expect(node, []uint64{1}, []uint64{2}, "the metadata shard counts too")
		promote(1, node)
		expect(node, nil, []uint64{1, 2}, "it votes everywhere")
	}
	register("n4")
	apply(&metafsm.AddReplica{Shard: 1, Node: 4})
	expect(4, nil, nil, "a fourth node gets no vote in the metadata shard")
	apply(&metafsm.AddReplica{Shard: 2, Node: 4})
	expect(4, nil, nil, "the shard has enough voters")
	old, _ := m.Image().Shard(2).Replica(3)
	apply(&metafsm.SetReplicaRole{Shard: 2, ReplicaID: old.ReplicaID, Role: metafsm.Leaving})
	expect(4, []uint64{2}, nil, "it succeeds a voter")
	expect(3, nil, []uint64{1, 2}, "a replica that is leaving still votes")
	apply(&metafsm.CordonBroker{ID: 4, Cordoned: true})
	expect(4, nil, nil, "a drained node is not promoted")
}

// Goal: elections do not affect readiness, however many follow each other; a shard that stays
// without a leader does.
func TestOnlyLastingLeaderlessnessCounts(t *testing.T) {
	t.Parallel()
	var e elections
	began := time.Unix(0, 0)
	require.Empty(t, e.overdue([]uint64{2, 3}, began))
	require.Empty(t, e.overdue([]uint64{3}, began.Add(time.Second)))
	require.Empty(t, e.overdue([]uint64{2, 3}, began.Add(leaderlessGrace)))
	require.Equal(t, []uint64{3}, e.overdue([]uint64{2, 3}, began.Add(leaderlessGrace+time.Second)))
	require.Empty(t, e.overdue(nil, began.Add(time.Hour)))
	require.Empty(t, e.overdue([]uint64{3}, began.Add(2*time.Hour)))
}
