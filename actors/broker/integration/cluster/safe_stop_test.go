//go:build integration

package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker/brokertest"
	"chronik/protocol/adminapi"
)

// Goal: a node cannot be stopped while another one is down or needs a snapshot, or while it has the
// only replica of a partition. Once it can, writes continue without it.
func TestCanStopFollowsTheCluster(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startWithSlowSnapshots(ctx, t)
	ask := func(query string) (check adminapi.StopCheck) {
		brokertest.JSON(ctx, t, c.Nodes[0], http.MethodGet, "/api/v1/cluster/can-stop?"+query, nil, &check)
		return check
	}
	brokertest.Eventually(t, func() bool { return ask("node=b").CanStop })
	code, failure := brokertest.JSON(ctx, t, c.Nodes[0], http.MethodGet, "/api/v1/cluster/can-stop?node=nobody", nil, nil)
	require.Equal(t, http.StatusConflict, code, failure)
	c.Stop(2)
	require.False(t, ask("node=b").CanStop)
	brokertest.Eventually(t, func() bool { return ask("node=c").CanStop })
	produceMegabyte(ctx, t, c.Nodes[0])
	before := brokertest.Status(ctx, t, c.Nodes[0])
	c.Start(2)
	brokertest.Eventually(t, func() bool { return ask("node=b").CanStop })
	requireFullMember(ctx, t, c.Nodes[2], before)

	require.NoError(t, createAt(ctx, t, brokertest.Client(t, c.Nodes[0]), "single", [][]int32{{c.Nodes[1].NodeID()}}))
	brokertest.Eventually(t, func() bool { return strings.Contains(strings.Join(ask("node=b").Reasons, " "), "only replica") })
	brokertest.Eventually(t, func() bool { return ask("node=b&allow_single_replica=true").CanStop })
	c.Stop(1)
	produceMegabyte(ctx, t, c.Nodes[0])
}
