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
	"chronik/cluster/raft"
)

// Goal: a voter of the metadata that has just gone away keeps its vote when the time of day
// is set, and loses it once it is away for long enough.
func TestTimeOfDayTakesNoVotes(t *testing.T) {
	t.Parallel()
	machine := metafsm.New()
	apply := func(c metafsm.Command) {
		b, err := metafsm.Encode(c)
		require.NoError(t, err)
		res := machine.Apply(machine.Image().Version()+1, b)
		require.Zero(t, res.Code, res.Message)
	}
	form := &metafsm.InitCluster{ClusterID: "c", MetaShard: 1}
	for n := range 3 {
		form.Members = append(form.Members, metafsm.Member{Name: fmt.Sprint("n", n+1), ReplicaID: uint64(n) + 1})
	}
	apply(form)
	for n := range 4 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprint("n", n+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.AddReplica{Shard: 1, Node: 4})
	apply(&metafsm.FenceBroker{ID: 3, BootEpoch: 1, Fenced: true})

	sim := runtime.NewSim(1, runtime.SimOptions{TimerRace: -1})
	defer sim.Close()
	leaving := false
	ref, err := sim.System().Spawn(runtime.Props{Name: "controller", New: func() runtime.Actor {
		return controller.New(controller.Options{
			Self: "n1", ReplaceAfter: 5 * time.Minute, Resume: func(*runtime.Ref) {},
			Propose: func(cmd metafsm.Command, done func(metadata.Reply)) {
				role, ok := cmd.(*metafsm.SetReplicaRole)
				leaving = leaving || ok && role.Role == metafsm.Leaving
				done(metadata.Reply{Err: metadata.ErrNotReady})
			},
		})
	}})
	require.NoError(t, err)
	ref.Send(events.ImageChanged{Image: machine.Image()})
	for n := range 4 {
		ref.Send(controller.PeerChanged{Name: fmt.Sprint("n", n+1), BootEpoch: 1, Up: n != 2})
	}
	ref.Send(raft.LeaderInfo{Term: 1, ReplicaID: 1, LeaderID: 1})
	sim.RunFor(time.Second, 10_000)
	sim.SetClock(sim.System(), time.Hour)
	sim.RunFor(4*time.Minute, 100_000)
	require.False(t, leaving)
	sim.RunFor(2*time.Minute, 100_000)
	require.True(t, leaving)
}
