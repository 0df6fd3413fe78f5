package metafsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

func TestNodeNameIncludesTheConfiguredName(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	for _, name := range []string{"n1", "n2"} {
		apply(&metafsm.RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	apply(&metafsm.LabelBroker{ID: 2, Label: "kafka-1"})
	apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1, Fenced: true})
	require.Equal(t, "node 2 (kafka-1)", m.Image().NodeName(2), "also while the node is down")
	require.Equal(t, "1, 2 (kafka-1), 9", m.Image().NodeNames(1, 2, 9))
}
