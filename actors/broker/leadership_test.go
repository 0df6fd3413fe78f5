package broker_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/chaos"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// leadersBy returns who leads each shard as one node sees it, -1 for nobody.
func (c *trio) leadersBy(ctx context.Context, node int) (out []int32) {
	for _, s := range status(ctx, c.t, c.b[node]).Shards {
		out = append(out, s.Leader)
	}
	return out
}

// agree waits until all nodes name the same leaders, and these are as wanted.
func (c *trio) agree(ctx context.Context, what string, wanted func(leaders []int32) bool) {
	c.t.Helper()
	eventually(c.t, func() bool {
		first := c.leadersBy(ctx, 0)
		return wanted(first) && slices.Equal(first, c.leadersBy(ctx, 1)) && slices.Equal(first, c.leadersBy(ctx, 2))
	}, what)
}

func chaosTrio(t *testing.T) *trio {
	return startTrioWith(t, func(cfg *broker.Config) { cfg.Chaos = true })
}

func clearFaults(t *testing.T, b *broker.Broker) {
	t.Helper()
	code, body := askAdmin(t, b, http.MethodDelete, "/api/v1/chaos/faults", nil)
	require.Equal(t, http.StatusOK, code, body)
}

// Goal: a node whose disk takes a second for each fsync leads nothing soon, the metadata
// neither, without a client that has to notice first, and leads again when the disk is well.
func TestSlowDiskLeadsNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := chaosTrio(t)
	slow := c.b[1].NodeID()
	c.agree(ctx, "each node leads something", func(l []int32) bool { return slices.Contains(l, slow) && !slices.Contains(l, -1) })
	inject(t, c.b[1], chaos.Request{Target: "disk", Fault: chaos.SlowFsync, Delay: chaos.Duration(time.Second), For: chaos.Duration(time.Hour)})
	c.agree(ctx, "others lead", func(l []int32) bool { return !slices.Contains(l, slow) && !slices.Contains(l, -1) })
	clearFaults(t, c.b[1])
	c.agree(ctx, "it leads again", func(l []int32) bool { return slices.Contains(l, slow) })
}

// Goal: R9: while two of three nodes do not reach each other, all three name the same leaders,
// which is the node that reaches both; the doctor names the link, and nothing when it is over.
func TestR9CutLinkLeavesALeader(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := chaosTrio(t)
	a, b, both := c.b[0].NodeID(), c.b[1].NodeID(), c.b[2].NodeID()
	inject(t, c.b[0], chaos.Request{Target: fmt.Sprintf("link/%d", b), Fault: chaos.Cut, For: chaos.Duration(time.Hour)})
	c.agree(ctx, "who reaches both leads", func(l []int32) bool {
		return !slices.ContainsFunc(l, func(leader int32) bool { return leader != both })
	})
	found := func(node int) []adminapi.Finding {
		var d adminapi.Diagnosis
		code, failure := adminRequest(ctx, t, c.b[node], http.MethodGet, "/api/v1/doctor", nil, &d)
		require.Equal(t, http.StatusOK, code, failure)
		return d.Findings
	}
	for node := range 2 {
		eventually(t, func() bool {
			f := found(node)
			return len(f) > 0 && f[0].Kind == adminapi.KindCutLink && f[0].Subject == fmt.Sprintf("link %d-%d", min(a, b), max(a, b))
		})
	}
	clearFaults(t, c.b[0])
	eventually(t, func() bool { return len(found(0))+len(found(1))+len(found(2)) == 0 })
}
