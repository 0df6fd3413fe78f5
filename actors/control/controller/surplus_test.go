package controller_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/control/controller"
	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// Goal: a member too many of a shard that carries nothing leaves, but not between the two commands by
// which a rebalance replaces another one with it. Method: the second command never comes.
func TestSurplusLeavesLate(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	for n := range 4 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprint("n", n+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
	apply(&metafsm.AddReplica{Shard: 2, Node: 4})
	require.Len(t, placement.Surplus(m.Image()), 1)

	sim := runtime.NewSim(1, runtime.SimOptions{TimerRace: -1})
	defer sim.Close()
	leaving := false
	ref, err := sim.System().Spawn(runtime.Props{Name: "controller", New: func() runtime.Actor {
		return controller.New(controller.Options{
			Self: "n1", Resume: func(*runtime.Ref) {},
			Propose: func(cmd metafsm.Command, done func(metadata.Reply)) {
				role, ok := cmd.(*metafsm.SetReplicaRole)
				leaving = leaving || ok && role.Role == metafsm.Leaving
				done(metadata.Reply{Err: metadata.ErrNotReady})
			},
		})
	}})
	require.NoError(t, err)
	ref.Send(events.ImageChanged{Image: m.Image()})
	for n := range 4 {
		ref.Send(controller.PeerChanged{Name: fmt.Sprint("n", n+1), BootEpoch: 1, Up: true})
	}
	ref.Send(raft.LeaderInfo{Term: 1, ReplicaID: 1, LeaderID: 1})
	sim.RunFor(3*time.Second, 10_000)
	require.False(t, leaving)
	sim.RunFor(4*time.Second, 10_000)
	require.True(t, leaving)
}
