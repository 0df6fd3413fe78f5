//go:build integration

package storage_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// A compacted topic keeps the last record of each key and lets most others go,
// at their offsets, also after a restart; an idempotent producer goes on.
func TestCompactedTopicKeepsLastRecords(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	disk := vfs.NewMem(1)
	change := func(cfg *broker.Config) {
		cfg.CleanerInterval, cfg.CheckpointInterval, cfg.Logger = 20*time.Millisecond, 20*time.Millisecond, zerolog.Nop()
		cfg.SegmentBytes = 64 << 10
	}
	b := brokertest.Start(t, brokertest.OnFS(disk), change)
	c := brokertest.Client(t, b, kgo.DefaultProduceTopic("table"), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	policy := "compact"
	_, err := brokertest.CreateTopic(ctx, kadm.NewClient(c), 1, 1, map[string]*string{"cleanup.policy": &policy}, "table")
	require.NoError(t, err)
	const keys, perRound = 50, 500
	last := make(map[string]string)
	var end int64
	produce := func() {
		begin := end // end moves with the answers
		for i := range perRound {
			key := fmt.Sprint("key", i%keys)
			last[key] = fmt.Sprintf("%d-%d-%s", begin, i, strings.Repeat(fmt.Sprint(i), 80))
			c.Produce(ctx, &kgo.Record{Key: []byte(key), Value: []byte(last[key])}, func(r *kgo.Record, err error) {
				if err != nil {
					t.Errorf("produce: %v", err)
				}
				end = max(end, r.Offset+1)
			})
		}
		require.NoError(t, c.Flush(ctx))
	}
	// read returns how many records there are, after it has compared the last.
	read := func() (n int) {
		r := brokertest.Client(t, b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"table": {0: kgo.NewOffset().AtStart()}}))
		defer r.Close()
		got := make(map[string]string)
		at := int64(-1)
		for at < end-1 {
			fs := r.PollFetches(ctx)
			require.NoError(t, ctx.Err())
			fs.EachRecord(func(rec *kgo.Record) {
				require.Greater(t, rec.Offset, at)
				at = rec.Offset
				got[string(rec.Key)] = string(rec.Value)
				n++
			})
		}
		require.Equal(t, last, got)
		return n
	}
	produce()
	for n := int64(read()); n > end/2; n = int64(read()) {
		produce()
	}
	c.Close()
	brokertest.Stop(t, b)
	b = brokertest.Start(t, brokertest.OnFS(disk), change)
	defer brokertest.Stop(t, b)
	require.LessOrEqual(t, int64(read()), end/2)
	c = brokertest.Client(t, b, kgo.DefaultProduceTopic("table"))
	produce()
	read()
}

// Goal: as in Kafka, a record that ends a segment is enough to have that one compacted: neither a
// checkpoint nor more records have to come by themselves. Method: checkpoints a day apart, and three
// rounds of which each is later than segment.ms.
func TestCompactionStartsWhenItIsDue(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) {
		cfg.CleanerInterval, cfg.CheckpointInterval = 20*time.Millisecond, 24*time.Hour
	})
	defer brokertest.Stop(t, b)
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", map[string]string{"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"})
	c, at := brokertest.Client(t, b, kgo.DefaultProduceTopic("t")), time.Now().Add(-time.Minute)
	write := func() (offset int64) {
		record := &kgo.Record{Key: []byte("key"), Value: []byte("value"), Timestamp: at}
		require.NoError(t, c.ProduceSync(ctx, record).FirstErr())
		return record.Offset
	}
	write()
	for range 3 {
		last := write()
		at = at.Add(2 * time.Second)
		write()
		brokertest.Eventually(t, func() bool {
			return batch.Batch(brokertest.Request[*kmsg.FetchResponse](r, brokertest.FetchRequest("t", 0, 0, 0)).Topics[0].Partitions[0].RecordBatches).BaseOffset() == last
		})
		at = at.Add(time.Millisecond)
	}
}
