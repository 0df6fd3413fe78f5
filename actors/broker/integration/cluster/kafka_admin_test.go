package cluster_test

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// Goal: what the APIs about the cluster say is true of the shards, also after a
// node is gone. Method: three nodes, each API on each of them, and one stopped.
func TestClusterAPIsTellTheTruth(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 3, 3, "t")
	c.AwaitInSync(ctx, cl, "t")
	for p := range int32(3) {
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 1000)}).FirstErr())
	}
	quorumIsTold(ctx, t, c, cl)
	electPreferred(ctx, t, c, cl)
	wrongNodeNamesTheLeader(ctx, t, c, cl, c.AwaitInSync(ctx, cl, "t"))

	gone := (c.Controller(ctx, cl) + 1) % 3
	node := c.Nodes[gone].NodeID()
	c.Stop(gone)
	brokertest.Eventually(t, func() bool {
		for _, b := range c.Nodes {
			if b == nil {
				continue
			}
			for _, p := range brokertest.PartitionsAt(ctx, t, cl, b.NodeID(), "t") {
				if len(p.Replicas) != 3 || len(p.ISR) != 2 || len(p.OfflineReplicas) != 1 || p.OfflineReplicas[0] != node || p.Leader == node {
					return false
				}
			}
		}
		return true
	}, "the replicas of the stopped node are offline and out of sync")
	refused := brokertest.RequestTo[*kmsg.UnregisterBrokerResponse](ctx, t, cl, c.Nodes[(gone+1)%3].NodeID(), &kmsg.UnregisterBrokerRequest{BrokerID: node})
	require.Equal(t, kerr.InvalidRequest.Code, refused.ErrorCode)
	require.Contains(t, *refused.ErrorMessage, "still has a replica of shard")
	c.Stop((gone + 1) % 3)
	latestNeedsAMajority(ctx, t, c.Nodes[(gone+2)%3])
}

// R7: a leader without a majority, which believes in itself for a while, does not
// tell a latest offset; others may have acknowledged more.
func latestNeedsAMajority(ctx context.Context, t *testing.T, b *broker.Broker) {
	cl := brokertest.Client(t, b)
	req := kmsg.NewPtrListOffsetsRequest()
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = "t"
	for i := range int32(3) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = i, -1
		rt.Partitions = append(rt.Partitions, p)
	}
	req.Topics = append(req.Topics, rt)
	resp := brokertest.RequestTo[*kmsg.ListOffsetsResponse](ctx, t, cl, b.NodeID(), req)
	for _, p := range resp.Topics[0].Partitions {
		require.Contains(t, []int16{kerr.OffsetNotAvailable.Code, kerr.NotLeaderForPartition.Code}, p.ErrorCode)
		require.EqualValues(t, -1, p.Offset)
	}
}

func quorumIsTold(ctx context.Context, t *testing.T, c *brokertest.Cluster, cl *kgo.Client) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	rt := kmsg.NewDescribeQuorumRequestTopic()
	rt.Topic = "__cluster_metadata"
	rt.Partitions = append(rt.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, rt)
	for _, b := range c.Nodes {
		brokertest.Eventually(t, func() bool {
			resp := brokertest.RequestTo[*kmsg.DescribeQuorumResponse](ctx, t, cl, b.NodeID(), req)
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
	resp := brokertest.RequestTo[*kmsg.DescribeQuorumResponse](ctx, t, cl, c.Nodes[0].NodeID(), req)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, resp.Topics[0].Partitions[0].ErrorCode)
}

// KIP-951: who asks a follower is told the leader and its address.
func wrongNodeNamesTheLeader(ctx context.Context, t *testing.T, c *brokertest.Cluster, cl *kgo.Client, d kadm.TopicDetail) {
	leader := d.Partitions[0].Leader
	_, at := c.ByID(leader)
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
	got := brokertest.RequestTo[*kmsg.FetchResponse](ctx, t, cl, other, fetch)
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
	answer := brokertest.RequestTo[*kmsg.ProduceResponse](ctx, t, cl, other, produce)
	require.Equal(t, kerr.NotLeaderForPartition.Code, answer.Topics[0].Partitions[0].ErrorCode)
	require.Equal(t, leader, answer.Topics[0].Partitions[0].CurrentLeader.LeaderID)
	require.Equal(t, at.Addrs().Kafka, hostPort(answer.Brokers[0].Host, answer.Brokers[0].Port))
}

// An election of preferred leaders brings a shard back to its first replica.
func electPreferred(ctx context.Context, t *testing.T, c *brokertest.Cluster, cl *kgo.Client) {
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.TimeoutMillis = 10_000
	rt := kmsg.NewElectLeadersRequestTopic()
	rt.Topic, rt.Partitions = "t", []int32{0, 1, 2, 9}
	elect.Topics = append(elect.Topics, rt)
	node := c.Nodes[0].NodeID()
	// The shards may have begun elsewhere.
	brokertest.RequestTo[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect)
	for i, p := range brokertest.PartitionsAt(ctx, t, cl, node, "t") {
		require.Equal(t, p.Replicas[0], p.Leader, "partition %d", i)
	}
	resp := brokertest.RequestTo[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect)
	codes := make(map[int32]int16)
	for _, p := range resp.Topics[0].Partitions {
		codes[p.Partition] = p.ErrorCode
	}
	not := kerr.ElectionNotNeeded.Code
	require.Equal(t, map[int32]int16{0: not, 1: not, 2: not, 9: kerr.UnknownTopicOrPartition.Code}, codes)
	elect.Topics = nil
	for _, topic := range brokertest.RequestTo[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect).Topics {
		require.Empty(t, topic.Partitions, "none of all needed one")
	}
	elect.ElectionType = 2
	require.Equal(t, kerr.InvalidRequest.Code, brokertest.RequestTo[*kmsg.ElectLeadersResponse](ctx, t, cl, node, elect).ErrorCode)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// Goal: the same on a single node, with the answers that one node can give.
func TestClusterAPIsOfOneNode(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	defer brokertest.Stop(t, b)
	ctx := brokertest.Context(t)
	cl := brokertest.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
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
		resp := brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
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
	named := brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Equal(t, "c", *named.Topics[0].Topic)
	require.Len(t, named.Topics[0].Partitions, 4)
	require.Equal(t, "c", named.NextCursor.Topic)
	require.EqualValues(t, 4, named.NextCursor.Partition)
	req.ResponsePartitionLimit = 100
	named = brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, named.Topics[1].ErrorCode)
	require.Nil(t, named.NextCursor)
	for _, cursor := range []kmsg.DescribeTopicPartitionsRequestCursor{{Topic: "b"}, {Topic: "c", Partition: -1}} {
		req.Cursor = &cursor
		named = brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
		require.Len(t, named.Topics, 2)
		for _, refused := range named.Topics {
			require.Equal(t, kerr.InvalidRequest.Code, refused.ErrorCode, "cursor %+v", cursor)
			require.Empty(t, refused.Partitions)
		}
	}
	req.Cursor, req.Topics, req.ResponsePartitionLimit = nil, nil, 0
	named = brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, node, req)
	require.Len(t, named.Topics, 1)
	require.Len(t, named.Topics[0].Partitions, 1, "a limit of 0 is 1")

	moves := brokertest.RequestTo[*kmsg.ListPartitionReassignmentsResponse](ctx, t, cl, node, kmsg.NewPtrListPartitionReassignmentsRequest())
	require.Empty(t, moves.Topics)
	alive := brokertest.RequestTo[*kmsg.UnregisterBrokerResponse](ctx, t, cl, node, &kmsg.UnregisterBrokerRequest{BrokerID: node})
	require.Equal(t, kerr.InvalidRequest.Code, alive.ErrorCode)
	unknown := brokertest.RequestTo[*kmsg.UnregisterBrokerResponse](ctx, t, cl, node, &kmsg.UnregisterBrokerRequest{BrokerID: 99})
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, unknown.ErrorCode)
}

