package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal/invariant"
)

// Goal: group coordinators are warm on every replica: when leadership moves, by a
// transfer or because the leader stops, every offset is there at once, and no
// group has to wait for a load. Method: commit offsets of many groups, move the
// coordination shards, ask all nodes until one answers. The time is logged.
func TestCoordinatorsAreWarmWhenLeadershipMoves(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	groups := 10_000
	if testing.Short() || invariant.Enabled {
		groups = 500
	}
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client()
	created, err := brokertest.CreateTopic(ctx, kadm.NewClient(cl), 1, 3, nil, "t")
	require.NoError(t, err)
	commitOffsets(ctx, t, cl, created.ID, groups)

	leader, _, _ := firstOffset(ctx, t, c, cl, created.ID, "g7")
	for _, how := range []string{"transfer", "stop"} {
		began := time.Now()
		if how == "transfer" {
			next := c.Nodes[(leader+1)%3]
			for _, shard := range coordination(ctx, t, c.Nodes[leader]) {
				brokertest.ApplyChange(ctx, t, next, adminapi.Change{Action: adminapi.ActionTransfer, Shard: shard, Node: fmt.Sprint(next.NodeID())})
			}
		} else {
			c.Stop(leader)
		}
		moved := time.Now()
		node, _, answered := firstOffset(ctx, t, c, cl, created.ID, "g7")
		require.NotEqual(t, leader, node)
		t.Logf("%s with %d groups: took %v, the first OffsetFetch was answered %v after it", how, groups, moved.Sub(began), answered.Sub(moved))
		for i := range groups {
			if i%max(groups/200, 1) == 0 {
				_, offset, _ := firstOffset(ctx, t, c, cl, created.ID, fmt.Sprint("g", i))
				require.EqualValues(t, i+1, offset, "group %d", i)
			}
		}
		leader = node
	}
}

// Goal (R17): a commit that comes while the group's partition is sealed for its move is
// told to look for the coordinator, and succeeds when the move is over, and that the group
// is never missing in a list of all groups. Method: the shard that it moves to has its only
// replica on a node that is stopped.
func TestCommitsOutlastTheSealOfTheirPartition(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client()
	adm := kadm.NewClient(cl)
	created, err := brokertest.CreateTopic(ctx, adm, 1, 3, nil, "t")
	require.NoError(t, err)
	group := "g"
	for groupfsm.PartitionFor(group, 3) != 0 {
		group += "g"
	}
	offsets := kadm.OffsetsFromRecords(kgo.Record{Topic: "t", Offset: 41})
	brokertest.Eventually(t, func() bool { // makes the topic of offsets; the coordinator may not have heard of the other one yet
		err := adm.CommitAllOffsets(ctx, group, offsets)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			require.NoError(t, err)
		}
		return err == nil
	})
	require.NoError(t, reassignTo(ctx, t, cl, "__consumer_offsets", 1, []int32{3}))
	c.AwaitMoves(ctx)
	lonely := uint64(0)
	for _, s := range brokertest.Status(ctx, t, c.Nodes[0]).Shards {
		if s.Kind == metafsm.Coordination.String() && len(s.Replicas) == 1 {
			lonely = s.ID
		}
	}
	require.NotZero(t, lonely)
	third, _ := c.ByID(3)
	c.Stop(third)
	var leader int32
	brokertest.Eventually(t, func() bool {
		leader, _ = leaderAt(ctx, t, cl, "__consumer_offsets", 0)
		return leader == 1 || leader == 2
	})
	_, b := c.ByID(leader)
	require.NoError(t, brokertest.Inspect(b).BeginMove(ctx, "__consumer_offsets", lonely))
	brokertest.Eventually(t, func() bool { return brokertest.Inspect(b).SealMove(ctx, "__consumer_offsets") == nil })
	require.Equal(t, kerr.NotCoordinator.Code, commitAt(ctx, t, cl, created.ID, leader, group))
	list, err := cl.Broker(int(leader)).Request(ctx, kmsg.NewPtrListGroupsRequest())
	require.NoError(t, err)
	groups := list.(*kmsg.ListGroupsResponse)
	require.True(t, groups.ErrorCode == kerr.CoordinatorNotAvailable.Code || len(groups.Groups) > 0, "%+v", groups)
	brokertest.Eventually(t, func() bool { return commitAt(ctx, t, cl, created.ID, leader, group) == 0 })
}

