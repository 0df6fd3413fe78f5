package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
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
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// load produces to the topic t, one record after another for each of some
// workers, and remembers what was acknowledged.
type load struct {
	mu    sync.Mutex // guards acked
	acked brokertest.Acked
	stop  context.CancelFunc
	wg    sync.WaitGroup
}

func startLoad(ctx context.Context, t *testing.T, cl *kgo.Client, workers int) *load {
	l := &load{acked: make(brokertest.Acked)}
	work, stop := context.WithCancel(ctx)
	l.stop = stop
	for w := range workers {
		l.wg.Go(func() {
			for i := 0; work.Err() == nil; i++ {
				v := fmt.Sprintf("w%d-%d", w, i)
				r := &kgo.Record{Topic: "t", Value: []byte(v)}
				if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
					t.Errorf("produce %s: %v", v, err)
					return
				}
				l.mu.Lock()
				l.acked[brokertest.PositionOf(r)] = v
				l.mu.Unlock()
			}
		})
	}
	return l
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// more waits until n more records are acknowledged.
func (l *load) more(t *testing.T, n int) {
	t.Helper()
	want := l.count() + n
	brokertest.Eventually(t, func() bool { return l.count() >= want })
}

func (l *load) end() brokertest.Acked {
	l.stop()
	l.wg.Wait()
	return l.acked
}

// reassignTo asks for replicas of partitions of a topic; nil cancels.
func reassignTo(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, partition int32, replicas []int32) error {
	t.Helper()
	resp, err := reassignment(topic, partition, replicas).RequestWith(ctx, cl)
	require.NoError(t, err)
	code := resp.ErrorCode
	if code == 0 {
		code = resp.Topics[0].Partitions[0].ErrorCode
	}
	if code == kerr.RequestTimedOut.Code && ctx.Err() == nil { // a busy machine
		return reassignTo(ctx, t, cl, topic, partition, replicas)
	}
	require.Zero(t, resp.ErrorCode)
	return kerr.ErrorForCode(code)
}

func reassignment(topic string, partition int32, replicas []int32) *kmsg.AlterPartitionAssignmentsRequest {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	rt.Topic = topic
	p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	p.Partition, p.Replicas = partition, replicas
	rt.Partitions = append(rt.Partitions, p)
	req.Topics = append(req.Topics, rt)
	return req
}

// topicAt returns a topic as a node tells of it that knows its partitions: any is asked, and a
// new topic is not known to all at once.
func topicAt(ctx context.Context, t *testing.T, cl *kgo.Client, topic string) kadm.TopicDetail {
	t.Helper()
	var d kadm.TopicDetail
	brokertest.Eventually(t, func() bool {
		m, err := kadm.NewClient(cl).Metadata(ctx, topic)
		require.NoError(t, err)
		d = m.Topics[topic]
		return len(d.Partitions) > 0
	}, "no node knows topic %s", topic)
	return d
}

// leaderAt returns the leader of a partition and its epoch.
func leaderAt(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, partition int32) (leader, epoch int32) {
	t.Helper()
	p := topicAt(ctx, t, cl, topic).Partitions[partition]
	return p.Leader, p.LeaderEpoch
}

// preferredAt returns the preferred leader of a partition, which tells the shards of
// the same nodes apart; another node may lead for the moment.
func preferredAt(ctx context.Context, t *testing.T, cl *kgo.Client, topic string, partition int32) int32 {
	t.Helper()
	replicas := topicAt(ctx, t, cl, topic).Partitions[partition].Replicas
	require.NotEmpty(t, replicas)
	return replicas[0]
}

// after returns all nodes of a trio, beginning with the n-th after another.
func after(node, n int32) []int32 {
	first := (node-1+n)%3 + 1
	return []int32{first, first%3 + 1, (first+1)%3 + 1}
}

