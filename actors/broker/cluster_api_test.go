package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// askNode sends one request to one broker. A broker that was started again has
// another port, which the client may not have been told yet.
func askNode[R kmsg.Response](ctx context.Context, t *testing.T, c *kgo.Client, node int32, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Broker(int(node)).RetriableRequest(ctx, req)
	for errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil {
		c.ForceMetadataRefresh()
		resp, err = c.Broker(int(node)).RetriableRequest(ctx, req)
	}
	require.NoError(t, err)
	return resp.(R)
}

// byNode returns the running broker with that id.
func (c *trio) byNode(node int32) (int, *broker.Broker) {
	for i, b := range c.b {
		if b != nil && b.NodeID() == node {
			return i, b
		}
	}
	c.t.Fatalf("no broker %d", node)
	return 0, nil
}

// settled waits until all brokers name the same leader for each partition of the
// topic, with three replicas in sync.
func (c *trio) settled(ctx context.Context, cl *kgo.Client, topic string) kadm.TopicDetail {
	c.t.Helper()
	var d kadm.TopicDetail
	eventually(c.t, func() bool {
		m, err := kadm.NewClient(cl).Metadata(ctx, topic)
		require.NoError(c.t, err)
		d = m.Topics[topic]
		for _, b := range c.b {
			told := metadataOf(ctx, c.t, cl, b.NodeID(), topic)
			if len(told) != len(d.Partitions) {
				return false
			}
			for _, p := range told {
				if p.Leader < 0 || p.Leader != d.Partitions[p.Partition].Leader || p.LeaderEpoch != d.Partitions[p.Partition].LeaderEpoch || len(p.ISR) != 3 {
					return false
				}
			}
		}
		return len(d.Partitions) > 0
	})
	return d
}

func metadataOf(ctx context.Context, t *testing.T, cl *kgo.Client, node int32, topic string) []kmsg.MetadataResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	rt := kmsg.NewMetadataRequestTopic()
	rt.Topic = new(topic)
	req.Topics = append(req.Topics, rt)
	return askNode[*kmsg.MetadataResponse](ctx, t, cl, node, req).Topics[0].Partitions
}

// Goal: what the APIs about the cluster say is true of the shards, also after a
// node is gone. Method: three nodes, each API on each of them, and one stopped.
func TestClusterAPIsTellTheTruth(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := newClient(c.seeds(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	_, err = createWithin(ctx, kadm.NewClient(cl), 3, 3, nil, "t")
	require.NoError(t, err)
	c.settled(ctx, cl, "t")
	for p := range int32(3) {
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 1000)}).FirstErr())
	}
	quorumIsTold(ctx, t, c, cl)
	electPreferred(ctx, t, c, cl)
	wrongNodeNamesTheLeader(ctx, t, c, cl, c.settled(ctx, cl, "t"))

	gone := (c.controller(ctx, cl) + 1) % 3
	node := c.b[gone].NodeID()
	c.stop(gone)
	eventually(t, func() bool {
		for _, b := range c.b {
			if b == nil {
				continue
			}
			for _, p := range metadataOf(ctx, t, cl, b.NodeID(), "t") {
				if len(p.Replicas) != 3 || len(p.ISR) != 2 || len(p.OfflineReplicas) != 1 || p.OfflineReplicas[0] != node || p.Leader == node {
					return false
				}
			}
		}
		return true
	}, "the replicas of the stopped node are offline and out of sync")
	refused := askNode[*kmsg.UnregisterBrokerResponse](ctx, t, cl, c.b[(gone+1)%3].NodeID(), &kmsg.UnregisterBrokerRequest{BrokerID: node})
	require.Equal(t, kerr.InvalidRequest.Code, refused.ErrorCode)
	require.Contains(t, *refused.ErrorMessage, "still has a replica of shard")
	c.stop((gone + 1) % 3)
	latestNeedsAMajority(ctx, t, c.b[(gone+2)%3])
}

