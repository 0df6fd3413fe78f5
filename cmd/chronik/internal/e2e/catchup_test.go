package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/group"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// metric returns the value of a metric of a node, as it is written.
func (n *node) metric(t *testing.T, name string) string {
	t.Helper()
	_, page := httpGet(t, "http://"+n.Fact("admin")+"/metrics", nil, "")
	for line := range strings.Lines(page) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// Goal: nodes that lack what the others' logs do not hold any more are filled
// and then are nodes like the others: one that was away, one that joins late,
// and one whose disk was lost and that comes back as a new one. Method: the
// program keeps no log behind its checkpoints.
func TestNodesAreFilled(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t, "--checkpoint-interval", "200ms", "--retain-log-bytes", "1", "--data-shards", "1", "--offsets-partitions", "3",
		"--snapshot-bytes-per-second", "2MiB")
	c.nodes[0].chronik(t, "", "topic", "create", "t", "-p", "3", "--replication-factor", "3").ok(t)
	said := 0
	say := func(through *node, n int) {
		t.Helper()
		var in strings.Builder
		for range n {
			said++
			fmt.Fprintf(&in, "line %d %s\n", said, strings.Repeat("x", said%300))
		}
		through.chronik(t, in.String(), "produce", "t").ok(t)
	}
	complete := func(through *node) {
		t.Helper()
		seen := make(map[string]int)
		for line := range strings.Lines(through.chronik(t, "", "consume", "t", "--until-end").ok(t).out) {
			seen[strings.Fields(line)[1]]++
		}
		for i := range said {
			require.Equal(t, 1, seen[fmt.Sprint(i+1)], "line %d", i+1)
		}
	}
	// forgotten says more until the nodes have cut their logs behind it, often
	// enough that every shard was among them.
	forgotten := func(nodes ...int) {
		t.Helper()
		for range 8 {
			before := make(map[int]string)
			for _, i := range nodes {
				before[i] = c.nodes[i].metric(t, "chronik_raft_log_compactions_total")
			}
			say(c.nodes[nodes[0]], 50)
			for _, i := range nodes {
				eventually(t, "the log is cut", func() bool {
					return c.nodes[i].metric(t, "chronik_raft_log_compactions_total") != before[i]
				})
			}
		}
	}
	filled := func(n *node) {
		t.Helper()
		eventually(t, "node "+n.Fact("node_id")+" is filled", func() bool {
			return n.metric(t, `chronik_raft_snapshots_received_total{result="ok"}`) != "0"
		})
	}
	say(c.nodes[0], 20_000)
	require.Equal(t, 1000, strings.Count(c.nodes[0].chronik(t, "", "consume", "t", "-g", "g", "--from-beginning", "-n", "1000").ok(t).out, "\n"))
	require.NoError(t, c.nodes[2].Kill())
	say(c.nodes[0], 5_000)
	forgotten(0, 1)
	var started sync.WaitGroup
	started.Go(func() { c.start(2) })
	eventually(t, "it is said how far the copies for node 2 are", func() bool {
		var status adminapi.Cluster // asked without a process: there is little time
		_, page := httpGet(t, "http://"+c.nodes[1].Fact("admin")+"/api/v1/cluster", nil, "")
		require.NoError(t, json.Unmarshal([]byte(page), &status))
		for _, s := range status.Shards {
			for _, r := range s.Replicas {
				if r.Fill != nil && r.Fill.ETASeconds != nil {
					return true
				}
			}
		}
		return false
	})
	started.Wait()
	filled(c.nodes[2])
	say(c.nodes[2], 1_000)
	complete(c.nodes[2])

	late := c.add()
	filled(late)
	say(late, 1_000)
	complete(late)

	// The one that was filled counts: without another one there is a majority.
	require.NoError(t, c.nodes[0].Kill())
	say(c.nodes[2], 1_000)
	complete(c.nodes[2])
	committed := int64(0)
	for _, p := range into[group.Description](t, c.nodes[2].chronik(t, "", "group", "describe", "g", "--json")).Partitions {
		if p.Committed != nil {
			committed += *p.Committed
		}
	}
	require.EqualValues(t, 1000, committed)

	replacement := c.add() // what the killed one comes back as once its disk is lost
	filled(replacement)
	complete(replacement)
}
