package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

// Goal: a node with a new disk finds the member whose place it takes, also if the metadata do not
// know that one's name yet, as before an upgrade is finalized. Method: names and addresses.
func TestPredecessorIsFound(t *testing.T) {
	t.Parallel()
	at := func(host string) []metafsm.Listener { return []metafsm.Listener{{Name: "L", Host: host, Port: 9092}} }
	for _, tc := range []struct {
		label, host string // of the old member
		name        string // of the node, which is at host "a"
		found       bool
	}{
		{host: "a", found: true},
		{host: "b"},
		{label: "db1", host: "b", name: "db1", found: true},
		{label: "db1", host: "a", name: "db2"},
		{host: "a", name: "db1", found: true},
		{host: "b", name: "db1"},
	} {
		m, index := metafsm.New(), uint64(0)
		apply := func(cmd metafsm.Command) {
			index++
			raw, err := metafsm.Encode(cmd)
			require.NoError(t, err)
			res := m.Apply(index, raw)
			require.True(t, res.OK(), res.Message)
		}
		apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
		apply(&metafsm.RegisterBroker{Name: "n1", BootEpoch: 1, Listeners: at(tc.host), MaxLevel: metafsm.MaxLevel})
		if tc.label != "" {
			apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
			apply(&metafsm.LabelBroker{ID: 1, Label: tc.label})
		}
		l := newManager(nil)
		l.Label, l.Listeners = tc.name, at("a")
		l.SetMembership(&datadir.Identity{NodeID: 2})
		require.Equal(t, tc.found, (&replacement{Manager: l}).predecessor(m.Image()) != nil, "%+v", tc)
	}
}

// Goal: leaders do not stay uneven when two nodes take places at the same time, or one is away
// for a moment: who has taken a place looks again until the cluster is complete.
func TestSharesAreFinalOnceTheClusterIsComplete(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	for _, name := range []string{"n1", "n2"} {
		apply(&metafsm.RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1}})
	require.True(t, isComplete(m.Image()))
	apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1, Fenced: true})
	require.False(t, isComplete(m.Image()), "a node is away")
	apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1})
	require.True(t, isComplete(m.Image()))
	apply(&metafsm.AddReplica{Shard: 2, Node: 2})
	require.False(t, isComplete(m.Image()), "a replica is being filled")
}
