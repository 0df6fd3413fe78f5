package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// Goal: either of two nodes can shut down gracefully while the other keeps serving, also after
// a restart of its own; what was written meanwhile is on both when both are back, and each leads its share. Method: a node
// and a second one, each of which is down once while the other takes records.
func TestOneOfTwoNodesGoesOnAlone(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.NewCluster(t, brokertest.Config(t, brokertest.Small), brokertest.Config(t, brokertest.Small))
	c.Configs[0].GossipAddr = brokertest.FreeAddr(t)
	c.Configs[1].Join = []string{c.Configs[0].GossipAddr}
	acked := make(brokertest.Acked)
	produce := func(i int) {
		t.Helper()
		cl := brokertest.Client(t, c.Nodes[i], kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer cl.Close()
		for range 20 {
			acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "v%d", len(acked))})
		}
	}
	bothVote := func() { t.Helper(); bothVote(ctx, t, c.Nodes[0]) }
	c.Start(0)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, -1, "t")
	produce(0)
	c.Start(1)
	bothVote()
	c.Stop(1)
	produce(0)
	c.Restart(0)
	produce(0)
	c.Start(1)
	bothVote()
	c.Stop(0)
	produce(1)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
	c.Start(0)
	bothVote()
	brokertest.ReadAll(ctx, t, kgo.SeedBrokers(c.Nodes[0].Addrs().Kafka), acked)
	brokertest.Eventually(t, func() bool {
		return !strings.Contains(fmt.Sprint(brokertest.Status(ctx, t, c.Nodes[0]).Problems), "uneven")
	})
}

func bothVote(ctx context.Context, t *testing.T, b *broker.Broker) {
	t.Helper()
	brokertest.Eventually(t, func() bool {
		for _, s := range brokertest.Status(ctx, t, b).Shards {
			if len(s.Replicas) != 2 || s.Replicas[0].Role != "voter" || s.Replicas[1].Role != "voter" {
				return false
			}
		}
		return true
	})
}

// Goal: one of two nodes that was away is sent what it missed, not all that there is. Method: the
// log keeps little, so that it needs a snapshot; then it has to serve everything alone.
func TestReturningNodeIsSentWhatItMissed(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.NewCluster(t, brokertest.Config(t, brokertest.Small), brokertest.Config(t, brokertest.Small))
	for i := range c.Configs {
		c.Configs[i].RetainLogBytes, c.Configs[i].CheckpointInterval = 64<<10, 100*time.Millisecond
	}
	c.Configs[0].GossipAddr = brokertest.FreeAddr(t)
	c.Configs[1].Join = []string{c.Configs[0].GossipAddr}
	c.Start(0)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, -1, "t")
	c.Start(1)
	bothVote(ctx, t, c.Nodes[0])
	acked := make(brokertest.Acked)
	produce := func(count, size int) {
		t.Helper()
		cl := brokertest.Client(t, c.Nodes[0], kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		for range count {
			acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(make([]byte, size), "v%d", len(acked))})
		}
	}
	const all = 24 << 20
	produce(48, all/48)
	c.Stop(1)
	produce(30, 10)
	c.Start(1)
	bothVote(ctx, t, c.Nodes[0])
	require.Positive(t, brokertest.Metric(t, c.Nodes[1], `chronik_raft_snapshots_received_total{result="ok"}`))
	require.Less(t, brokertest.Metric(t, c.Nodes[1], "chronik_raft_snapshot_received_bytes_total"), float64(all)/8)
	c.Stop(0)
	brokertest.ReadAll(ctx, t, kgo.SeedBrokers(c.Nodes[1].Addrs().Kafka), acked)
}
