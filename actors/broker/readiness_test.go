//go:build integration

package broker_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/protocol/adminapi"
)

// slowSnapshotTrio returns three nodes with fixed names whose snapshots take seconds, and a topic
// "t" with one partition.
func slowSnapshotTrio(ctx context.Context, t *testing.T) *trio {
	t.Helper()
	names := []string{"a", "b", "c"}
	c := startTrioWith(t, func(cfg *broker.Config) {
		cfg.Name, names = names[0], names[1:]
		cfg.RetainLogBytes, cfg.SnapshotBytesPerSecond, cfg.CheckpointInterval = 32<<10, 256<<10, 200*time.Millisecond
	})
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 1, 3, nil, "t")
	require.NoError(t, err)
	return c
}

// produceMegabyte writes a megabyte to "t" in few Raft entries.
func produceMegabyte(ctx context.Context, t *testing.T, b *broker.Broker) {
	t.Helper()
	cl := client(t, b)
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
	now := status(ctx, t, b)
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
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			c := slowSnapshotTrio(ctx, t)
			for _, b := range c.b {
				ready(t, b)
			}
			c.stop(2)
			produceMegabyte(ctx, t, c.b[0])
			eventually(t, func() bool { // the controller notices the absence, and checkpoints truncate the log
				return slices.ContainsFunc(status(ctx, t, c.b[0]).Nodes, func(n adminapi.Node) bool { return n.Fenced })
			})
			before := status(ctx, t, c.b[0])
			if newDisk {
				c.cfgs[2].DataDir = t.TempDir()
			}
			c.start(2)
			code, body := page(t, c.b[2], "/serving")
			require.Equal(t, http.StatusOK, code, body)
			eventually(t, func() bool {
				for _, b := range c.b[:2] {
					code, body := page(t, b, "/ready")
					require.Equal(t, http.StatusOK, code, body)
				}
				code, _ := page(t, c.b[2], "/ready")
				return code == http.StatusOK
			})
			requireFullMember(ctx, t, c.b[2], before)
		})
	}
}

// Goal: no node waits for another one's readiness. Method: a fourth node, which gets no vote in
// the metadata shard, joins; then all four restart at the same time.
func TestFourthNodeAndWholeClusterBecomeReady(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := slowSnapshotTrio(ctx, t)
	cfg := c.joiner()
	cfg.Name = "d"
	c.cfgs, c.b = append(c.cfgs, cfg), append(c.b, nil)
	c.start(3)
	ready(t, c.b[3])
	c.stopAll()
	c.start(0, 1, 2, 3)
	for _, b := range c.b {
		ready(t, b)
	}
}
