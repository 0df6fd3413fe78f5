//go:build integration

package broker_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/adminapi"
)

// Goal: a node cannot be stopped while another one is down or needs a snapshot, or while it has the
// only replica of a partition. Once it can, writes continue without it.
func TestCanStopFollowsTheCluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := slowSnapshotTrio(ctx, t)
	ask := func(query string) (check adminapi.StopCheck) {
		adminRequest(ctx, t, c.b[0], http.MethodGet, "/api/v1/cluster/can-stop?"+query, nil, &check)
		return check
	}
	eventually(t, func() bool { return ask("node=b").CanStop })
	code, failure := adminRequest(ctx, t, c.b[0], http.MethodGet, "/api/v1/cluster/can-stop?node=nobody", nil, nil)
	require.Equal(t, http.StatusConflict, code, failure)
	c.stop(2)
	require.False(t, ask("node=b").CanStop)
	eventually(t, func() bool { return ask("node=c").CanStop })
	produceMegabyte(ctx, t, c.b[0])
	before := status(ctx, t, c.b[0])
	c.start(2)
	eventually(t, func() bool { return ask("node=b").CanStop })
	requireFullMember(ctx, t, c.b[2], before)

	require.NoError(t, createAt(ctx, t, client(t, c.b[0]), "single", [][]int32{{c.b[1].NodeID()}}))
	eventually(t, func() bool { return strings.Contains(strings.Join(ask("node=b").Reasons, " "), "only replica") })
	eventually(t, func() bool { return ask("node=b&allow_single_replica=true").CanStop })
	c.stop(1)
	produceMegabyte(ctx, t, c.b[0])
}