// Goal (R17, R2): a partition moves between shards while idempotent producers
// write and a consumer follows, several times. Nobody is told an error, every
// acknowledged record is there once at its offset, and leader epochs rise.
func TestPartitionMovesUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 2, 3, "t")
	reader := c.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	l := startLoad(ctx, t, cl, 4)
	got := make(brokertest.Acked)
	follow := func(n int) {
		t.Helper()
		for len(got) < n {
			fs := reader.PollFetches(ctx)
			require.NoError(t, ctx.Err(), "read %d of %d", len(got), n)
			require.NoError(t, fs.Err())
			fs.EachRecord(func(r *kgo.Record) {
				at := brokertest.PositionOf(r)
				// Not NotContains: that compares with every key, and with thousands
				// of them the reader falls ever further behind the writers.
				_, twice := got[at]
				require.False(t, twice, "%v was read twice", at)
				got[at] = string(r.Value)
			})
		}
	}
	_, epoch := leaderAt(ctx, t, cl, "t", 0)
	for round := range 4 {
		l.more(t, 100)
		next := after(preferredAt(ctx, t, cl, "t", 0), 1)
		require.NoError(t, reassignTo(ctx, t, cl, "t", 0, next))
		c.AwaitMoves(ctx)
		l.more(t, 100)
		follow(l.count() - 50)
		var leader, raised int32
		brokertest.Eventually(t, func() bool {
			leader, raised = leaderAt(ctx, t, cl, "t", 0)
			return leader == next[0]
		}, "round %d: node %d leads", round, next[0])
		require.Greater(t, raised, epoch)
		epoch = raised
	}
	acked := l.end()
	follow(len(acked))
	require.Equal(t, acked, got)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
	require.Empty(t, brokertest.Status(ctx, t, c.Nodes[0]).Moves)

	// What was moved is like any other partition after a restart.
	c.StopAll()
	c.Start(0, 1, 2)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: requests that make no sense are refused in words of the protocol, and a
// partition that is where it shall be stays.
func TestReassignmentsAreChecked(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	for want, ask := range map[error]struct {
		topic    string
		replicas []int32
	}{
		kerr.UnknownTopicOrPartition:  {"nope", []int32{1, 2, 3}},
		kerr.NoReassignmentInProgress: {"t", nil},
		kerr.InvalidReplicaAssignment: {"t", []int32{1, 2, 9}},
		kerr.InvalidReplicationFactor: {"t", []int32{1, 2}},
	} {
		require.ErrorIs(t, reassignTo(ctx, t, cl, ask.topic, 0, ask.replicas), want)
	}
	require.ErrorIs(t, reassignTo(ctx, t, cl, "t", 0, []int32{}), kerr.InvalidReplicaAssignment)
	require.ErrorIs(t, reassignTo(ctx, t, cl, "t", 0, []int32{1, 1, 2}), kerr.InvalidReplicaAssignment)
	require.ErrorIs(t, reassignTo(ctx, t, cl, "t", 1, []int32{1, 2, 3}), kerr.UnknownTopicOrPartition)

	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, topicAt(ctx, t, cl, "t").Partitions[0].Replicas))
	c.AwaitMoves(ctx)

	// A factor of its own: the partition moves to a shard that is made for it.
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, []int32{2}))
	c.AwaitMoves(ctx)
	brokertest.Eventually(t, func() bool {
		m, err := kadm.NewClient(cl).Metadata(ctx, "t")
		require.NoError(t, err)
		p := m.Topics["t"].Partitions[0]
		return p.Leader == 2 && slices.Equal(p.Replicas, []int32{2})
	})
}

