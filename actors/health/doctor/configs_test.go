package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

func TestUnworkableConfigsAreFound(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}})
	apply(&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Factor: 1, Nodes: []int32{1}})
	topic := func(name string, configs ...metafsm.Override) {
		apply(&metafsm.CreateTopic{Name: name, ID: metafsm.TopicID{name[0]}, Factor: 1, Shards: []uint64{2}, Overrides: configs})
	}
	topic("a", metafsm.Override{Key: "min.insync.replicas", Value: "1"})
	topic("b", metafsm.Override{Key: "cleanup.policy", Value: "compact"}, metafsm.Override{Key: "min.compaction.lag.ms", Value: "9"})
	require.Empty(t, Unworkable(m.Image()))

	topic("d", metafsm.Override{Key: "min.insync.replicas", Value: "2"})
	topic("c", metafsm.Override{Key: "min.insync.replicas", Value: "3"})
	apply(&metafsm.SetConfig{Resource: metafsm.ClusterDefaults, Set: []metafsm.Override{
		{Key: "default.replication.factor", Value: "3"}, {Key: "log.cleaner.max.compaction.lag.ms", Value: "8"},
	}})
	var r Record
	f := &Facts{Now: time.Unix(1, 0), Unworkable: Unworkable(m.Image())}
	require.Empty(t, r.Examine(f), "nodes may still be joining")
	f.Now = f.Now.Add(conflictFor)
	found := r.Examine(f)
	require.Len(t, found, 3)
	for i, want := range []string{"factor=3 is not possible with a node count of 1", "of topic b is above max", "of topic c and 1 more is above the node count of 1"} {
		require.Contains(t, found[i].Problem, want)
	}
}
