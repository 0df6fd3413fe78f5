package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// A partition of the group offsets that moves to a shard which is new to the node comes
// before it goes, if the node hears of both at once. Its coordinator has to outlast that.
func TestCoordinatorOutlastsItsPartitionsOldID(t *testing.T) {
	t.Parallel()
	n := New(Ports{System: runtime.NewSim(1, runtime.SimOptions{}).System()}, Self{}, nil)
	n.Raft = noRaft{}
	g := &n.Groups
	require.NoError(t, g.start(n, groups.Options{}, 1))
	host := func(id uint64) *partition.Handle {
		h := &partition.Handle{ID: id}
		g.PartitionChanged(&metafsm.Topic{Name: handlers.OffsetsTopic, Partitions: []metafsm.Partition{{ID: id}}}, h, false)
		return h
	}
	before := host(5)
	ref := g.Lookup(0)
	require.NotNil(t, ref)
	after := host(9)
	g.PartitionChanged(nil, before, true)
	require.Same(t, ref, g.Lookup(0))
	g.PartitionChanged(nil, after, true)
	require.Nil(t, g.Lookup(0))
}

// noRaft is the engine of a node that asks it for nothing.
type noRaft struct{ Raft }