// Goal (R17): a move that is given up half-way leaves the partition where it was,
// one that is sent elsewhere goes there, and the status tells how far it is; all
// under load, while the node that drives it goes away.
func TestMovesAreGivenUpAndResumed(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	slow := func(c *broker.Config) { c.MoveBytesPerSecond = 200 << 10 }
	c := brokertest.StartCluster(t, 3, slow)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	acked := make(brokertest.Acked)
	for i := range 15 { // 1.5 MB, which take 7 s
		acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%d-%0100000d", i, i)})
	}
	l := startLoad(ctx, t, cl, 2)
	home := preferredAt(ctx, t, cl, "t", 0)
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, after(home, 1)))
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, after(home, 1)), "a repetition")
	brokertest.Eventually(t, func() bool {
		moves := brokertest.Status(ctx, t, c.Nodes[0]).Moves
		if len(moves) != 1 {
			return false
		}
		m := moves[0]
		return m.Topic == "t" && m.BytesDone != nil && *m.BytesDone > 0 && *m.BytesTotal > *m.BytesDone && *m.BytesPerSecond > 0 && m.ETASeconds != nil
	}, "progress is told")
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, nil))
	c.AwaitMoves(ctx)
	l.more(t, 50)
	require.Equal(t, home, preferredAt(ctx, t, cl, "t", 0))

	// Sent to a second place while it moves to a first one, whose node stops.
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, after(home, 1)))
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, after(home, 2)))
	l.more(t, 50)
	i, _ := c.ByID(after(home, 2)[0])
	c.Stop(i)
	l.more(t, 50)
	c.Configs[i].MoveBytesPerSecond = 0
	c.Start(i)
	// Whoever leads the new shard meanwhile goes on; leadership comes back later.
	c.AwaitMoves(ctx)
	l.more(t, 50)
	maps.Copy(acked, l.end())
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a move keeps to the rate that kafka-reassign-partitions --throttle sets, and no
// longer when it is cleared.
func TestThrottledMove(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	a := kadm.NewClient(cl)
	brokertest.MustCreateTopic(ctx, t, cl, 1, 1, "t")
	for range 10 { // 1 MB
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 100_000)}).FirstErr())
	}
	const rate = 200_000
	limit, all := strconv.Itoa(rate), "*"
	set, err := a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: &limit}}, 1, 2, 3)
	require.NoError(t, err)
	for _, r := range set {
		require.NoError(t, r.Err)
	}
	listed, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "follower.replication.throttled.replicas", Value: &all}}, "t")
	require.NoError(t, err)
	require.NoError(t, listed[0].Err)
	home := preferredAt(ctx, t, cl, "t", 0)
	began := time.Now()
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, []int32{home%3 + 1}))
	c.AwaitMoves(ctx)
	const atOnce = 400_000 // what may go before the first pause, with room for long batches
	require.Greater(t, time.Since(began).Seconds(), float64(1_000_000-atOnce)/rate)

	slow := "1" // for ever, unless it is cleared
	set, err = a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: &slow}}, 1, 2, 3)
	require.NoError(t, err)
	require.NoError(t, set[0].Err)
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, []int32{home}))
	brokertest.Eventually(t, func() bool {
		moves := brokertest.Status(ctx, t, c.Nodes[0]).Moves
		return len(moves) == 1 && moves[0].BytesDone != nil && *moves[0].BytesDone > 0
	})
	_, err = a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "follower.replication.throttled.replicas"}}, "t")
	require.NoError(t, err)
	c.AwaitMoves(ctx)
	require.Equal(t, home, preferredAt(ctx, t, cl, "t", 0))
}

// Goal: a group's coordinator moves with the partition of __consumer_offsets that
// holds its commits; members carry on, and nothing committed is lost.
func TestCoordinatorMovesWithItsPartition(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	commit := func(want int64) {
		t.Helper()
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
		for got := int64(0); got < want; {
			fs := member.PollFetches(ctx)
			require.NoError(t, ctx.Err())
			fs.EachRecord(func(r *kgo.Record) { got = r.Offset + 1 })
		}
		// The nodes that are asked for the coordinator may not have heard of it yet.
		brokertest.Eventually(t, func() bool { return member.CommitUncommittedOffsets(ctx) == nil })
		var offsets kadm.OffsetResponses
		brokertest.Eventually(t, func() bool {
			var err error
			offsets, err = kadm.NewClient(cl).FetchOffsets(ctx, "g")
			return err == nil
		})
		o, ok := offsets.Lookup("t", 0)
		require.True(t, ok)
		require.Equal(t, want, o.At)
	}
	commit(1)
	for n, to := range []int32{1, 2, 3} {
		for p := range int32(3) {
			require.NoError(t, reassignTo(ctx, t, cl, "__consumer_offsets", p, []int32{to}))
		}
		c.AwaitMoves(ctx)
		brokertest.Eventually(t, func() bool {
			found := kadm.NewClient(cl).FindGroupCoordinators(ctx, "g")
			return found["g"].Err == nil && found["g"].NodeID == to
		}, "node %d is the coordinator", to)
		commit(int64(n + 2))
	}
}

