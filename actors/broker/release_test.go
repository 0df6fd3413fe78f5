package broker_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// Goal: of two nodes either can be stopped in good order and the other one goes on, also after
// a restart of its own; what was written meanwhile is on both when both are back, and each leads its share. Method: a node
// and a second one, of which each is away once while the other takes records.
func TestOneOfTwoNodesGoesOnAlone(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := &trio{t: t, cfgs: []broker.Config{nodeConfig(t), nodeConfig(t)}, b: make([]*broker.Broker, 2)}
	c.cfgs[0].GossipAddr = freePort(t)
	c.cfgs[1].Join = []string{c.cfgs[0].GossipAddr}
	t.Cleanup(c.stopAll)
	acked := make(map[spot]string)
	produce := func(i int) {
		t.Helper()
		cl := client(t, c.b[i], kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer cl.Close()
		for range 20 {
			r := &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "v%d", len(acked))}
			require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
			acked[spot{r.Partition, r.Offset}] = string(r.Value)
		}
	}
	bothVote := func() { t.Helper(); bothVote(ctx, t, c.b[0]) }
	c.start(0)
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, -1, nil, "t")
	require.NoError(t, err)
	produce(0)
	c.start(1)
	bothVote()
	c.stop(1)
	produce(0)
	c.stop(0)
	c.start(0)
	produce(0)
	c.start(1)
	bothVote()
	c.stop(0)
	produce(1)
	readAll(ctx, t, c.seeds(), acked)
	c.start(0)
	bothVote()
	readAll(ctx, t, kgo.SeedBrokers(c.b[0].Addrs().Kafka), acked)
	eventually(t, func() bool {
		return !strings.Contains(fmt.Sprint(status(ctx, t, c.b[0]).Problems), "uneven")
	})
}

func bothVote(ctx context.Context, t *testing.T, b *broker.Broker) {
	t.Helper()
	eventually(t, func() bool {
		for _, s := range status(ctx, t, b).Shards {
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
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := &trio{t: t, cfgs: []broker.Config{nodeConfig(t), nodeConfig(t)}, b: make([]*broker.Broker, 2)}
	for i := range c.cfgs {
		c.cfgs[i].RetainLogBytes, c.cfgs[i].CheckpointInterval = 64<<10, 100*time.Millisecond
	}
	c.cfgs[0].GossipAddr = freePort(t)
	c.cfgs[1].Join = []string{c.cfgs[0].GossipAddr}
	t.Cleanup(c.stopAll)
	c.start(0)
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, -1, nil, "t")
	require.NoError(t, err)
	c.start(1)
	bothVote(ctx, t, c.b[0])
	acked := make(map[spot]string)
	produce := func(count, size int) {
		t.Helper()
		cl := client(t, c.b[0], kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		for range count {
			r := &kgo.Record{Topic: "t", Value: fmt.Appendf(make([]byte, size), "v%d", len(acked))}
			require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
			acked[spot{r.Partition, r.Offset}] = string(r.Value)
		}
	}
	const all = 24 << 20
	produce(48, all/48)
	c.stop(1)
	produce(30, 10)
	c.start(1)
	bothVote(ctx, t, c.b[0])
	require.Positive(t, metric(t, c.b[1], `chronik_raft_snapshots_received_total{result="ok"}`))
	require.Less(t, metric(t, c.b[1], "chronik_raft_snapshot_received_bytes_total"), float64(all)/8)
	c.stop(0)
	readAll(ctx, t, kgo.SeedBrokers(c.b[1].Addrs().Kafka), acked)
}
