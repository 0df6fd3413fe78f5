package kafka_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/invariant"
)

const (
	countTopic      = "counts"
	countPartitions = 8
	countProducers  = 128
)

// What goes in comes out: exactly that many records, each one once, in the
// order of its producer within a partition, although 128 producers with
// connections of their own write at once. Clients know one address.
func TestExactlyAsManyRecordsAsProduced(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	counts := []int{1_000, 5_000, 1_000_000}
	if invariant.Enabled || testing.Short() {
		counts = []int{1_000, 5_000, 30_000}
	}
	for _, n := range counts {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			ctx := brokertest.Context(t)
			b := brokertest.Start(t)
			defer brokertest.Stop(t, b)
			admin := brokertest.Client(t, b)
			brokertest.MustCreateTopic(ctx, t, admin, countPartitions, 1, countTopic)
			sent := produceCounted(ctx, t, b, n)
			consumeCounted(ctx, t, b, sent)
		})
	}
}

// countedValue names a record: its producer and its number in the producer.
type countedValue struct {
	producer uint16
	seq      uint32
}

func (v countedValue) bytes() []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(nil, v.producer), v.seq)
}

func parseCounted(t *testing.T, b []byte) countedValue {
	t.Helper()
	require.Len(t, b, 6)
	return countedValue{producer: binary.BigEndian.Uint16(b), seq: binary.BigEndian.Uint32(b[2:])}
}

// produceCounted produces n records and returns how many each producer sent.
func produceCounted(ctx context.Context, t *testing.T, b *broker.Broker, n int) []uint32 {
	t.Helper()
	sent := make([]uint32, countProducers)
	var wg sync.WaitGroup
	for i := range sent {
		sent[i] = uint32(n / countProducers)
		if i < n%countProducers {
			sent[i]++
		}
		cl := brokertest.Client(t, b, kgo.DefaultProduceTopic(countTopic), kgo.ProducerBatchCompression(kgo.NoCompression()))
		wg.Go(func() {
			defer cl.Close()
			for seq := range sent[i] {
				cl.Produce(ctx, &kgo.Record{Value: countedValue{uint16(i), seq}.bytes()}, func(_ *kgo.Record, err error) {
					if err != nil {
						t.Errorf("producer %d, record %d: %v", i, seq, err)
					}
				})
			}
			if err := cl.Flush(ctx); err != nil {
				t.Errorf("producer %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	require.False(t, t.Failed())
	return sent
}

// consumeCounted reads the topic to its end and compares it with what was sent.
func consumeCounted(ctx context.Context, t *testing.T, b *broker.Broker, sent []uint32) {
	t.Helper()
	cl := brokertest.Client(t, b, kgo.ConsumeTopics(countTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, countTopic)
	require.NoError(t, err)
	missing, want := int64(0), int64(0)
	ends.Each(func(o kadm.ListedOffset) { missing += o.Offset })
	seen := make([][]bool, len(sent))
	for i, n := range sent {
		want += int64(n)
		seen[i] = make([]bool, n)
	}
	require.Equal(t, want, missing, "the sum of the end offsets")
	type stream struct {
		partition int32
		producer  uint16
	}
	next, last := make(map[int32]int64), make(map[stream]uint32)
	for missing > 0 {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d records are missing", missing)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			missing--
			if r.Offset != next[r.Partition] {
				t.Fatalf("partition %d: offset %d follows on %d", r.Partition, r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			v := parseCounted(t, r.Value)
			if seen[v.producer][v.seq] {
				t.Fatalf("record %d of producer %d comes twice", v.seq, v.producer)
			}
			seen[v.producer][v.seq] = true
			s := stream{r.Partition, v.producer}
			if before, ok := last[s]; ok && before > v.seq {
				t.Fatalf("partition %d: record %d of producer %d comes after record %d", r.Partition, v.seq, v.producer, before)
			}
			last[s] = v.seq
		})
	}
}
