package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

const (
	// wakeMaxWait is how long a fetch may wait for its record: no test waits for that.
	wakeMaxWait = 10 * tier.Timeout
	wakeTopic   = "wake"
)

// waiter is a producer and a consumer on a broker, the consumer with a fetch
// that waits.
type waiter struct {
	producer, consumer *kgo.Client
	partitions         int32
	sent               int
}

func newWaiter(ctx context.Context, tb testing.TB, b *broker.Broker, partitions int32) *waiter {
	tb.Helper()
	w := &waiter{partitions: partitions}
	var err error
	w.producer, err = brokertest.NewClient(kgo.SeedBrokers(b.Addrs().Kafka), kgo.DefaultProduceTopic(wakeTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	require.NoError(tb, err)
	tb.Cleanup(w.producer.Close)
	_, err = brokertest.CreateTopic(ctx, kadm.NewClient(w.producer), partitions, 1, nil, wakeTopic)
	require.NoError(tb, err)
	w.consumer, err = brokertest.NewClient(kgo.SeedBrokers(b.Addrs().Kafka), kgo.ConsumeTopics(wakeTopic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(wakeMaxWait), kgo.FetchMinBytes(1))
	require.NoError(tb, err)
	tb.Cleanup(w.consumer.Close)
	return w
}

// roundTrip produces one record and waits until the consumer has it. It
// returns the time from the send to the acknowledgement and to the delivery.
func (w *waiter) roundTrip(ctx context.Context, tb testing.TB) (acked, delivered time.Duration) {
	tb.Helper()
	want := fmt.Sprint(w.sent)
	rec := &kgo.Record{Partition: int32(w.sent) % w.partitions, Value: []byte(want)}
	w.sent++
	at := make(chan time.Time, 1)
	var got []string
	go func() {
		w.consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		at <- time.Now()
	}()
	began := time.Now()
	require.NoError(tb, w.producer.ProduceSync(ctx, rec).FirstErr())
	acked = time.Since(began)
	delivered = (<-at).Sub(began)
	require.NoError(tb, ctx.Err(), "the record did not wake the consumer")
	require.Equal(tb, []string{want}, got)
	return acked, delivered
}

// With a client library, whose fetches are sessions: one record wakes a consumer
// that waits for it, long before the time that the
// consumer would wait at most, whether it waits on one partition or on several
// that lie in different shards.
func TestOneRecordWakesAWaitingClient(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, partitions := range []int32{1, 12} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			b := brokertest.Start(t)
			defer brokertest.Stop(t, b)
			ctx := brokertest.Context(t)
			w := newWaiter(ctx, t, b, partitions)
			for range 3 * partitions {
				w.roundTrip(ctx, t)
			}
		})
	}
}

// BenchmarkWake reports the median times from the send of one record to its
// acknowledgement and to its delivery to a waiting consumer.
func BenchmarkWake(b *testing.B) {
	for _, partitions := range []int32{1, 12} {
		b.Run(fmt.Sprintf("partitions=%d", partitions), func(b *testing.B) {
			node := brokertest.Start(b, brokertest.Quiet)
			w := newWaiter(b.Context(), b, node, partitions)
			w.roundTrip(b.Context(), b)
			var acked, delivered []time.Duration
			for b.Loop() {
				a, d := w.roundTrip(b.Context(), b)
				acked, delivered = append(acked, a), append(delivered, d)
			}
			b.ReportMetric(float64(median(acked).Microseconds()), "µs-acked-p50")
			b.ReportMetric(float64(median(delivered).Microseconds()), "µs-delivered-p50")
		})
	}
}

func median(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2]
}