// R7: a leader without a majority, which believes in itself for a while, does not
// tell a latest offset; others may have acknowledged more.
func latestNeedsAMajority(ctx context.Context, t *testing.T, b *broker.Broker) {
	cl := client(t, b)
	req := kmsg.NewPtrListOffsetsRequest()
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = "t"
	for i := range int32(3) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = i, -1
		rt.Partitions = append(rt.Partitions, p)
	}
	req.Topics = append(req.Topics, rt)
	resp := askNode[*kmsg.ListOffsetsResponse](ctx, t, cl, b.NodeID(), req)
	for _, p := range resp.Topics[0].Partitions {
		require.Contains(t, []int16{kerr.OffsetNotAvailable.Code, kerr.NotLeaderForPartition.Code}, p.ErrorCode)
		require.EqualValues(t, -1, p.Offset)
	}
}

// controller returns the index of the broker that leads the metadata.
func (c *trio) controller(ctx context.Context, cl *kgo.Client) int {
	m, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	require.NoError(c.t, err)
	i, _ := c.byNode(m.Controller)
	return i
}

func quorumIsTold(ctx context.Context, t *testing.T, c *trio, cl *kgo.Client) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	rt := kmsg.NewDescribeQuorumRequestTopic()
	rt.Topic = "__cluster_metadata"
	rt.Partitions = append(rt.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, rt)
	for _, b := range c.b {
		eventually(t, func() bool {
			resp := askNode[*kmsg.DescribeQuorumResponse](ctx, t, cl, b.NodeID(), req)
			p := resp.Topics[0].Partitions[0]
			require.Zero(t, p.ErrorCode)
			require.Len(t, p.CurrentVoters, 3)
			require.Empty(t, p.Observers)
			require.Len(t, resp.Nodes, 3)
			known := p.LeaderID > 0 && p.LeaderEpoch > 0 && p.HighWatermark > 0
			for _, v := range p.CurrentVoters {
				known = known && v.LogEndOffset >= p.HighWatermark-1 && v.LastCaughtUpTimestamp > 0
			}
			return known
		}, "all offsets are known at node %d", b.NodeID())
	}
	req.Topics[0].Topic = "t"
	resp := askNode[*kmsg.DescribeQuorumResponse](ctx, t, cl, c.b[0].NodeID(), req)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, resp.Topics[0].Partitions[0].ErrorCode)
}

// KIP-951: who asks a follower is told the leader and its address.
func wrongNodeNamesTheLeader(ctx context.Context, t *testing.T, c *trio, cl *kgo.Client, d kadm.TopicDetail) {
	leader := d.Partitions[0].Leader
	_, at := c.byNode(leader)
	other := leader%3 + 1
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SessionEpoch, fetch.MaxBytes = -1, 1<<20
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic, ft.TopicID = "t", d.ID
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.PartitionMaxBytes = 1 << 20
	ft.Partitions = append(ft.Partitions, fp)
	fetch.Topics = append(fetch.Topics, ft)
	// Straight to the broker: the client's own fetching would follow the hint.
	got := askNode[*kmsg.FetchResponse](ctx, t, cl, other, fetch)
	p := got.Topics[0].Partitions[0]
	require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
	require.Equal(t, leader, p.CurrentLeader.LeaderID)
	require.Equal(t, d.Partitions[0].LeaderEpoch, p.CurrentLeader.LeaderEpoch)
	require.Len(t, got.Brokers, 1)
	require.Equal(t, leader, got.Brokers[0].NodeID)
	require.Equal(t, at.Addrs().Kafka, hostPort(got.Brokers[0].Host, got.Brokers[0].Port))

	produce := kmsg.NewPtrProduceRequest()
	produce.Acks, produce.TimeoutMillis = -1, 1000
	pt := kmsg.NewProduceRequestTopic()
	pt.Topic, pt.TopicID = "t", d.ID
	pp := kmsg.NewProduceRequestTopicPartition()
	pp.Records = []byte{}
	pt.Partitions = append(pt.Partitions, pp)
	produce.Topics = append(produce.Topics, pt)
	answer := askNode[*kmsg.ProduceResponse](ctx, t, cl, other, produce)
	require.Equal(t, kerr.NotLeaderForPartition.Code, answer.Topics[0].Partitions[0].ErrorCode)
	require.Equal(t, leader, answer.Topics[0].Partitions[0].CurrentLeader.LeaderID)
	require.Equal(t, at.Addrs().Kafka, hostPort(answer.Brokers[0].Host, answer.Brokers[0].Port))
}