// What a latest offset costs now that a majority confirms it.
func BenchmarkLatestOffset(b *testing.B) {
	node := brokertest.Start(b, brokertest.Quiet)
	cl, err := brokertest.NewClient(kgo.SeedBrokers(node.Addrs().Kafka))
	require.NoError(b, err)
	defer cl.Close()
	_, err = brokertest.CreateTopic(b.Context(), kadm.NewClient(cl), 1, 1, nil, "t")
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
	c := brokertest.StartCluster(t, 3)
	c.Stop(1)
	c.Stop(2)
	req := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true}
	for i := range 20 {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(fmt.Sprint("new", i))
		req.Topics = append(req.Topics, topic)
	}
	for _, topic := range brokertest.Request[*kmsg.MetadataResponse](brokertest.Dial(t, c.Nodes[0]), req).Topics {
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, topic.ErrorCode)
	}
}

// Goal: who asks what it may do is told, as by a Kafka without ACLs; Java's clients have
// null otherwise. The numbers are what Kafka answers.
func TestEverybodyMayDoEverything(t *testing.T) {
	t.Parallel()
	const topicBits, clusterBits, groupBits, notAsked = 3576, 8096, 3400, -2147483648
	b := brokertest.Start(t)
	defer brokertest.Stop(t, b)
	ctx := brokertest.Context(t)
	cl := brokertest.Client(t, b)
	brokertest.MustCreateTopic(ctx, t, cl, 1, 1, "t")
	for _, asked := range []bool{false, true} {
		want := func(bits int32) int32 {
			if asked {
				return bits
			}
			return notAsked
		}
		m := kmsg.NewPtrMetadataRequest()
		m.IncludeTopicAuthorizedOperations = asked
		metadata := brokertest.RequestTo[*kmsg.MetadataResponse](ctx, t, cl, b.NodeID(), m)
		require.Equal(t, want(topicBits), metadata.Topics[0].AuthorizedOperations)
		c := kmsg.NewPtrDescribeClusterRequest()
		c.IncludeClusterAuthorizedOperations = asked
		require.Equal(t, want(clusterBits), brokertest.RequestTo[*kmsg.DescribeClusterResponse](ctx, t, cl, b.NodeID(), c).ClusterAuthorizedOperations)
		require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(ctx, "g", kadm.OffsetsFromRecords(kgo.Record{Topic: "t"})))
		g := kmsg.NewPtrDescribeGroupsRequest()
		g.Groups, g.IncludeAuthorizedOperations = []string{"g"}, asked
		groups, err := g.RequestWith(ctx, cl)
		require.NoError(t, err)
		require.Equal(t, want(groupBits), groups.Groups[0].AuthorizedOperations)
	}
	topics := brokertest.RequestTo[*kmsg.DescribeTopicPartitionsResponse](ctx, t, cl, b.NodeID(), kmsg.NewPtrDescribeTopicPartitionsRequest())
	require.EqualValues(t, topicBits, topics.Topics[0].AuthorizedOperations)
}
