//go:build integration

package cluster_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/protocol/adminapi"
)

// startWithSlowSnapshots returns three nodes with fixed names whose snapshots take seconds, and a topic
// "t" with one partition.
func startWithSlowSnapshots(ctx context.Context, t *testing.T) *brokertest.Cluster {
	t.Helper()
	names := []string{"a", "b", "c"}
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.Name, names = names[0], names[1:]
		cfg.RetainLogBytes, cfg.SnapshotBytesPerSecond, cfg.CheckpointInterval = 32<<10, 256<<10, 200*time.Millisecond
	})
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 1, 3, "t")
	return c
}

// produceMegabyte writes a megabyte to "t" in few Raft entries.
func produceMegabyte(ctx context.Context, t *testing.T, b *broker.Broker) {
	t.Helper()
	cl := brokertest.Client(t, b)
	for range 16 {
		value := make([]byte, 64<<10)
		rand.Read(value)
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: value}).FirstErr())
	}
}

// requireFullMember checks, without waiting, that a node votes in all shards, that each has three
// voters, and that the node's replicas hold what was committed before.
func requireFullMember(ctx context.Context, t *testing.T, b *broker.Broker, before *adminapi.Cluster) {
	t.Helper()
	now := brokertest.Status(ctx, t, b)
	require.Len(t, now.Nodes, 3)
	for _, s := range now.Shards {
		require.Len(t, s.Replicas, 3, "shard %d", s.ID)
		at := slices.IndexFunc(s.Replicas, func(r adminapi.Replica) bool { return r.Node == b.NodeID() })
		require.GreaterOrEqual(t, at, 0, "shard %d", s.ID)
		own := s.Replicas[at]
		require.Equal(t, "voter", own.Role, "shard %d", s.ID)
		for _, old := range before.Shards {
			if old.ID == s.ID && old.CommitIndex != nil && own.MatchIndex != nil {
				require.GreaterOrEqual(t, *own.MatchIndex, *old.CommitIndex, "shard %d", s.ID)
			}
		}
	}
}

// Goal: a node that needs a snapshot serves immediately, but is ready only once it has the data,
// whether it was stopped for a while or has a new disk. The other nodes stay ready meanwhile.
func TestReadyWaitsForTheCatchUp(t *testing.T) {
	t.Parallel()
	for _, newDisk := range []bool{false, true} {
		t.Run(map[bool]string{false: "behind", true: "new disk"}[newDisk], func(t *testing.T) {
			t.Parallel()
			ctx := brokertest.Context(t)
			c := startWithSlowSnapshots(ctx, t)
			for _, b := range c.Nodes {
				brokertest.AwaitReady(t, b)
			}
			c.Stop(2)
			produceMegabyte(ctx, t, c.Nodes[0])
			brokertest.Eventually(t, func() bool { // the controller notices the absence, and checkpoints truncate the log
				return slices.ContainsFunc(brokertest.Status(ctx, t, c.Nodes[0]).Nodes, func(n adminapi.Node) bool { return n.Fenced })
			})
			before := brokertest.Status(ctx, t, c.Nodes[0])
			if newDisk {
				c.Configs[2].DataDir = t.TempDir()
			}
			c.Start(2)
			code, body := brokertest.HTTP(t, c.Nodes[2], http.MethodGet, "/serving", nil)
			require.Equal(t, http.StatusOK, code, body)
			brokertest.Eventually(t, func() bool {
				for _, b := range c.Nodes[:2] {
					code, body := brokertest.HTTP(t, b, http.MethodGet, "/ready", nil)
					require.Equal(t, http.StatusOK, code, body)
				}
				code, _ := brokertest.HTTP(t, c.Nodes[2], http.MethodGet, "/ready", nil)
				return code == http.StatusOK
			})
			requireFullMember(ctx, t, c.Nodes[2], before)
		})
	}
}

// Goal: no node waits for another one's readiness. Method: a fourth node, which gets no vote in
// the metadata shard, joins; then all four restart at the same time.
func TestFourthNodeAndWholeClusterBecomeReady(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startWithSlowSnapshots(ctx, t)
	cfg := c.JoinConfig()
	cfg.Name = "d"
	c.Configs, c.Nodes = append(c.Configs, cfg), append(c.Nodes, nil)
	c.Start(3)
	brokertest.AwaitReady(t, c.Nodes[3])
	c.StopAll()
	c.Start(0, 1, 2, 3)
	for _, b := range c.Nodes {
		brokertest.AwaitReady(t, b)
	}
}
