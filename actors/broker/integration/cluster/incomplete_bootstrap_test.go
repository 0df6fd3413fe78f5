package cluster_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// storedName returns a node's name as its data directory has it.
func storedName(t *testing.T, cfg *broker.Config) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(cfg.DataDir, "node.json"))
	require.NoError(t, err)
	var id struct {
		Name string `json:"node_name"`
	}
	require.NoError(t, json.Unmarshal(raw, &id))
	return id.Name
}

// founderOf returns the settings of a node that was killed after it had decided to found
// a cluster with others and before any of them knew.
func founderOf(t *testing.T, join string, others ...string) broker.Config {
	t.Helper()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Expect, cfg.Join = 1+len(others), []string{join}
	founders := []map[string]any{{"name": "killed", "replica_id": 1}}
	for i, name := range others {
		founders = append(founders, map[string]any{"name": name, "replica_id": i + 2})
	}
	raw, err := json.Marshal(map[string]any{
		"format": 1, "cluster_id": "stillborn", "node_name": "killed", "meta_replica": 1, "founders": founders, "boots": 1,
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, "node.json"), raw, 0o600))
	return cfg
}

// Goal: a founder that was killed before the others knew of its cluster, and comes back when
// they have formed another one, joins that. Method: its data directory as the crash leaves it.
func TestFounderOfADeadClusterJoinsTheLivingOne(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	cfg := founderOf(t, c.Nodes[0].Addrs().Gossip, storedName(t, &c.Configs[0]), storedName(t, &c.Configs[1]))
	b := brokertest.StartConfig(t, cfg)
	require.Equal(t, c.Nodes[0].ClusterID(), b.ClusterID())
	require.EqualValues(t, 4, b.NodeID())
	brokertest.Stop(t, b)
	b = brokertest.StartConfig(t, cfg) // what it joined is durable
	require.EqualValues(t, 4, b.NodeID())
	brokertest.Stop(t, b)
}

// Goal: a node that was killed while it left a dead cluster starts, and has nothing more of it.
// Method: its data directory with a part of the log.
func TestLeavingADeadClusterIsCompleted(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, "node.json"),
		[]byte(`{"format": 1, "cluster_id": "", "node_name": "killed", "left": "stillborn", "boots": 1}`), 0o600))
	scrap := filepath.Join(cfg.DataDir, "wal", "scrap")
	require.NoError(t, os.Mkdir(filepath.Dir(scrap), 0o700))
	require.NoError(t, os.WriteFile(scrap, []byte("x"), 0o600))
	b := brokertest.StartConfig(t, cfg)
	brokertest.Stop(t, b)
	require.NoFileExists(t, scrap)
	raw, err := os.ReadFile(filepath.Join(cfg.DataDir, "node.json"))
	require.NoError(t, err)
	require.NotContains(t, string(raw), "stillborn")
}

// Goal: a founder stays in its cluster as long as that may come to life, and says who is not
// there. Method: one founder is in another cluster, and the other two could still meet.
func TestFounderWaitsForAClusterThatMayLive(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	gossip := brokertest.FreeAddr(t)
	settings := brokertest.Config(t, brokertest.Small)
	settings.GossipAddr = gossip
	other := brokertest.StartConfig(t, settings)
	defer brokertest.Stop(t, other)
	cfg := founderOf(t, gossip, storedName(t, &settings), "away")
	cfg.AdminAddr = brokertest.FreeAddr(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := broker.Start(ctx, cfg)
		ended <- err
	}()
	want := "missing: " + storedName(t, &settings) + " (in another cluster, " + other.ClusterID() + "); away"
	brokertest.Eventually(t, func() bool {
		resp, err := http.Get("http://" + cfg.AdminAddr + "/ready")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return err == nil && strings.Contains(string(body), want)
	})
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
	raw, err := os.ReadFile(filepath.Join(cfg.DataDir, "node.json"))
	require.NoError(t, err)
	require.Contains(t, string(raw), `"cluster_id": "stillborn"`)
}
