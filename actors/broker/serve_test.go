package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/node"
	"chronik/actors/node/core/coretest"
	"chronik/actors/serve/handlers"
	"chronik/cluster/gossip"
)

// besides returns node 2 of two nodes, which knows the first one by gossip.
func besides(t *testing.T, first gossip.Node) *Broker {
	b := &Broker{node: node.New(coretest.Ports(nil), node.Settings{})}
	coretest.Second(t, b.node.Node, first)
	return b
}

// To tell clients where the leaders have gone is a courtesy: a stop that has no time for it is
// a clean one.
func TestStopWithoutTimeForCourtesies(t *testing.T) {
	t.Parallel()
	b := besides(t, gossip.Node{Name: "n1"})
	b.servers.handler = new(handlers.Handler)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, b.redirectClients(ctx))
}

// Goal: a cluster that is stopped as a whole keeps no node waiting for clients that it could send
// elsewhere. Method: the clock moves only while somebody waits.
func TestLastNodeSendsNobodyElsewhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for health, waits := range map[gossip.Health]bool{gossip.HealthReady: true, gossip.HealthStopping: false} {
			b := besides(t, gossip.Node{Name: "n1", Health: health})
			b.servers.handler = new(handlers.Handler)
			began := time.Now()
			require.NoError(t, b.redirectClients(t.Context()))
			require.Equal(t, waits, time.Since(began) > 0)
		}
	})
}

// However few descriptors there are, clients leave some to the files of the node, which
// ends if it cannot open one.
func TestClientsLeaveDescriptors(t *testing.T) {
	t.Parallel()
	for _, listeners := range []int{1, 2, 5} {
		for _, files := range []int{64, 256, 1024, 4096, 1 << 20} {
			n := connsMax(files, 1<<40, listeners)
			require.Positive(t, n)
			require.LessOrEqual(t, n*listeners, files/2)
		}
	}
	require.Equal(t, 20_000, connsMax(1<<20, 1<<40, 1))
	require.Equal(t, 2048, connsMax(1<<20, 256<<20, 1), "a small node has fewer")
}
