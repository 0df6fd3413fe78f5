package broker_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// sumOf adds up a metric without labels over the nodes that run.
func (c *trio) sumOf(name string) (sum float64) {
	c.t.Helper()
	for _, b := range c.b {
		if b == nil {
			continue
		}
		_, text := askAdmin(c.t, b, http.MethodGet, "/metrics", nil)
		_, rest, found := strings.Cut(text, "\n"+name+" ")
		require.True(c.t, found, name)
		value, _, _ := strings.Cut(rest, "\n")
		v, err := strconv.ParseFloat(value, 64)
		require.NoError(c.t, err)
		sum += v
	}
	return sum
}

// Goal: the metrics tell when replicas are missing and when leaders are. Method:
// one node of three is stopped, then a second one, and both come back.
func TestReplicationMetrics(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	eventually := func(what string, check func() bool) {
		t.Helper()
		eventually(t, check, what)
	}
	const led, none, under = "chronik_raft_led_shards", "chronik_raft_leaderless_shards", "chronik_raft_under_replicated_shards"
	healthy := func() bool { return c.sumOf(under) == 0 && c.sumOf(none) == 0 && c.sumOf(led) > 1 }
	eventually("all is well", healthy)
	c.stop(2)
	var shards float64
	eventually("each shard lacks a replica", func() bool {
		shards = c.sumOf(led) // some may have come since the start
		return shards > 1 && c.sumOf(under) == shards && c.sumOf(none) == 0
	})
	c.stop(1)
	eventually("no shard has a leader", func() bool { return c.sumOf(led) == 0 && c.sumOf(none) == shards })
	c.start(1, 2)
	eventually("all is well again", healthy)
}