// Goal: rebalance moves partitions until the bytes that nodes lead are even, and
// says with --dry-run what it would do.
func TestRebalanceMovesBytes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	brokertest.MustCreateTopic(ctx, t, cl, 6, 3, "t")
	var heavy []int32 // the partitions that one node is to lead, whoever leads them now
	for _, p := range topicAt(ctx, t, cl, "t").Partitions.Sorted() {
		if p.Replicas[0] == 1 {
			heavy = append(heavy, p.Partition)
		}
	}
	require.Len(t, heavy, 2)
	acked := make(brokertest.Acked)
	for i := range 40 {
		for _, p := range heavy {
			acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Appendf(nil, "%d-%d-%0200000d", p, i, 0)})
		}
	}
	brokertest.Eventually(t, func() bool { // a shard that changes its leader is waited for
		var plan adminapi.Progress
		code, failure := brokertest.JSON(ctx, t, c.Nodes[0], "POST", "/api/v1/cluster/rebalance", adminapi.Change{DryRun: true}, &plan)
		require.Equal(t, 200, code, failure)
		return strings.Contains(fmt.Sprint(plan.Steps), "of t moves from shard")
	})
	require.Empty(t, brokertest.Status(ctx, t, c.Nodes[0]).Moves, "nothing was done")
	// A leader that has just got its shard back tells no sizes for a moment. That must not
	// look as if nothing were left to do.
	for _, s := range brokertest.Status(ctx, t, c.Nodes[0]).Shards {
		if s.Kind == "data" && s.Preferred == 1 {
			brokertest.ApplyChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionTransfer, Shard: s.ID, Node: "2"})
		}
	}
	brokertest.ApplyChange(ctx, t, c.Nodes[1], adminapi.Change{Action: adminapi.ActionRebalance})
	brokertest.Eventually(t, func() bool { // any node is asked, and it may lag
		return preferredAt(ctx, t, cl, "t", heavy[0]) != preferredAt(ctx, t, cl, "t", heavy[1])
	}, "the two partitions with records have leaders of their own")
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a node that joins a cluster with data leads and follows as much as the others
// after a rebalance, and nothing is lost when an old one goes.
func TestRebalanceFillsNewNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 24, 3, "t")
	l := startLoad(ctx, t, cl, 2)
	l.more(t, 200)
	cfg := c.JoinConfig()
	c.Configs, c.Nodes = append(c.Configs, cfg), append(c.Nodes, nil)
	c.Start(3)
	brokertest.Eventually(t, func() bool {
		st := brokertest.Status(ctx, t, c.Nodes[0])
		return len(st.Nodes) == 4 && st.Nodes[3].Leads > 0
	}, "the node has shards to lead")
	brokertest.ApplyChange(ctx, t, c.Nodes[1], adminapi.Change{Action: adminapi.ActionRebalance})
	held := make(map[int32]int)
	for _, p := range topicAt(ctx, t, cl, "t").Partitions {
		for _, r := range p.Replicas {
			held[r]++
		}
	}
	for node := range int32(4) {
		require.InDelta(t, 18, held[node+1], 6, "partitions by node: %v", held)
	}
	l.more(t, 200)
	c.Stop(0)
	l.more(t, 200)
	brokertest.ReadAll(ctx, t, c.Seeds(), l.end())
}

