package coordinators

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// A partition of the group offsets that moves to a shard which is new to the node comes
// before it goes, if the node hears of both at once. Its coordinator has to outlast that.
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
