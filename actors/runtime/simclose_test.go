package runtime

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

type keeper struct{ what *[1 << 20]byte }

func (*keeper) Receive(*Context, any) {}

// Goal: a process can run any number of simulations: one that is closed is garbage.
// Method: an actor refers to something, which must be gone after a collection.
func TestClosedSimulationIsGarbage(t *testing.T) {
	kept := func() weak.Pointer[[1 << 20]byte] {
		sim := NewSim(1, SimOptions{})
		k := &keeper{new([1 << 20]byte)}
		ref, err := sim.System().Spawn(Props{Name: "keeper", New: func() Actor { return k }})
		require.NoError(t, err)
		ref.Send(struct{}{})
		sim.Run(1000)
		_, err = sim.System().Spawn(Props{Name: "late", New: func() Actor { return k }}) // it never has a turn
		require.NoError(t, err)
		sim.Close()
		return weak.Make(k.what)
	}()
	runtime.GC()
	require.True(t, kept.Value() == nil, "it is still referred to")
}
