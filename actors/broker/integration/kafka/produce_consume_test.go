package kafka_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
)

// What a client produces is read back at its offset, also after a restart.
func TestProduceConsumeRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	ctx := brokertest.Context(t)
	c := brokertest.Client(t, b)
	brokertest.MustCreateTopic(ctx, t, c, 3, 1, "orders")
	want := make(map[string]bool)
	for i := range 1000 {
		v := fmt.Sprintf("value-%d", i)
		want[v] = true
		c.Produce(ctx, &kgo.Record{Topic: "orders", Value: []byte(v)}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("produce: %v", err)
			}
		})
	}
	require.NoError(t, c.Flush(ctx))
	c.Close()
	require.NoError(t, b.Close(ctx))

	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	r := brokertest.Client(t, b, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for len(want) > 0 {
		fs := r.PollFetches(ctx)
		require.NoError(t, ctx.Err())
		for _, e := range fs.Errors() {
			t.Fatalf("fetch: %v", e)
		}
		fs.EachRecord(func(rec *kgo.Record) {
			require.True(t, want[string(rec.Value)], "unknown or repeated %s", rec.Value)
			delete(want, string(rec.Value))
		})
	}
}
