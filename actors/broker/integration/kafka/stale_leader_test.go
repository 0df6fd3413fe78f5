//go:build integration

package kafka_test

import (
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: R7: a leader that was replaced and does not know it says of no offset that it is
// out of range, of no time that there are no records, and of no leader epoch where it ends:
// consumers would begin anew or leave records out. Method: the leader's disk hangs until
// another node leads and has more records, of which the first is asked.
func TestR7ReplacedLeaderDeniesNoOffset(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	var disks []*vfs.Fault
	c := withTopic(ctx, t, brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		disks = append(disks, vfs.NewFault(vfs.OS()))
		cfg.FS, cfg.Logger = disks[len(disks)-1], zerolog.Nop() // who gives its disk up may log after the test
	}))
	c.produce(ctx, 1)
	builder := batch.NewBuilder(batch.Options{})
	sent := time.Now().Add(time.Minute).UnixMilli()
	require.NoError(t, builder.Append(sent, nil, []byte("v")))
	one, err := builder.Build()
	require.NoError(t, err)
	send := func(node int) *kmsg.ProduceResponseTopicPartition {
		req := brokertest.ProduceRequest("t", map[int32][]byte{0: one})
		req.Topics[0].TopicID = c.id
		return &brokertest.RequestTo[*kmsg.ProduceResponse](ctx, t, c.cl, c.Nodes[node].NodeID(), req).Topics[0].Partitions[0]
	}
	hang := make(chan struct{})
	rule := disks[c.leader].Inject(vfs.Rule{Ops: vfs.OpWrite | vfs.OpSync, Hang: hang})
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		send(c.leader)
	}()
	defer func() {
		rule.Remove()
		close(hang)
		<-answered
		c.Nodes[c.leader].Close(context.Background()) // fails if it has given its disk up by now
		c.Nodes[c.leader] = nil
	}()
	<-rule.Reached()
	last := int64(0)
	for last < 5 {
		for _, node := range []int{(c.leader + 1) % 3, (c.leader + 2) % 3} {
			if p := send(node); p.ErrorCode == 0 {
				last = p.BaseOffset
			}
		}
		require.NoError(t, ctx.Err())
	}
	byTime := kmsg.NewPtrListOffsetsRequest()
	topic, part := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	part.Timestamp = sent
	topic.Topic, topic.Partitions = "t", append(topic.Partitions, part)
	byTime.Topics = append(byTime.Topics, topic)
	var found kmsg.Response
	var failed error
	var asking sync.WaitGroup
	asking.Go(func() { found, failed = c.cl.Broker(int(c.Nodes[c.leader].NodeID())).Request(ctx, byTime) })
	byEpoch := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs, of := kmsg.NewOffsetForLeaderEpochRequestTopic(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	of.LeaderEpoch = math.MaxInt32 // the one of the next leader
	epochs.Topic, epochs.Partitions = "t", append(epochs.Partitions, of)
	byEpoch.Topics = append(byEpoch.Topics, epochs)
	var ends kmsg.Response
	var unasked error
	asking.Go(func() { ends, unasked = c.cl.Broker(int(c.Nodes[c.leader].NodeID())).Request(ctx, byEpoch) })
	require.Equal(t, kerr.NotLeaderForPartition.Code, c.fetch(ctx, c.leader, "", last, 0).ErrorCode)
	asking.Wait()
	require.NoError(t, unasked)
	require.Equal(t, kerr.NotLeaderForPartition.Code, ends.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode)
	require.NoError(t, failed)
	require.Equal(t, kerr.OffsetNotAvailable.Code, found.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode)
}
