package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

const upgradeCommand = "chronik cluster features upgrade"

// changeSettings sets a cluster default, a group configuration and a quota. It returns the error
// message of each, or "".
func changeSettings(t *testing.T, b *broker.Broker) (messages []string) {
	note := func(code int16, message *string) {
		if messages = append(messages, ""); code != 0 {
			messages[len(messages)-1] = fmt.Sprint(kerr.ErrorForCode(code), ": ", *message)
		}
	}
	conn := brokertest.Dial(t, b)
	type config = kmsg.IncrementalAlterConfigsRequestResourceConfig
	for _, r := range brokertest.Request[*kmsg.IncrementalAlterConfigsResponse](conn, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []config{{Name: "log.retention.ms", Value: new("86400000")}}},
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", Configs: []config{{Name: "consumer.heartbeat.interval.ms", Value: new("700")}}},
		},
	}).Resources {
		note(r.ErrorCode, r.ErrorMessage)
	}
	e := brokertest.Request[*kmsg.AlterClientQuotasResponse](conn, &kmsg.AlterClientQuotasRequest{
		Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("slow")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6}},
		}},
	}).Entries[0]
	note(e.ErrorCode, e.ErrorMessage)
	return messages
}

func offersConsumerProtocol(t *testing.T, b *broker.Broker) bool {
	for _, api := range brokertest.Request[*kmsg.ApiVersionsResponse](brokertest.Dial(t, b), &kmsg.ApiVersionsRequest{}).ApiKeys {
		if api.ApiKey == kmsg.ConsumerGroupHeartbeat.Int16() {
			return true
		}
	}
	return false
}

// consumeOne produces a record. A new member that prefers the consumer protocol must receive that
// one first, because its predecessor has committed the others. It returns the type of the group.
func consumeOne(ctx context.Context, t *testing.T, c *brokertest.Cluster, value string) string {
	cl := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond))
	defer cl.Close()
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
	require.Equal(t, []string{value}, brokertest.PollValues(ctx, t, cl, 1))
	require.NoError(t, cl.CommitUncommittedOffsets(ctx))
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, cl)
	require.NoError(t, err)
	require.Len(t, listed.Groups, 1)
	return listed.Groups[0].GroupType
}

// startGroupLoad runs a classic member of group g that produces a record, consumes it and commits, again
// and again. A skipped record stops it. progress waits for one more commit.
func startGroupLoad(ctx context.Context, t *testing.T, c *brokertest.Cluster) (progress, stop func()) {
	cl := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("load"), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(20*time.Millisecond))
	ctx, cancel := context.WithCancel(ctx)
	var commits atomic.Int64
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			sent, err := cl.ProduceSync(ctx, &kgo.Record{Topic: "load"}).First()
			for seen := false; err == nil && !seen && ctx.Err() == nil; {
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen = seen || r.Offset == sent.Offset })
			}
			if err == nil && cl.CommitRecords(ctx, sent) == nil {
				commits.Add(1)
			}
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		cl.Close()
	})
	t.Cleanup(stop)
	return func() {
		t.Helper()
		before := commits.Load()
		brokertest.Eventually(t, func() bool { return commits.Load() > before+1 }, "the classic member commits")
	}, stop
}

// highestRecordType returns the highest key type in __consumer_offsets. Level 4 knows 0 to 2.
func highestRecordType(ctx context.Context, t *testing.T, c *brokertest.Cluster) (highest uint16) {
	const topic = "__consumer_offsets"
	cl := c.Client(kgo.ConsumeTopics(topic))
	defer cl.Close()
	var ends kadm.ListedOffsets
	brokertest.Eventually(t, func() bool {
		var err error
		ends, err = kadm.NewClient(cl).ListEndOffsets(ctx, topic)
		return err == nil && ends.Error() == nil
	})
	left := ends[topic]
	maps.DeleteFunc(left, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	require.NotEmpty(t, left)
	for len(left) > 0 {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if highest = max(highest, binary.BigEndian.Uint16(r.Key)); r.Offset+1 >= left[r.Partition].Offset {
				delete(left, r.Partition)
			}
		})
		require.NoError(t, ctx.Err())
	}
	return highest
}

// R5. Goal: during a rolling upgrade from level 4 under load, the features of level 5 are rejected with
// the command that enables them, and no record of a new type is written. Afterwards they work, keep a
// group's offsets, and survive a restart.
func TestRollingUpgradeToLevel5(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.MaxLevel, cfg.GroupRebalanceDelay = 4, -1 })
	ctx := brokertest.Context(t)
	brokertest.MustCreateTopic(ctx, t, c.Client(), 1, 3, "t")
	brokertest.MustCreateTopic(ctx, t, c.Client(), 1, 3, "load")
	progress, stopLoad := startGroupLoad(ctx, t, c)
	for i := range c.Nodes {
		progress()
		c.Stop(i)
		c.Configs[i].MaxLevel = metafsm.ConsumerProtocolLevel
		c.Start(i)
		for _, message := range changeSettings(t, c.Nodes[i]) {
			require.Contains(t, message, upgradeCommand)
		}
		require.False(t, offersConsumerProtocol(t, c.Nodes[i]))
		resp := brokertest.Request[*kmsg.ConsumerGroupHeartbeatResponse](brokertest.Dial(t, c.Nodes[i]), &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		require.Equal(t, kerr.UnsupportedVersion.Code, resp.ErrorCode)
		require.Contains(t, *resp.ErrorMessage, upgradeCommand)
	}
	require.Equal(t, "classic", consumeOne(ctx, t, c, "before"))
	progress()
	require.EqualValues(t, 2, highestRecordType(ctx, t, c))

	brokertest.ApplyChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionUpgrade})
	for _, b := range c.Nodes {
		brokertest.Eventually(t, func() bool { return offersConsumerProtocol(t, b) })
	}
	require.Equal(t, []string{"", "", ""}, changeSettings(t, c.Nodes[1]))
	require.Equal(t, "consumer", consumeOne(ctx, t, c, "upgraded"))
	progress()
	stopLoad()
	require.Greater(t, highestRecordType(ctx, t, c), uint16(2))

	c.StopAll()
	c.Start(0, 1, 2)
	require.Equal(t, "consumer", consumeOne(ctx, t, c, "restarted"))
	admin := kadm.NewClient(c.Client())
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	require.NoError(t, err)
	require.Len(t, quotas, 1)
	configs, err := admin.DescribeTopicConfigs(ctx, "t")
	require.NoError(t, err)
	values := map[string]string{}
	for _, config := range configs[0].Configs {
		values[config.Key] = config.MaybeValue()
	}
	require.Equal(t, "86400000", values["retention.ms"], "a topic of level 4 inherits the new default")
}
