//go:build integration

package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

const (
	assignmentInterval = "consumer.assignment.interval.ms"
	heartbeatInterval  = "consumer.heartbeat.interval.ms"
)

// R25. A new coordinator continues with members in every state: one that has partitions to revoke,
// one that waits for them, one whose response was lost, and a static member that has left.
func TestConsumerGroupSurvivesFailoverInEveryMemberState(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, keepingAddress(t))
	g := newConsumerGroup(t, c.Client(), 6, assignmentInterval, "0", "consumer.session.timeout.ms", "60000")
	failover := func(coordinator int32) {
		i, _ := c.ByID(coordinator)
		c.Stop(i)
		require.NotEqual(t, coordinator, g.describe().Coordinator.NodeID)
		c.Start(i)
	}
	a, b, static := g.member("a"), g.member("b"), g.member("static")
	static.req.InstanceID = new("instance")
	g.settle(6, a, static)

	b.beat()
	require.NoError(t, a.send())
	require.Len(t, a.assigned, 2, "a has one partition to revoke")
	g.unchangedBy(failover)
	require.NoError(t, a.send())
	b.beat()
	require.Empty(t, b.owned)

	a.own(a.assigned)
	epoch := a.req.MemberEpoch
	require.NoError(t, a.send())
	require.Greater(t, a.req.MemberEpoch, epoch)
	a.req.MemberEpoch = epoch // the response is lost
	static.beat()
	kept := static.owned
	static.leave()
	g.unchangedBy(failover)
	epoch = g.describe().Epoch
	again, twin := g.member("again"), g.member("twin")
	again.req.InstanceID, twin.req.InstanceID = static.req.InstanceID, static.req.InstanceID
	g.settle(6, a, b, again)
	require.Equal(t, kept, again.owned)
	require.Equal(t, epoch, g.describe().Epoch, "a static member's restart needs no new assignment")

	g.unchangedBy(func(int32) {
		c.StopAll()
		c.Start(0, 1, 2)
	})
	require.ErrorIs(t, twin.send(), kerr.UnreleasedInstanceID)
	b.leave()
	g.settle(6, a, again)
}

// Subscriptions by name and by expression follow topics that are created, grown, deleted and created again.
func TestConsumerGroupFollowsTopics(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Small, brokertest.OnFS(vfs.NewMem(1)))
	g := newConsumerGroup(t, brokertest.Client(t, b), 2, assignmentInterval, "0")
	named, matching := g.member("named"), g.member("matching")
	named.req.SubscribedTopicNames = []string{"t", "named"}
	matching.req.SubscribedTopicNames, matching.req.SubscribedTopicRegex = nil, new("new-[0-9]")
	g.settle(2, named, matching)
	for _, partitions := range []int32{1, 2} {
		for _, topic := range []string{"named", "new-1", "new-10"} {
			brokertest.MustCreateTopic(g.ctx, t, g.client, partitions, 1, topic)
		}
		g.settle(int(2+2*partitions), named, matching)
		require.Len(t, matching.owned, int(partitions))
		_, err := g.admin.UpdatePartitions(g.ctx, 3, "named", "new-1")
		require.NoError(t, err)
		g.settle(8, named, matching)
		_, err = g.admin.DeleteTopics(g.ctx, "named", "new-1", "new-10")
		require.NoError(t, err)
		g.settle(2, named, matching)
	}
}

// A group is the same after its log is compacted in the middle of a rebalance and the power fails.
func TestConsumerGroupSurvivesCompaction(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	cfg := brokertest.Config(t, brokertest.Small, brokertest.OnFS(disk), keepingAddress(t))
	cfg.OffsetsPartitions, cfg.SegmentBytes, cfg.CleanerInterval, cfg.CheckpointInterval = 1, 4<<10, 20*time.Millisecond, 20*time.Millisecond
	b := brokertest.StartConfig(t, cfg)
	g := newConsumerGroup(t, brokertest.Client(t, b), 6, assignmentInterval, "0")
	stays, conn := g.member("stays"), brokertest.Dial(t, b)
	stays.req.SubscribedTopicRegex = new("t.*")
	compacted := func(below int64) bool { // The first batch has records that later ones replace.
		got := conn.Fetch("__consumer_offsets", 0, below, 0).RecordBatches
		return batch.Batch(got).BaseOffset() > below
	}
	for i := 0; i < 10 || !compacted(20); i++ {
		guest := g.member(fmt.Sprint("guest", i%3))
		g.settle(6, stays, guest)
		guest.leave()
	}
	g.settle(6, stays)
	last := g.member("last")
	last.beat()
	require.NoError(t, stays.send())
	g.unchangedBy(func(int32) {
		cfg.FS = brokertest.Crash(t, b, disk)
		brokertest.StartConfig(t, cfg)
	})
	last.beat()
	require.Empty(t, last.owned)
	g.settle(6, stays, last)
	require.Len(t, last.owned, 3)
}

// A transaction commits offsets only for partitions that the member owns, and the next owner of a
// partition waits for its outcome, also on a new coordinator.
func TestConsumerGroupFencesTransactionalCommits(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, keepingAddress(t))
	g := newConsumerGroup(t, c.Client(), 2, assignmentInterval, "0")
	a, b := g.member("a"), g.member("b")
	g.settle(2, a)
	topic, oldEpoch := a.owned[0].topic, a.req.MemberEpoch
	pid, pidEpoch, err := c.Client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute)).ProducerID(g.ctx)
	require.NoError(t, err)
	commit := func(member string, partition int32, offset int64) error {
		req := &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "x", Group: "g", ProducerID: pid, ProducerEpoch: pidEpoch, Generation: oldEpoch, MemberID: member,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: "t", TopicID: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}},
			}},
		}
		brokertest.Eventually(t, func() bool {
			resp, failure := req.RequestWith(g.ctx, g.client)
			require.NoError(t, failure)
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
			return !kerr.IsRetriable(err)
		})
		return err
	}
	fetch := func(partition int32) kmsg.OffsetFetchResponseGroupTopicPartition {
		req := &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: "g", MemberID: new("b"), MemberEpoch: b.req.MemberEpoch,
			Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: topic, Partitions: []int32{partition}}},
		}}}
		resp, err := req.RequestWith(g.ctx, g.client)
		require.NoError(t, err)
		require.Zero(t, resp.Groups[0].ErrorCode)
		return resp.Groups[0].Topics[0].Partitions[0]
	}
	require.NoError(t, commit("a", 0, 5))
	require.NoError(t, commit("a", 1, 5))
	g.settle(2, a, b)
	g.unchangedBy(func(coordinator int32) {
		i, _ := c.ByID(coordinator)
		c.Restart(i)
	})
	kept, moved := a.owned[0].partition, b.owned[0].partition
	require.NoError(t, commit("a", kept, 6))
	require.Contains(t, []error{kerr.IllegalGeneration, kerr.StaleMemberEpoch}, commit("a", moved, 7))
	require.ErrorIs(t, commit("stranger", kept, 7), kerr.UnknownMemberID)
	require.Equal(t, kerr.UnstableOffsetCommit.Code, fetch(moved).ErrorCode)
	end, err := (&kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: pid, ProducerEpoch: pidEpoch, Commit: true}).RequestWith(g.ctx, g.client)
	require.NoError(t, err)
	require.Zero(t, end.ErrorCode)
	brokertest.Eventually(t, func() bool { return fetch(moved).ErrorCode == 0 })
	require.Equal(t, []int64{6, 5}, []int64{fetch(kept).Offset, fetch(moved).Offset})
}