// An election of preferred leaders brings a shard back to its first replica.
func electPreferred(ctx context.Context, t *testing.T, c *trio, cl *kgo.Client) {
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.TimeoutMillis = 10_000
	rt := kmsg.NewElectLeadersRequestTopic()
	rt.Topic, rt.Partitions = "t", []int32{0, 1, 2, 9}
	elect.Topics = append(elect.Topics, rt)
	node := c.b[0].NodeID()
	// The shards may have begun elsewhere.
	askNode[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect)
	for i, p := range metadataOf(ctx, t, cl, node, "t") {
		require.Equal(t, p.Replicas[0], p.Leader, "partition %d", i)
	}
	resp := askNode[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect)
	codes := make(map[int32]int16)
	for _, p := range resp.Topics[0].Partitions {
		codes[p.Partition] = p.ErrorCode
	}
	not := kerr.ElectionNotNeeded.Code
	require.Equal(t, map[int32]int16{0: not, 1: not, 2: not, 9: kerr.UnknownTopicOrPartition.Code}, codes)
	elect.Topics = nil
	for _, topic := range askNode[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect).Topics {
		require.Empty(t, topic.Partitions, "none of all needed one")
	}
	elect.ElectionType = 2
	require.Equal(t, kerr.InvalidRequest.Code, askNode[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect).ErrorCode)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// Goal: the same on a single node, with the answers that one node can give.
func TestClusterAPIsOfOneNode(t *testing.T) {
	t.Parallel()
	b := start(t, t.TempDir())
	defer closeBroker(t, b)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl := client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(cl)
	_, err := admin.CreateTopics(ctx, 5, 1, nil, "a", "b", "c")
	require.NoError(t, err)
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "b", Partition: 3, Value: make([]byte, 5000)}).FirstErr())
	node := b.NodeID()

	dirs, err := admin.DescribeAllLogDirs(ctx, nil)
	require.NoError(t, err)
	sizes := make(map[string]int64)
	dirs[node].EachPartition(func(p kadm.DescribedLogDirPartition) {
		sizes[p.Topic] += p.Size
		require.Zero(t, p.OffsetLag)
		require.False(t, p.IsFuture)
	})
	require.Greater(t, sizes["b"], int64(5000))
	require.Less(t, sizes["b"], int64(6000))
	require.Zero(t, sizes["a"])
	for _, d := range dirs[node] {
		require.Positive(t, d.TotalBytes)
		require.LessOrEqual(t, d.UsableBytes, d.TotalBytes)
	}

	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = 4
	var seen []string
	for {
		resp := askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
		for _, rt := range resp.Topics {
			for _, p := range rt.Partitions {
				seen = append(seen, *rt.Topic+strconv.Itoa(int(p.Partition)))
				require.Zero(t, p.ErrorCode)
				require.Equal(t, []int32{node}, p.ISR)
				require.Empty(t, p.OfflineReplicas)
			}
		}
		if resp.NextCursor == nil {
			break
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = resp.NextCursor.Topic, resp.NextCursor.Partition
		req.Cursor = &cursor
	}
	require.Equal(t, strings.Fields("a0 a1 a2 a3 a4 b0 b1 b2 b3 b4 c0 c1 c2 c3 c4"), seen)
	req.Cursor = nil
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "nope"}, {Topic: "c"}}
	named := askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Equal(t, "c", *named.Topics[0].Topic)
	require.Len(t, named.Topics[0].Partitions, 4)
	require.Equal(t, "c", named.NextCursor.Topic)
	require.EqualValues(t, 4, named.NextCursor.Partition)
	req.ResponsePartitionLimit = 100
	named = askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, named.Topics[1].ErrorCode)
	require.Nil(t, named.NextCursor)
	for _, cursor := range []kmsg.DescribeTopicPartitionsRequestCursor{{Topic: "b"}, {Topic: "c", Partition: -1}} {
		req.Cursor = &cursor
		named = askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
		require.Len(t, named.Topics, 2)
		for _, refused := range named.Topics {
			require.Equal(t, kerr.InvalidRequest.Code, refused.ErrorCode, "cursor %+v", cursor)
			require.Empty(t, refused.Partitions)
		}
	}
	req.Cursor, req.Topics, req.ResponsePartitionLimit = nil, nil, 0
	named = askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Len(t, named.Topics, 1)
	require.Len(t, named.Topics[0].Partitions, 1, "a limit of 0 is 1")

	moves := askNode[*kmsg.ListPartitionReassignmentsResponse](ctx, t, cl, node, kmsg.NewPtrListPartitionReassignmentsRequest())
	require.Empty(t, moves.Topics)
	alive := askNode[*kmsg.UnregisterBrokerResponse](ctx, t, cl, node, &kmsg.UnregisterBrokerRequest{BrokerID: node})
	require.Equal(t, kerr.InvalidRequest.Code, alive.ErrorCode)
	unknown := askNode[*kmsg.UnregisterBrokerResponse](ctx, t, cl, node, &kmsg.UnregisterBrokerRequest{BrokerID: 99})
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, unknown.ErrorCode)
}

