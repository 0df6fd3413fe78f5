package cluster_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// Without a leader of the metadata a node cannot know if there is something to do.
func TestChangeNeedsPresentMetadata(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	undrain := adminapi.Change{Action: adminapi.ActionUndrain, Node: "1"}
	brokertest.ApplyChange(ctx, t, c.Nodes[0], undrain)
	c.Stop(1)
	c.Stop(2)
	code, failure := brokertest.JSON(ctx, t, c.Nodes[0], http.MethodPost, "/api/v1/cluster/undrain", undrain, &adminapi.Progress{})
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, failure, "cannot confirm that the local metadata is current")
}

// Goal: nodes can be drained, removed and replaced under load, without a lost
// record, by requests to any node. Method: three nodes and a fourth; the third is
// drained, gets its shards back, is removed while it runs; another is stopped and
// removed.
func TestNodesAreDrainedAndRemoved(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionDrain, Node: "3"}), "no other live broker can take over the replica of broker 3")
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionRemove, Node: "3"}), "is running")
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionRemove, Node: "nobody"}), "there is no node nobody")
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionTransfer, Shard: 99, Node: "1"}), "there is no shard 99")

	cl := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 6, 3, "t")
	acked := make(brokertest.Acked)
	sent := 0
	produce := func() {
		t.Helper()
		for range 60 {
			acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "v%d", sent)})
			sent++
		}
	}
	produce()

	cfg := c.JoinConfig()
	late := brokertest.StartConfig(t, cfg)
	defer func() {
		if late != nil {
			brokertest.Stop(t, late)
		}
	}()
	i3, third := c.ByID(3)
	_, first := c.ByID(1)
	brokertest.ApplyChange(ctx, t, first, adminapi.Change{Action: adminapi.ActionDrain, Node: "3"})
	produce()
	for _, n := range brokertest.Status(ctx, t, first).Nodes {
		if n.ID == 3 {
			require.Zero(t, n.Leads)
			require.Equal(t, 1, n.Replicas, "the metadata")
		}
	}
	leadersAreTold(ctx, t, cl, 3)
	brokertest.ApplyChange(ctx, t, first, adminapi.Change{Action: adminapi.ActionRebalance})
	leads(t, brokertest.Status(ctx, t, first))

	// A drained node gets nothing, whoever looks for a place, until it is told.
	require.Contains(t, strings.Join(brokertest.Status(ctx, t, first).Problems, "\n"), "is drained and gets no leaders or replicas until you run 'chronik cluster undrain 3'")
	brokertest.MustCreateTopic(ctx, t, cl, 6, 3, "after")
	require.NotContains(t, hosts(ctx, t, cl, "after"), int32(3))
	require.Contains(t, brokertest.RejectedChange(ctx, t, first, adminapi.Change{Action: adminapi.ActionDrain, Node: "4"}), "no other live broker can take")
	brokertest.ApplyChange(ctx, t, late, adminapi.Change{Action: adminapi.ActionUndrain, Node: "3"})

	// What was drained comes back: the fourth node's replicas go to the third.
	brokertest.ApplyChange(ctx, t, third, adminapi.Change{Action: adminapi.ActionDrain, Node: "4"})
	produce()
	leadersAreTold(ctx, t, cl, 4)
	brokertest.ApplyChange(ctx, t, third, adminapi.Change{Action: adminapi.ActionUndrain, Node: "4"})
	require.Contains(t, brokertest.RejectedChange(ctx, t, third, adminapi.Change{Action: adminapi.ActionRemove, Node: "3", Force: true}), "cannot remove itself")
	told := make(chan error, 1)
	go func() { // as the program does
		err := <-third.Fatal()
		c.Stop(i3)
		told <- err
	}()
	brokertest.ApplyChange(ctx, t, late, adminapi.Change{Action: adminapi.ActionRemove, Node: "3", Force: true})
	require.ErrorIs(t, <-told, broker.ErrRemoved)
	produce()
	brokertest.ApplyChange(ctx, t, late, adminapi.Change{Action: adminapi.ActionRemove, Node: "3"}) // again

	// Stopped, and removed without a replacement.
	i2, _ := c.ByID(2)
	c.Stop(i2)
	brokertest.Eventually(t, func() bool {
		var p adminapi.Progress
		code, _ := brokertest.JSON(ctx, t, first, http.MethodPost, "/api/v1/cluster/remove", adminapi.Change{Node: "2"}, &p)
		return code == http.StatusOK && p.Done
	})
	produce()
	s := brokertest.Status(ctx, t, first)
	require.Len(t, s.Nodes, 2)
	require.Contains(t, brokertest.RejectedChange(ctx, t, first, adminapi.Change{Action: adminapi.ActionRemove, Node: "4", Force: false}), "is running")
	brokertest.ReadAll(ctx, t, kgo.SeedBrokers(first.Addrs().Kafka, late.Addrs().Kafka), acked)

	_, err := broker.Start(ctx, c.Configs[i3])
	require.ErrorIs(t, err, broker.ErrRemoved, "a removed node does not come back")
}

