package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core/coretest"
	"chronik/cluster/gossip"
)

// Goal: a node that stops gets no leadership back from those that it gave it to, and takes none,
// however badly they serve. Method: nodes of which nothing bad is known.
func TestStoppingNodesGetNoLeadership(t *testing.T) {
	t.Parallel()
	for health, rested := range map[gossip.Health]bool{gossip.HealthReady: true, gossip.HealthStopping: false} {
		n := New(coretest.Ports(nil), Settings{})
		coretest.Second(t, n.Node, gossip.Node{Name: "n1", Health: health})
		n.Ready.Store(rested)
		require.Equal(t, rested, fitness{n}.Recovered(1))
		require.Equal(t, rested, fitness{n}.Recovered(2))
	}
}
