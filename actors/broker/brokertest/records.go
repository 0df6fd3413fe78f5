package brokertest

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Position is the partition and offset of a record.
type Position struct {
	Partition int32
	Offset    int64
}

// PositionOf returns the position of a record that was acknowledged or fetched.
func PositionOf(r *kgo.Record) Position { return Position{r.Partition, r.Offset} }

// Acked holds the values of acknowledged records.
type Acked map[Position]string

// Produce requires that a record is acknowledged, and adds it to a.
func (a Acked) Produce(ctx context.Context, t testing.TB, cl *kgo.Client, r *kgo.Record) {
	t.Helper()
	require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
	a[PositionOf(r)] = string(r.Value)
}

// ProduceRecords produces n records to the partitions of topic "t" in turn, one at a time.
func ProduceRecords(ctx context.Context, t testing.TB, seeds kgo.Opt, n int) Acked {
	t.Helper()
	cl, err := NewClient(seeds, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	acked := make(Acked)
	for i := range n {
		acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)})
	}
	return acked
}

// ReadAll requires that topic "t" begins with exactly the acknowledged records, each once.
func ReadAll(ctx context.Context, t testing.TB, seeds kgo.Opt, acked Acked) {
	t.Helper()
	cl, err := NewClient(seeds, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
	defer cl.Close()
	got := make(Acked)
	values := make(map[string]bool)
	for len(got) < len(acked) {
		fs := cl.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "read %d of %d", len(got), len(acked))
		fs.EachRecord(func(r *kgo.Record) {
			require.False(t, values[string(r.Value)], "%s twice", r.Value)
			values[string(r.Value)] = true
			got[PositionOf(r)] = string(r.Value)
		})
	}
	require.Equal(t, acked, got)
}

// ReadAtLeast requires that topic "t" has all acknowledged records. It may have others.
func ReadAtLeast(ctx context.Context, t testing.TB, seeds kgo.Opt, acked Acked) {
	t.Helper()
	cl, err := NewClient(seeds, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
	defer cl.Close()
	missing := maps.Clone(acked)
	for len(missing) > 0 {
		fs := cl.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records are missing", len(missing), len(acked))
		fs.EachRecord(func(r *kgo.Record) {
			at := PositionOf(r)
			if want, ok := missing[at]; ok {
				require.Equal(t, want, string(r.Value), "%v", at)
				delete(missing, at)
			}
		})
	}
}

// PollValues polls until it has at least n records, and returns their values.
func PollValues(ctx context.Context, t testing.TB, cl *kgo.Client, n int) []string {
	t.Helper()
	var got []string
	for len(got) < n {
		fs := cl.PollFetches(ctx)
		require.NoError(t, fs.Err0())
		fs.EachError(func(topic string, p int32, err error) { require.NoError(t, err, "%s/%d", topic, p) })
		fs.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	return got
}