// Goal (R19): a cluster that began as one node and grows to three ends with three
// replicas of all that asks for them by default, with the data: it survives the
// loss of the first node.
func TestR19FactorGrowsWithTheCluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.NewCluster(t, brokertest.Config(t, brokertest.Small), brokertest.Config(t, brokertest.Small), brokertest.Config(t, brokertest.Small))
	c.Start(0)
	cl := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 3, -1, "t")
	require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(ctx, "g", kadm.OffsetsFromRecords(kgo.Record{Topic: "t", Offset: 41})))
	l := startLoad(ctx, t, cl, 2)
	l.more(t, 100)
	for i := range 2 {
		c.Configs[i+1].Join = []string{c.Nodes[0].Addrs().Gossip}
		c.Start(i + 1)
	}
	for _, topic := range []string{"t", "__consumer_offsets"} {
		brokertest.Eventually(t, func() bool {
			m, err := kadm.NewClient(cl).Metadata(ctx, topic)
			require.NoError(t, err)
			for _, p := range m.Topics[topic].Partitions {
				if len(p.Replicas) != 3 || len(p.ISR) != 3 {
					return false
				}
			}
			return len(m.Topics[topic].Partitions) == 3
		}, "%s has three replicas", topic)
	}
	brokertest.Eventually(t, func() bool { return len(brokertest.Status(ctx, t, c.Nodes[1]).Problems) == 0 })
	l.more(t, 100)
	c.Stop(0)
	l.more(t, 100)
	acked := l.end()
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
	rest := c.Client()
	offsets, err := kadm.NewClient(rest).FetchOffsets(ctx, "g")
	require.NoError(t, err)
	o, ok := offsets.Lookup("t", 0)
	require.True(t, ok)
	require.EqualValues(t, 42, o.At)
}

// Goal: a partition that was sealed for a shard which has lost its majority since
// is served again where it is: the move is given up. Method: the other shard has
// its only replica on a node that is stopped.
func TestSealedPartitionIsServedAgain(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client()
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "lonely")
	require.NoError(t, reassignTo(ctx, t, cl, "lonely", 0, []int32{3}))
	c.AwaitMoves(ctx)
	lonely := uint64(0)
	for _, s := range brokertest.Status(ctx, t, c.Nodes[0]).Shards {
		if s.Kind == "data" && len(s.Replicas) == 1 {
			lonely = s.ID
		}
	}
	require.NotZero(t, lonely)
	third, _ := c.ByID(3)
	c.Stop(third)
	l := startLoad(ctx, t, cl, 1)
	l.more(t, 20)
	leader, _ := leaderAt(ctx, t, cl, "t", 0)
	_, b := c.ByID(leader)
	require.NoError(t, brokertest.Inspect(b).BeginMove(ctx, "t", lonely))
	brokertest.Eventually(t, func() bool { return brokertest.Inspect(b).SealMove(ctx, "t") == nil })
	l.more(t, 20)
	c.AwaitMoves(ctx)
	brokertest.ReadAll(ctx, t, c.Seeds(), l.end())
}

// Goal: a topic can be deleted while its partition moves: both shards forget it,
// and one of the same name begins anew.
func TestTopicIsDeletedWhileItMoves(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(c *broker.Config) { c.MoveBytesPerSecond = 100 << 10 })
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	adm := kadm.NewClient(cl)
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	for i := range 10 {
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%0200000d", i)}).FirstErr())
	}
	require.NoError(t, reassignTo(ctx, t, cl, "t", 0, after(preferredAt(ctx, t, cl, "t", 0), 1)))
	_, err := adm.DeleteTopics(ctx, "t")
	require.NoError(t, err)
	c.AwaitMoves(ctx)
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	again := c.Client()
	r := &kgo.Record{Topic: "t", Value: []byte("new")}
	require.NoError(t, again.ProduceSync(ctx, r).FirstErr())
	brokertest.ReadAll(ctx, t, c.Seeds(), brokertest.Acked{{Partition: 0, Offset: 0}: "new"})
}
