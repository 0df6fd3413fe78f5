package cluster_test

import (
	"testing"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// Goal: the metrics tell when replicas are missing and when leaders are. Method:
// one node of three is stopped, then a second one, and both come back.
func TestReplicationMetrics(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	eventually := func(what string, check func() bool) {
		t.Helper()
		brokertest.Eventually(t, check, what)
	}
	const led, none, under = "chronik_raft_led_shards", "chronik_raft_leaderless_shards", "chronik_raft_under_replicated_shards"
	healthy := func() bool { return c.MetricSum(under) == 0 && c.MetricSum(none) == 0 && c.MetricSum(led) > 1 }
	eventually("all is well", healthy)
	c.Stop(2)
	var shards float64
	eventually("each shard lacks a replica", func() bool {
		shards = c.MetricSum(led) // some may have come since the start
		return shards > 1 && c.MetricSum(under) == shards && c.MetricSum(none) == 0
	})
	c.Stop(1)
	eventually("no shard has a leader", func() bool { return c.MetricSum(led) == 0 && c.MetricSum(none) == shards })
	c.Start(1, 2)
	eventually("all is well again", healthy)
}