// leadersAreTold waits until a node that hosts nothing of the topic knows all its
// leaders.
func leadersAreTold(ctx context.Context, t *testing.T, cl *kgo.Client, node int32) {
	t.Helper()
	brokertest.Eventually(t, func() bool {
		for _, p := range brokertest.PartitionsAt(ctx, t, cl, node, "t") {
			if p.Leader <= 0 || p.Leader == node {
				return false
			}
		}
		return true
	})
}

// hosts returns the nodes that have replicas of a topic.
func hosts(ctx context.Context, t *testing.T, cl *kgo.Client, topic string) []int32 {
	t.Helper()
	var out []int32
	for _, p := range topicAt(ctx, t, cl, topic).Partitions {
		out = append(out, p.Replicas...)
	}
	require.NotEmpty(t, out)
	return out
}

// leads checks that no live node leads two data shards more than another.
func leads(t *testing.T, c *adminapi.Cluster) {
	t.Helper()
	for i := range c.Shards {
		if s := &c.Shards[i]; s.Kind == "data" {
			require.Equal(t, s.Preferred, s.Leader, "shard %d", s.ID)
		}
	}
}

// Goal (R18): a shard that was made for a topic's replicas goes with the topic, and
// so do its files.
func TestShardsMadeForATopicGoWithIt(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.RetireShardAfter = 3 * time.Second })
	ctx := brokertest.Context(t)
	cl := c.Client()
	const usual = 7 // the metadata, and for each node one with data and one of coordinators
	shards := func() []adminapi.Shard { return brokertest.Status(ctx, t, c.Nodes[0]).Shards }
	brokertest.Eventually(t, func() bool { return len(shards()) == usual })
	brokertest.MustCreateTopic(ctx, t, cl, 6, 1, "t")
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
	brokertest.Eventually(t, func() bool { return len(shards()) == usual+3 })
	made := shards()[usual:]
	files := func(i int) (n int) {
		for _, s := range made {
			dirs, err := filepath.Glob(filepath.Join(c.Configs[i].DataDir, "replicas", fmt.Sprintf("s%d", s.ID), "*"))
			require.NoError(t, err)
			n += len(dirs)
		}
		return n
	}
	brokertest.Eventually(t, func() bool { return files(0) == 1 && files(1) == 1 && files(2) == 1 })
	deleted, err := kadm.NewClient(cl).DeleteTopics(ctx, "t")
	require.NoError(t, err)
	require.NoError(t, deleted["t"].Err)
	brokertest.Eventually(t, func() bool {
		return len(shards()) == usual && files(0)+files(1)+files(2) == 0
	})

	// The same replicas can be asked for again.
	brokertest.MustCreateTopic(ctx, t, cl, 1, 1, "next")
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "next", Value: []byte("x")}).FirstErr())
}
