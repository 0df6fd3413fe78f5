package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/group"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// cluster is some running nodes with a directory each.
type testCluster struct {
	t     *testing.T
	peers []string // gossip addresses, one for each node
	args  []string
	dirs  []string
	nodes []*node
}

func (c *testCluster) nodeArgs(i int) []string {
	args := append([]string{"--join", strings.Join(c.peers, ","), "--gossip-addr", c.peers[i]}, c.args...)
	if i < 3 {
		args = append(args, "--expect", "3")
	}
	return args
}

// start starts nodes at the same time: they need each other.
func (c *testCluster) start(nodes ...int) {
	c.t.Helper()
	var wg sync.WaitGroup
	for _, i := range nodes {
		for len(c.dirs) <= i {
			c.dirs, c.nodes = append(c.dirs, c.t.TempDir()), append(c.nodes, nil)
		}
	}
	for _, i := range nodes {
		wg.Go(func() { c.nodes[i] = startNode(c.t, c.dirs[i], nil, c.nodeArgs(i)...) })
	}
	wg.Wait()
}

// page returns what a node's admin address answers.
func (n *node) page(t *testing.T, path string) []byte {
	t.Helper()
	resp, err := http.Get("http://" + n.ready["admin"] + path)
	require.NoError(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return raw
}

// metric returns the value of a metric of a node, as it is written.
func (n *node) metric(t *testing.T, name string) string {
	t.Helper()
	for line := range strings.Lines(string(n.page(t, "/metrics"))) {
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
	c := &testCluster{t: t, args: []string{
		"--checkpoint-interval", "200ms", "--retain-log-bytes", "1", "--data-shards", "1", "--offsets-partitions", "3",
		"--snapshot-bytes-per-second", "2MiB",
	}}
	for range 5 {
		c.peers = append(c.peers, freeAddr(t))
	}
	c.start(0, 1, 2)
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
	filled := func(i int) {
		t.Helper()
		eventually(t, fmt.Sprintf("node %d is filled", i), func() bool {
			return c.nodes[i].metric(t, `chronik_raft_snapshots_received_total{result="ok"}`) != "0"
		})
	}
	say(c.nodes[0], 20_000)
	require.Equal(t, 1000, strings.Count(c.nodes[0].chronik(t, "", "consume", "t", "-g", "g", "--from-beginning", "-n", "1000").ok(t).out, "\n"))
	c.nodes[2].stop(t, syscall.SIGKILL)
	say(c.nodes[0], 5_000)
	forgotten(0, 1)
	var started sync.WaitGroup
	started.Go(func() { c.start(2) })
	eventually(t, "it is said how far the copies for node 2 are", func() bool {
		var status adminapi.Cluster // asked without a process: there is little time
		require.NoError(t, json.Unmarshal(c.nodes[1].page(t, "/api/v1/cluster"), &status))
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
	filled(2)
	say(c.nodes[2], 1_000)
	complete(c.nodes[2])

	c.start(3)
	filled(3)
	say(c.nodes[3], 1_000)
	complete(c.nodes[3])

	// The one that was filled counts: without another one there is a majority.
	c.nodes[0].stop(t, syscall.SIGKILL)
	say(c.nodes[2], 1_000)
	complete(c.nodes[2])
	committed := int64(0)
	for _, p := range into[group.Description](t, c.nodes[2].chronik(t, "", "group", "describe", "g", "--json")).Partitions {
		if p.Committed != nil {
			committed += *p.Committed
		}
	}
	require.EqualValues(t, 1000, committed)

	c.start(4) // what the killed one comes back as once its disk is lost
	filled(4)
	complete(c.nodes[4])
}
