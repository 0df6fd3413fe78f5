package cluster_test

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// metaRoles returns the roles of the metadata's replicas by node.
func metaRoles(c *adminapi.Cluster) map[int32]string {
	out := make(map[int32]string)
	for _, s := range c.Shards {
		if s.Kind == "meta" {
			for _, r := range s.Replicas {
				out[r.Node] = r.Role
			}
		}
	}
	return out
}

// Goal: a voter of the metadata that stays away is replaced by a node that
// follows, so that the loss of another voter is survived; who comes back gets a new
// copy, and what was left of its old one is removed. Method: four nodes, a short
// patience; two of the founders stop, one after the other.
func TestAwayVoterOfTheMetadataIsReplaced(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.ReplaceVoterAfter = time.Second })
	ctx := brokertest.Context(t)
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Join, cfg.ReplaceVoterAfter = []string{c.Nodes[0].Addrs().Gossip, c.Nodes[1].Addrs().Gossip}, time.Second
	late := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, late)
	require.Equal(t, "non-voter", metaRoles(brokertest.Status(ctx, t, late))[late.NodeID()])

	// The first node whose address others join by stays.
	gone, goneID := 1, c.Nodes[1].NodeID()
	c.Stop(gone)
	brokertest.Eventually(t, func() bool {
		roles := metaRoles(brokertest.Status(ctx, t, late))
		return roles[late.NodeID()] == "voter" && roles[goneID] == ""
	}, "the node that follows votes instead")
	next := c.Nodes[2].NodeID()
	c.Stop(2)
	brokertest.Eventually(t, func() bool {
		for _, n := range brokertest.Status(ctx, t, late).Nodes {
			if n.ID == next {
				return n.Fenced // a change of the metadata, by two of three voters
			}
		}
		return false
	})

	// They come back and follow with new replicas. One that is replaced in the moment
	// in which it comes back must start again.
	c.Start(gone)
	require.Equal(t, goneID, c.Nodes[gone].NodeID())
	c.Start(2)
	brokertest.Eventually(t, func() bool {
		for i, b := range c.Nodes {
			select {
			case err := <-b.Fatal():
				require.ErrorIs(t, err, broker.ErrSuperseded)
				c.Restart(i)
				return false
			default:
			}
			var st adminapi.Cluster
			code, _ := brokertest.JSON(ctx, t, b, http.MethodGet, "/api/v1/cluster", nil, &st)
			roles := metaRoles(&st)
			if code != http.StatusOK || st.Controller < 0 || len(roles) != 4 || slices.Contains(slices.Collect(maps.Values(roles)), "leaving") {
				return false
			}
		}
		return true
	})
	dirs, err := os.ReadDir(filepath.Join(c.Configs[gone].DataDir, "replicas", "s1"))
	require.NoError(t, err)
	require.Len(t, dirs, 1, "the old replica's data are removed")
	cl := brokertest.Client(t, c.Nodes[gone])
	brokertest.MustCreateTopic(ctx, t, cl, 3, 3, "t")
	for i := range 10 {
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}).FirstErr())
	}
}

// Goal: a node whose replica of the metadata is removed while it runs, as when it
// comes back in the moment in which it is replaced, notices it and gets a new copy.
func TestRunningNodeLearnsThatItsVoterIsReplaced(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	follower := -1
	for i, b := range c.Nodes {
		if b.NodeID() != brokertest.Status(ctx, t, b).Controller {
			follower = i
		}
	}
	other, id := c.Nodes[(follower+1)%3], c.Nodes[follower].NodeID()
	require.NoError(t, brokertest.Inspect(other).RemoveMetaReplica(ctx, id))
	select {
	case err := <-c.Nodes[follower].Fatal():
		require.ErrorIs(t, err, broker.ErrSuperseded)
	case <-ctx.Done():
		t.Fatal("the node believes that it still has a replica")
	}
	c.Restart(follower)
	brokertest.Eventually(t, func() bool {
		roles := metaRoles(brokertest.Status(ctx, t, other))
		return len(roles) == 3 && roles[id] == "voter"
	})
	cl := brokertest.Client(t, c.Nodes[follower])
	brokertest.MustCreateTopic(ctx, t, cl, 3, 3, "t")
}