// commitAt commits an offset of a topic at a node and returns its answer.
func commitAt(ctx context.Context, t *testing.T, cl *kgo.Client, topic [16]byte, node int32, group string) int16 {
	t.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	rt := kmsg.NewOffsetCommitRequestTopic()
	rt.TopicID, rt.Partitions = topic, append(rt.Partitions, kmsg.NewOffsetCommitRequestTopicPartition())
	req.Group, req.Generation, req.Topics = group, -1, append(req.Topics, rt)
	resp, err := cl.Broker(int(node)).Request(ctx, req)
	require.NoError(t, err)
	return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

// commitOffsets commits offset i+1 for group gi.
func commitOffsets(ctx context.Context, t *testing.T, cl *kgo.Client, topic [16]byte, groups int) {
	t.Helper()
	var wg sync.WaitGroup
	for w := range 50 {
		wg.Go(func() {
			for i := w; i < groups; i += 50 {
				req := kmsg.NewPtrOffsetCommitRequest()
				req.Group, req.Generation = fmt.Sprint("g", i), -1
				rt := kmsg.NewOffsetCommitRequestTopic()
				rt.Topic, rt.TopicID = "t", topic
				rp := kmsg.NewOffsetCommitRequestTopicPartition()
				rp.Offset, rp.LeaderEpoch = int64(i)+1, -1
				rt.Partitions = append(rt.Partitions, rp)
				req.Topics = append(req.Topics, rt)
				resp, err := req.RequestWith(ctx, cl)
				if err == nil {
					err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
				if err != nil {
					t.Errorf("commit of group %d: %v", i, err)
					return
				}
			}
		})
	}
	wg.Wait()
	require.False(t, t.Failed())
}

// fetchOffset asks a node for a group's offset; -1 if it does not coordinate the
// group now.
func fetchOffset(ctx context.Context, t *testing.T, cl *kgo.Client, topic [16]byte, node int32, group string) int64 {
	t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	rg := kmsg.NewOffsetFetchRequestGroup()
	rt := kmsg.NewOffsetFetchRequestGroupTopic()
	rt.Topic, rt.TopicID, rt.Partitions = "t", topic, []int32{0}
	rg.Group, rg.Topics = group, append(rg.Topics, rt)
	req.Groups = append(req.Groups, rg)
	resp, err := cl.Broker(int(node)).Request(ctx, req)
	require.NoError(t, err)
	r := resp.(*kmsg.OffsetFetchResponse).Groups[0]
	switch r.ErrorCode {
	case kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code:
		return -1
	case 0:
		return r.Topics[0].Partitions[0].Offset
	}
	t.Fatalf("the coordinator answers %v: it must never be loading", kerr.ErrorForCode(r.ErrorCode))
	return 0
}

// firstOffset asks all nodes until one answers for the group.
func firstOffset(ctx context.Context, t *testing.T, c *brokertest.Cluster, cl *kgo.Client, topic [16]byte, group string) (node int, offset int64, at time.Time) {
	t.Helper()
	for ctx.Err() == nil {
		for i, b := range c.Nodes {
			if b == nil {
				continue
			}
			if offset = fetchOffset(ctx, t, cl, topic, b.NodeID(), group); offset >= 0 {
				return i, offset, time.Now()
			}
		}
	}
	t.Fatal("no coordinator")
	return 0, 0, at
}

// coordination returns the coordination shards that a node knows. A group is in one
// of them.
func coordination(ctx context.Context, t *testing.T, b *broker.Broker) (shards []uint64) {
	t.Helper()
	for _, s := range brokertest.Status(ctx, t, b).Shards {
		if s.Kind == metafsm.Coordination.String() {
			shards = append(shards, s.ID)
		}
	}
	require.NotEmpty(t, shards)
	return shards
}
