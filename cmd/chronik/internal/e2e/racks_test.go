//go:build integration

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a cluster that began in one rack and grew into three reports the risk, and after a rebalance
// serves records and metadata changes without that rack.
func TestRebalancedClusterSurvivesTheLossOfARack(t *testing.T) {
	t.Parallel()
	c := startTrio(t, "--rack", "a", "--data-shards", "1")
	c.nodes[0].chronik(t, lines(10), "produce", "t").ok(t)
	var late []*node
	for _, rack := range []string{"b", "c"} {
		late = append(late, startNode(t, t.TempDir(), "--rack", rack, "--data-shards", "1", "--join", c.gossip[0]))
	}
	n := late[0]
	eventually(t, "the doctor names the rack", func() bool {
		r := n.admin(t, "doctor", "check")
		return strings.Contains(r.out, "(metadata)") && strings.Contains(r.out, "if rack a failed")
	})

	require.Contains(t, n.admin(t, "cluster", "rebalance").ok(t).out, "gives up its vote")
	problems := n.clusterStatus(t).Problems
	require.False(t, slices.ContainsFunc(problems, func(p string) bool { return strings.Contains(p, "rack") }), "%q", problems)

	for _, lost := range c.nodes {
		require.NoError(t, lost.Kill())
	}
	eventually(t, "a topic is created", func() bool { return n.chronik(t, "a\n", "produce", "after").code == 0 })
	n.chronik(t, "last\n", "produce", "t").ok(t)
	require.Len(t, strings.Fields(n.chronik(t, "", "consume", "t", "--until-end").ok(t).out), len(strings.Fields(lines(10)))+1)
}
