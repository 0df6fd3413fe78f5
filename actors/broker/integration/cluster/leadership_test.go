package cluster_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

func startChaosCluster(t *testing.T) *brokertest.Cluster {
	return brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.Chaos = true })
}

// Goal: a node whose disk takes a second for each fsync leads nothing soon, the metadata
// neither, without a client that has to notice first, and leads again when the disk is well.
func TestSlowDiskLeadsNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startChaosCluster(t)
	slow := c.Nodes[1].NodeID()
	c.AwaitLeaders(ctx, "each node leads something", func(l []int32) bool { return slices.Contains(l, slow) && !slices.Contains(l, -1) })
	brokertest.InjectFault(t, c.Nodes[1], chaos.Request{Target: "disk", Fault: chaos.SlowFsync, Delay: chaos.Duration(time.Second), For: chaos.Duration(time.Hour)})
	c.AwaitLeaders(ctx, "others lead", func(l []int32) bool { return !slices.Contains(l, slow) && !slices.Contains(l, -1) })
	brokertest.ClearFaults(t, c.Nodes[1])
	c.AwaitLeaders(ctx, "it leads again", func(l []int32) bool { return slices.Contains(l, slow) })
}

// Goal: R9: while two of three nodes do not reach each other, all three name the same leaders,
// which is the node that reaches both; the doctor names the link, and nothing when it is over.
func TestR9CutLinkLeavesALeader(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startChaosCluster(t)
	a, b, both := c.Nodes[0].NodeID(), c.Nodes[1].NodeID(), c.Nodes[2].NodeID()
	brokertest.InjectFault(t, c.Nodes[0], chaos.Request{Target: fmt.Sprintf("link/%d", b), Fault: chaos.Cut, For: chaos.Duration(time.Hour)})
	c.AwaitLeaders(ctx, "who reaches both leads", func(l []int32) bool {
		return !slices.ContainsFunc(l, func(leader int32) bool { return leader != both })
	})
	found := func(node int) []adminapi.Finding {
		var d adminapi.Diagnosis
		code, failure := brokertest.JSON(ctx, t, c.Nodes[node], http.MethodGet, "/api/v1/doctor", nil, &d)
		require.Equal(t, http.StatusOK, code, failure)
		return d.Findings
	}
	for node := range 2 {
		brokertest.Eventually(t, func() bool {
			f := found(node)
			return len(f) > 0 && f[0].Kind == adminapi.KindCutLink && f[0].Subject == fmt.Sprintf("link %d-%d", min(a, b), max(a, b))
		})
	}
	brokertest.ClearFaults(t, c.Nodes[0])
	brokertest.Eventually(t, func() bool { return len(found(0))+len(found(1))+len(found(2)) == 0 })
}
