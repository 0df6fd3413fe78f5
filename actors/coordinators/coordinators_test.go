package coordinators

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/coordinators/groups"
	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// When a partition of __consumer_offsets moves to a shard that is new to the node, its new ID may
// be announced before the old one is gone. The coordinator must survive that.
func TestCoordinatorOutlastsItsPartitionsOldID(t *testing.T) {
	t.Parallel()
	g := New(new(Options)).Groups
	all := host.Host{g.Set}
	require.NoError(t, all.Start(&host.Node{System: runtime.NewSim(1, runtime.SimOptions{}).System()}))
	add := func(id uint64) *partition.Handle {
		h := &partition.Handle{ID: id}
		all.PartitionChanged(&metafsm.Topic{Name: handlers.OffsetsTopic, Partitions: []metafsm.Partition{{ID: id}}}, h, false)
		return h
	}
	before := add(5)
	ref := g.Lookup(0)
	require.NotNil(t, ref)
	after := add(9)
	all.PartitionChanged(nil, before, true)
	require.Same(t, ref, g.Lookup(0))
	all.PartitionChanged(nil, after, true)
	require.Nil(t, g.Lookup(0))
}

// Two kinds that share a key type, topic or actor name would shadow each other.
func TestKindsAreDistinct(t *testing.T) {
	t.Parallel()
	s := New(&Options{Groups: groups.Options{TopicPartitions: 3}})
	topics := s.Topics()
	require.Len(t, topics, len(s.Host))
	require.Equal(t, handlers.CoordinatorTopic{Name: "__consumer_offsets", Partitions: 3}, topics[0])
	require.Equal(t, handlers.CoordinatorTopic{Name: "__transaction_state", Partitions: 50}, topics[1])
	var names []string
	for _, set := range s.Host {
		for _, name := range []string{set.Kind.Class, set.Kind.LogActor, set.Kind.Topic} {
			require.NotEmpty(t, name)
			require.NotContains(t, names, name)
			names = append(names, name)
		}
	}
}
