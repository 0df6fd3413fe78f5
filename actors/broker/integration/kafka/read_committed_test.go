package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal/vfs"
)

// transact writes one record, whose key is its value, in a transaction of its own.
func transact(ctx context.Context, producer *kgo.Client, value string, commit bool) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if err := producer.ProduceSync(ctx, kgo.KeyStringRecord(value, value)).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// Goal: a follower tells readers of committed records what its leader does: where open transactions
// begin, and which ones were aborted.
func TestFollowersServeCommittedRecords(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startRacks(ctx, t, "")
	producer := c.Client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(tier.Timeout))
	require.NoError(t, transact(ctx, producer, "aborted", false))
	require.NoError(t, transact(ctx, producer, "committed", true))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("open")).FirstErr())

	var got kmsg.FetchResponseTopicPartition
	brokertest.Eventually(t, func() bool {
		req := brokertest.FetchRequest("t", 0, 0, 0)
		req.Topics[0].TopicID = c.id
		req.IsolationLevel, req.Rack, req.MaxBytes = 1, c.Configs[c.other].Rack, 1<<20
		got = brokertest.RequestTo[*kmsg.FetchResponse](ctx, t, c.cl, c.Nodes[c.other].NodeID(), req).Topics[0].Partitions[0]
		return got.ErrorCode == 0 && got.HighWatermark == 5 && len(got.RecordBatches) > 0
	})
	require.EqualValues(t, 4, got.LastStableOffset)
	read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{IsolationLevel: kgo.ReadCommitted()}, &got, kgo.DefaultDecompressor(), nil)
	require.NoError(t, read.Err)
	require.Len(t, read.Records, 1)
	require.Equal(t, "committed", string(read.Records[0].Value))
}

// Goal: aborted transactions leave nothing behind in a compacted partition, not even in its state,
// and readers see what was committed before that, after it, and where the partition has moved to.
func TestCompactionForgetsAbortedTransactions(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	mem := vfs.NewMem(1)
	change := func(cfg *broker.Config) {
		cfg.CleanerInterval, cfg.CheckpointInterval, cfg.RetentionInterval = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
		cfg.SegmentBytes, cfg.DataShardsPerNode = 16<<10, 2
	}
	b := brokertest.Start(t, brokertest.OnFS(mem), change)
	brokertest.Dial(t, b).CreateTopic("t", map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
	written := make([][]string, 16)
	var wg sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	defer stop()
	for i := range written {
		producer := brokertest.Client(t, b, kgo.TransactionalID(fmt.Sprint("x", i)), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0), kgo.TransactionTimeout(tier.Timeout))
		wg.Go(func() {
			for n := 0; writing.Err() == nil; n++ {
				value, commit := fmt.Sprint(i, "/", n), n%10 == 0
				if err := transact(ctx, producer, value, commit); err != nil {
					t.Error(err)
					return
				}
				if commit {
					written[i] = append(written[i], value)
				}
			}
		})
	}
	brokertest.Eventually(t, func() bool {
		return t.Failed() || brokertest.Metric(t, b, "chronik_retention_aborted_expiries_total") > 0
	})
	stop()
	wg.Wait()
	require.NoError(t, brokertest.Client(t, b).ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("last"), Value: []byte("last")}).FirstErr())
	want := append(slices.Concat(written...), "last")
	check := func() {
		t.Helper()
		reader := brokertest.Client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer reader.Close()
		require.ElementsMatch(t, want, brokertest.PollValues(ctx, t, reader, len(want)))
	}
	check()
	from := brokertest.Inspect(b).ShardOf("t")
	require.NoError(t, brokertest.Inspect(b).BeginMove(ctx, "t", brokertest.Inspect(b).OtherShard("t")))
	brokertest.Eventually(t, func() bool { return brokertest.Inspect(b).ShardOf("t") != from })
	check()
	brokertest.Stop(t, b)
	b = brokertest.Start(t, brokertest.OnFS(mem), change)
	defer brokertest.Stop(t, b)
	check()
}

// Goal: a cluster gains transactions while clients work. Producers without them notice nothing; those
// of both generations that want them are told what is missing until then, and served from then on.
func TestTransactionsComeWithTheUpgradeUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	mem := vfs.NewMem(1)
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(mem), func(cfg *broker.Config) { cfg.MaxLevel = 1 }))
	b := brokertest.Start(t, brokertest.OnFS(mem))
	defer brokertest.Stop(t, b)
	brokertest.Dial(t, b).CreateTopic("t", nil)
	ages := map[string]*kversion.Versions{"2.4": kversion.V2_4_0(), "3.7": kversion.V3_7_0(), "new": kversion.Stable()}
	producerOf := func(age string, opts ...kgo.Opt) *kgo.Client {
		return brokertest.Client(t, b, append(opts, kgo.MaxVersions(ages[age]), kgo.DefaultProduceTopic("t"))...)
	}
	var (
		mu   sync.Mutex
		want []string
		wg   sync.WaitGroup
	)
	note := func(value string) {
		mu.Lock()
		defer mu.Unlock()
		want = append(want, value)
	}
	writing, stop := context.WithCancel(ctx)
	defer stop()
	for age := range ages {
		require.ErrorIs(t, transact(ctx, producerOf(age, kgo.TransactionalID(age)), "refused", true), kerr.ClusterAuthorizationFailed, age)
		plain := producerOf(age)
		wg.Go(func() {
			for n := 0; writing.Err() == nil; n++ {
				value := fmt.Sprint(age, " without ", n)
				if err := plain.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
					t.Error(err)
					return
				}
				note(value)
			}
		})
	}
	brokertest.ApplyChange(ctx, t, b, adminapi.Change{Action: adminapi.ActionUpgrade})
	for age := range ages {
		producer := producerOf(age, kgo.TransactionalID(age), kgo.TransactionTimeout(tier.Timeout))
		require.NoError(t, transact(ctx, producer, age+" aborted", false))
		require.NoError(t, transact(ctx, producer, age+" committed", true))
		note(age + " committed")
	}
	stop()
	wg.Wait()
	reader := brokertest.Client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.ElementsMatch(t, want, brokertest.PollValues(ctx, t, reader, len(want)))
}
