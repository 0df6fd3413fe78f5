package broker_test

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
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := startRacks(ctx, t, "")
	producer, err := newClient(c.seeds(), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(patience))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, transact(ctx, producer, "aborted", false))
	require.NoError(t, transact(ctx, producer, "committed", true))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("open")).FirstErr())

	var got kmsg.FetchResponseTopicPartition
	eventually(t, func() bool {
		req := fetchAs(17, "", c.id, -1)
		req.IsolationLevel, req.Rack, req.MaxBytes = 1, c.cfgs[c.other].Rack, 1<<20
		got = askNode[*kmsg.FetchResponse](ctx, t, c.cl, c.b[c.other].NodeID(), req).Topics[0].Partitions[0]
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
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	mem := vfs.NewMem(1)
	change := func(cfg *broker.Config) {
		cfg.CleanerInterval, cfg.CheckpointInterval, cfg.RetentionInterval = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
		cfg.SegmentBytes, cfg.DataShardsPerNode = 16<<10, 2
	}
	b := startOn(t, mem, change)
	createTopic(t, dial(t, b), "t", map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
	written := make([][]string, 16)
	var wg sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	defer stop()
	for i := range written {
		producer := client(t, b, kgo.TransactionalID(fmt.Sprint("x", i)), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0), kgo.TransactionTimeout(patience))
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
	eventually(t, func() bool { return t.Failed() || metric(t, b, "chronik_retention_aborted_expiries_total") > 0 })
	stop()
	wg.Wait()
	require.NoError(t, client(t, b).ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("last"), Value: []byte("last")}).FirstErr())
	want := append(slices.Concat(written...), "last")
	check := func() {
		t.Helper()
		reader := client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer reader.Close()
		require.ElementsMatch(t, want, values(ctx, t, reader, len(want)))
	}
	check()
	from := b.ShardOf("t")
	require.NoError(t, b.BeginMove(ctx, "t", b.OtherShard("t")))
	eventually(t, func() bool { return b.ShardOf("t") != from })
	check()
	closeBroker(t, b)
	b = startOn(t, mem, change)
	defer closeBroker(t, b)
	check()
}

// Goal: a cluster gains transactions while clients work. Producers without them notice nothing; those
// of both generations that want them are told what is missing until then, and served from then on.
func TestTransactionsComeWithTheUpgradeUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	mem := vfs.NewMem(1)
	closeBroker(t, startOn(t, mem, func(cfg *broker.Config) { cfg.MaxLevel = 1 }))
	b := startOn(t, mem, nil)
	defer closeBroker(t, b)
	createTopic(t, dial(t, b), "t", nil)
	ages := map[string]*kversion.Versions{"2.4": kversion.V2_4_0(), "3.7": kversion.V3_7_0(), "new": kversion.Stable()}
	producerOf := func(age string, opts ...kgo.Opt) *kgo.Client {
		return client(t, b, append(opts, kgo.MaxVersions(ages[age]), kgo.DefaultProduceTopic("t"))...)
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
	pursue(ctx, t, b, adminapi.Change{Action: adminapi.ActionUpgrade})
	for age := range ages {
		producer := producerOf(age, kgo.TransactionalID(age), kgo.TransactionTimeout(patience))
		require.NoError(t, transact(ctx, producer, age+" aborted", false))
		require.NoError(t, transact(ctx, producer, age+" committed", true))
		note(age + " committed")
	}
	stop()
	wg.Wait()
	reader := client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.ElementsMatch(t, want, values(ctx, t, reader, len(want)))
}
