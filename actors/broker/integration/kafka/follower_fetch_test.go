package kafka_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// racks are three nodes, each in a rack of its own, and a topic.
type racks struct {
	*brokertest.Cluster
	t      *testing.T
	cl     *kgo.Client
	id     [16]byte
	leader int // places of nodes
	other  int // a follower
}

func startRacks(ctx context.Context, t *testing.T, selector string) *racks {
	t.Helper()
	next := 0
	return withTopic(ctx, t, brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.Rack, cfg.ReplicaSelector = fmt.Sprint("rack", next), selector
		next++
	}))
}

// withTopic creates the topic on three nodes.
func withTopic(ctx context.Context, t *testing.T, nodes *brokertest.Cluster) *racks {
	t.Helper()
	c := &racks{Cluster: nodes, t: t}
	var err error
	c.cl, err = brokertest.NewClient(c.Seeds(), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	t.Cleanup(c.cl.Close)
	created, err := brokertest.CreateTopic(ctx, kadm.NewClient(c.cl), 1, 3, nil, "t")
	require.NoError(t, err)
	c.id = created.ID
	c.leader, _ = c.ByID(c.AwaitInSync(ctx, c.cl, "t").Partitions[0].Leader)
	c.other = (c.leader + 1) % 3
	return c
}

func (c *racks) produce(ctx context.Context, n int) {
	c.t.Helper()
	for i := range n {
		require.NoError(c.t, c.cl.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint("v", i))).FirstErr())
	}
}

// fetch asks one node as a consumer in a rack does.
func (c *racks) fetch(ctx context.Context, node int, rack string, offset int64, waitMs int32) kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.Rack, req.SessionEpoch = 17, waitMs, 1, 1<<20, rack, -1
	ft := kmsg.NewFetchRequestTopic()
	ft.TopicID = c.id
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.FetchOffset, fp.PartitionMaxBytes = offset, 1<<20
	ft.Partitions = append(ft.Partitions, fp)
	req.Topics = append(req.Topics, ft)
	resp := brokertest.RequestTo[*kmsg.FetchResponse](ctx, c.t, c.cl, c.Nodes[node].NodeID(), req)
	require.Zero(c.t, resp.ErrorCode)
	return resp.Topics[0].Partitions[0]
}

// Goal: KIP-392: a consumer that names its rack reads all records from the
// follower there, as they come, and from the leader when that follower is gone.
// Method: franz-go on three racks; the nodes' counters say who has sent. On a busy machine
// the follower may be out of sync for a moment, and the leader sends; then there are a few more.
func TestConsumerReadsFromTheFollowerInItsRack(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startRacks(ctx, t, "")
	c.produce(ctx, 50)
	consumer := c.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.Rack(c.Configs[c.other].Rack), kgo.MetadataMinAge(50*time.Millisecond), kgo.RecheckPreferredReplicaInterval(500*time.Millisecond))
	next := int64(0)
	read := func(until int64) {
		t.Helper()
		for next < until {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				require.Equal(t, next, r.Offset)
				next++
			})
			require.NoError(t, ctx.Err())
		}
	}
	elsewhere := func() (sum float64) {
		for i, b := range c.Nodes {
			if i != c.other {
				sum += brokertest.Metric(t, b, "chronik_kafka_fetched_bytes_total")
			}
		}
		return sum
	}
	read(50)
	for n, before, now := 20, -1.0, 0.0; now != before; n = 5 {
		before = now
		for range n { // it waits there, too
			c.produce(ctx, 1)
			read(next + 1)
		}
		now = elsewhere()
	}
	require.Positive(t, brokertest.Metric(t, c.Nodes[c.other], "chronik_kafka_fetched_bytes_total"))
	c.Stop(c.other)
	c.produce(ctx, 10)
	read(next + 10) // from whoever leads by now
}

// Goal: what leader and followers answer to whom, and for which offsets. Method:
// single fetches.
func TestFollowersAnswerTheirRackOnly(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startRacks(ctx, t, "")
	c.produce(ctx, 10)
	rack := c.Configs[c.other].Rack
	brokertest.Eventually(t, func() bool { // the follower applies a moment after the leader
		p := c.fetch(ctx, c.other, rack, 0, 0)
		return p.ErrorCode == 0 && p.HighWatermark == 10 && len(p.RecordBatches) > 0 && p.PreferredReadReplica == -1
	})
	for name, x := range map[string]struct {
		node   int
		rack   string
		offset int64
		code   int16
		to     int32
		data   bool
	}{
		"leader sends to the rack": {c.leader, rack, 0, 0, c.Nodes[c.other].NodeID(), false},
		"even at the end":          {c.leader, rack, 10, 0, c.Nodes[c.other].NodeID(), false},
		"not beyond":               {c.leader, rack, 11, kerr.OffsetOutOfRange.Code, -1, false},
		"leader's own rack":        {c.leader, c.Configs[c.leader].Rack, 0, 0, -1, true},
		"unknown rack":             {c.leader, "elsewhere", 0, 0, -1, true},
		"no rack":                  {c.leader, "", 0, 0, -1, true},
		"follower, another rack":   {c.other, "elsewhere", 0, kerr.NotLeaderForPartition.Code, -1, false},
		"follower, no rack":        {c.other, "", 0, kerr.NotLeaderForPartition.Code, -1, false},
		"follower, beyond its end": {c.other, rack, 11, kerr.OffsetNotAvailable.Code, -1, false},
		"follower, its end":        {c.other, rack, 10, 0, -1, false},
	} {
		p := c.fetch(ctx, x.node, x.rack, x.offset, 0)
		require.Equal(t, x.code, p.ErrorCode, name)
		require.Equal(t, x.to, p.PreferredReadReplica, name)
		require.Equal(t, x.data, len(p.RecordBatches) > 0, name)
	}
	// A fetch that waits at a follower beyond its end is woken when that has it.
	answered := make(chan kmsg.FetchResponseTopicPartition, 1)
	go func() { answered <- c.fetch(ctx, c.other, rack, 11, 60_000) }()
	c.produce(ctx, 2)
	got := <-answered
	require.Zero(t, got.ErrorCode)
	require.NotEmpty(t, got.RecordBatches)
	c.Stop((c.leader + 2) % 3) // only the other two are left
	c.Stop(c.leader)           // and now nobody leads
	brokertest.Eventually(t, func() bool {
		return c.fetch(ctx, c.other, rack, 0, 0).ErrorCode == kerr.NotLeaderForPartition.Code
	}, "a follower that is cut off sends consumers away")
}

// Goal: the selector turns it off.
func TestFollowersDoNotServeWithTheLeaderSelector(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startRacks(ctx, t, broker.SelectLeader)
	c.produce(ctx, 1)
	rack := c.Configs[c.other].Rack
	p := c.fetch(ctx, c.leader, rack, 0, 0)
	require.EqualValues(t, -1, p.PreferredReadReplica)
	require.NotEmpty(t, p.RecordBatches)
	require.Equal(t, kerr.NotLeaderForPartition.Code, c.fetch(ctx, c.other, rack, 0, 0).ErrorCode)
}