// What a latest offset costs now that a majority confirms it.
func BenchmarkLatestOffset(b *testing.B) {
	node, err := broker.Start(b.Context(), broker.Config{
		DataDir: b.TempDir(), KafkaAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", RaftAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0",
	})
	require.NoError(b, err)
	defer node.Close(context.Background())
	cl, err := newClient(kgo.SeedBrokers(node.Addrs().Kafka))
	require.NoError(b, err)
	defer cl.Close()
	_, err = createWithin(b.Context(), kadm.NewClient(cl), 1, 1, nil, "t")
	require.NoError(b, err)
	for name, at := range map[string]int64{"latest": -1, "earliest": -2} {
		req := kmsg.NewPtrListOffsetsRequest()
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic = "t"
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = at
		rt.Partitions = append(rt.Partitions, p)
		req.Topics = append(req.Topics, rt)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				resp, err := cl.Broker(int(node.NodeID())).Request(b.Context(), req)
				require.NoError(b, err)
				require.Zero(b, resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode)
			}
		})
	}
}

// Goal: a client that names many new topics is answered, and what it asks for behind that,
// though the metadata have lost their majority. Method: more names than have time one by one.
func TestNewTopicsKeepNobodyWaiting(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	c.stop(1)
	c.stop(2)
	req := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true}
	for i := range 20 {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(fmt.Sprint("new", i))
		req.Topics = append(req.Topics, topic)
	}
	for _, topic := range ask[*kmsg.MetadataResponse](dial(t, c.b[0]), req).Topics {
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, topic.ErrorCode)
	}
}

// Goal: who asks what it may do is told, as by a Kafka without ACLs; Java's clients have
// null otherwise. The numbers are what Kafka answers.
func TestEverybodyMayDoEverything(t *testing.T) {
	t.Parallel()
	const topicBits, clusterBits, groupBits, notAsked = 3576, 8096, 3400, -2147483648
	b := start(t, t.TempDir())
	defer closeBroker(t, b)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl := client(t, b)
	_, err := createWithin(ctx, kadm.NewClient(cl), 1, 1, nil, "t")
	require.NoError(t, err)
	for _, asked := range []bool{false, true} {
		want := func(bits int32) int32 {
			if asked {
				return bits
			}
			return notAsked
		}
		m := kmsg.NewPtrMetadataRequest()
		m.IncludeTopicAuthorizedOperations = asked
		metadata := askNode[*kmsg.MetadataResponse](ctx, t, cl, b.NodeID(), m)
		require.Equal(t, want(topicBits), metadata.Topics[0].AuthorizedOperations)
		c := kmsg.NewPtrDescribeClusterRequest()
		c.IncludeClusterAuthorizedOperations = asked
		require.Equal(t, want(clusterBits), askNode[*kmsg.DescribeClusterResponse](ctx, t, cl, b.NodeID(), c).ClusterAuthorizedOperations)
		require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(ctx, "g", kadm.OffsetsFromRecords(kgo.Record{Topic: "t"})))
		g := kmsg.NewPtrDescribeGroupsRequest()
		g.Groups, g.IncludeAuthorizedOperations = []string{"g"}, asked
		groups, err := g.RequestWith(ctx, cl)
		require.NoError(t, err)
		require.Equal(t, want(groupBits), groups.Groups[0].AuthorizedOperations)
	}
	topics := askNode[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, b.NodeID(), kmsg.NewPtrDescribeTopicPartitionsRequest())
	require.EqualValues(t, topicBits, topics.Topics[0].AuthorizedOperations)
}