// Goal: so does a node without a vote that has missed its removal, though it never misses a leader.
// Method: what the leader sends to it is lost, for too short a time to break the link.
func TestNodeWithoutAVoteLearnsThatItIsReplaced(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cfg := c.JoinConfig()
	cfg.Chaos = true
	late := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, late)
	was := brokertest.Inspect(c.Nodes[0]).MetaReplicaOf(late.NodeID())
	brokertest.InjectFault(t, late, chaos.Request{Target: "link/*", Fault: chaos.Drop, Direction: "in", For: chaos.Duration(time.Hour)})
	require.NoError(t, brokertest.Inspect(c.Nodes[0]).RemoveMetaReplica(ctx, late.NodeID()))
	brokertest.Eventually(t, func() bool { return brokertest.Inspect(c.Nodes[0]).MetaReplicaOf(late.NodeID()) != was })
	brokertest.ClearFaults(t, late)
	select {
	case err := <-late.Fatal():
		require.ErrorIs(t, err, broker.ErrSuperseded)
	case <-ctx.Done():
		t.Fatal("the node believes that it still has a replica")
	}
}

// R20. Goal: a node removes on its start what replicas that the metadata know no
// more have left on its disk, and nothing else. Method: directories in the places
// of such replicas, and of others.
func TestR20StrayReplicasAreRemoved(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	b := brokertest.StartConfig(t, cfg)
	cl := brokertest.Client(t, b)
	brokertest.MustCreateTopic(t.Context(), t, cl, 1, 1, "t")
	r := &kgo.Record{Topic: "t", Value: []byte("v")}
	require.NoError(t, cl.ProduceSync(t.Context(), r).FirstErr())
	brokertest.Stop(t, b)
	root := filepath.Join(cfg.DataDir, "replicas")
	shards, err := os.ReadDir(root)
	require.NoError(t, err)
	stray := filepath.Join(root, shards[0].Name(), "r0") // below all ids: forgotten
	kept := []string{filepath.Join(root, "s999", "r1"), filepath.Join(root, shards[0].Name(), "r77"), filepath.Join(root, "notes", "mine")}
	for _, dir := range append(kept, stray) {
		require.NoError(t, os.MkdirAll(dir, 0o750))
	}
	b = brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, b)
	_, err = os.Stat(stray)
	require.ErrorIs(t, err, os.ErrNotExist)
	for _, dir := range kept {
		require.DirExists(t, dir, "an id that was never given is not known to be gone")
	}
	brokertest.ReadAll(t.Context(), t, kgo.SeedBrokers(b.Addrs().Kafka), brokertest.Acked{brokertest.PositionOf(r): "v"})
}

// Goal: the loss of some shards' majority does not take the others along when a node is
// started again. Method: four nodes, of which two stay away; the third has a shard with
// both of them, and one of its own.
func TestNodeServesBesideALostShard(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cfg := c.JoinConfig()
	late := brokertest.StartConfig(t, cfg)
	cl := brokertest.Client(t, c.Nodes[0])
	own := c.Nodes[0].NodeID()
	require.NoError(t, createAt(ctx, t, cl, "own", [][]int32{{own}}))
	require.NoError(t, createAt(ctx, t, cl, "lost", [][]int32{{own, c.Nodes[2].NodeID(), late.NodeID()}}))
	brokertest.Stop(t, late)
	c.Stop(2)
	c.Restart(0)
	require.NoError(t, brokertest.Client(t, c.Nodes[0]).ProduceSync(ctx, &kgo.Record{Topic: "own", Value: []byte("v")}).FirstErr())
	require.Contains(t, brokertest.AwaitReady(t, c.Nodes[0]), "most of their voters are down")
}
