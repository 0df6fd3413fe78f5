package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core"
	"chronik/actors/node/core/coretest"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
)

// Goal: a node that stops gets no leadership back from those that it gave it to, and takes none,
// however badly they serve. Method: nodes of which nothing bad is known.
func TestStoppingNodesGetNoLeadership(t *testing.T) {
	t.Parallel()
	for health, rested := range map[gossip.Health]bool{gossip.HealthReady: true, gossip.HealthStopping: false} {
		n := core.New(core.Ports{Work: runtime.Goroutines{}}, core.Self{}, new(core.Options))
		coretest.Second(t, n, gossip.Node{Name: "n1", Health: health})
		n.Ready.Store(rested)
		require.Equal(t, rested, core.Fitness(n).Recovered(1))
		require.Equal(t, rested, core.Fitness(n).Recovered(2))
	}
}
