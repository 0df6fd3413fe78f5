package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// createAt creates a topic whose partitions have the given replicas, and returns
// the answer's error.
func createAt(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, replicas [][]int32) error {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, -1, -1
	for i, r := range replicas {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(i), r
		rt.ReplicaAssignment = append(rt.ReplicaAssignment, a)
	}
	req.Topics = append(req.Topics, rt)
	for late := false; ; late = true {
		resp, err := req.RequestWith(ctx, cl)
		require.NoError(t, err)
		switch err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); {
		case late && errors.Is(err, kerr.TopicAlreadyExists):
			return nil
		case ctx.Err() != nil || !errors.Is(err, kerr.RequestTimedOut): // which a busy machine may need
			return err
		}
	}
}

// replicasAre waits until the nodes say that each partition has these replicas, the
// preferred leader first.
func replicasAre(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, want [][]int32) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		m, err := kadm.NewClient(cl).Metadata(ctx, topic)
		require.NoError(t, err)
		var got [][]int32
		for _, p := range m.Topics[topic].Partitions.Sorted() {
			got = append(got, p.Replicas)
		}
		require.Equal(t, want, got)
	}, tier.Timeout, 10*time.Millisecond)
}

// Goal: replicas are where a client asks for them, when it creates a topic and when
// it moves a partition, and what is listed about the move is true.
func TestReplicasAreWhereTheyAreAskedFor(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.MoveBytesPerSecond = 200 << 10 })
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.ErrorIs(t, createAt(ctx, t, cl, "t", [][]int32{{1}, {9}}), kerr.InvalidReplicaAssignment)
	asked := [][]int32{{2}, {3}, {1}, {3}}
	require.NoError(t, createAt(ctx, t, cl, "t", asked))
	replicasAre(ctx, t, cl, "t", asked)

	whole := [][]int32{{3, 1, 2}, {1, 2, 3}}
	require.NoError(t, createAt(ctx, t, cl, "whole", whole))
	replicasAre(ctx, t, cl, "whole", whole)

	acked := make(brokertest.Acked)
	for i := range 4 * 8 {
		acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Partition: int32(i % 4), Value: fmt.Appendf(nil, "%d-%0100000d", i, i)})
	}
	require.NoError(t, reassignTo(ctx, t, cl, "t", 1, []int32{1}))
	require.EventuallyWithT(t, func(t *assert.CollectT) { // 800 KB take 4 s
		moves, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl)
		require.NoError(t, err)
		require.Len(t, moves.Topics, 1)
		require.Len(t, moves.Topics[0].Partitions, 1)
		p := moves.Topics[0].Partitions[0]
		require.EqualValues(t, 1, p.Partition)
		require.ElementsMatch(t, []int32{1, 3}, p.Replicas)
		require.Equal(t, []int32{1}, p.AddingReplicas)
		require.Equal(t, []int32{3}, p.RemovingReplicas)
	}, tier.Timeout, 10*time.Millisecond)
	c.AwaitMoves(ctx)
	asked[1] = []int32{1}
	replicasAre(ctx, t, cl, "t", asked)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a topic that needs shards of its own can be validated, and nothing is made.
func TestValidatedTopicsMakeNoShards(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client()
	a := kadm.NewClient(cl)
	validated, err := a.ValidateCreateTopics(ctx, 2, 1, nil, "t")
	require.NoError(t, err)
	require.NoError(t, validated["t"].Err, validated["t"].ErrMessage)
	require.EqualValues(t, 2, validated["t"].NumPartitions)
	require.EqualValues(t, 1, validated["t"].ReplicationFactor)
	segment := "soon"
	validated, err = a.ValidateCreateTopics(ctx, 2, 1, map[string]*string{"segment.ms": &segment}, "t")
	require.NoError(t, err)
	require.ErrorIs(t, validated["t"].Err, kerr.InvalidConfig)
	require.NoError(t, createAt(ctx, t, cl, "t", [][]int32{{1}}))

	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.ValidateOnly = true
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{2}}}}}
	grown, err := grow.RequestWith(ctx, cl)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(grown.Topics[0].ErrorCode), grown.Topics[0].ErrorMessage)
	replicasAre(ctx, t, cl, "t", [][]int32{{1}})
}
