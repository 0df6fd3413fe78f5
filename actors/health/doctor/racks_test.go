package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/protocol/adminapi"
)

// Goal: a rack that holds a quorum is reported once for the cluster, with advice that fits the number
// of racks. Method: the metadata shard and a data shard are on the first three nodes.
func TestRackThatHoldsAQuorumIsFound(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		racks  []string
		advice string // empty: no finding
	}{
		{[]string{"", "", ""}, ""},
		{[]string{"a", "a", "a"}, ""},
		{[]string{"a", "a", "a", ""}, ""},
		{[]string{"a", "b", "c", "a"}, ""},
		{[]string{"a", "a", "b"}, "add a node in a third rack"},
		{[]string{"a", "a", "b", "c"}, "run 'chronik cluster rebalance'; if"},
	} {
		m, apply := metatest.New(t)
		apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: metaShard, Members: []metafsm.Member{
			{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3},
		}})
		for n, rack := range c.racks {
			apply(&metafsm.RegisterBroker{Name: fmt.Sprint("n", n+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Rack: rack})
		}
		apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
		var r Record
		facts := &Facts{Now: noon, Racks: RacksOf(m.Image())}
		require.Empty(t, r.Examine(facts), "it has not lasted")
		facts.Now = noon.Add(racksFor)
		node := &adminapi.Diagnosis{Findings: r.Examine(facts)}
		found := Merge([]*adminapi.Diagnosis{node, node})
		if c.advice == "" {
			require.Empty(t, found, c.racks)
			continue
		}
		require.Len(t, found, 1, c.racks)
		require.Equal(t, adminapi.KindRackQuorum, found[0].Kind)
		require.Equal(t, "shards 1 (metadata), 2 would lose quorum if rack a failed", found[0].Problem)
		require.Contains(t, found[0].Advice, c.advice)
	}
}
