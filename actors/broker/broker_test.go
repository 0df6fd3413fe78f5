package broker_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
)

// start runs a broker on free ports and a directory of the test's own.
func start(t *testing.T, dir string) *broker.Broker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	b, err := broker.Start(ctx, broker.Config{
		DataDir: dir, KafkaAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", RaftAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0",
		ShutdownTimeout: time.Minute, // as for nodeConfig
		Logger:          zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.InfoLevel),
	})
	require.NoError(t, err)
	// A node that is forgotten logs to a test that has ended, minutes later, and that ends all tests.
	t.Cleanup(func() { require.True(t, t.Failed() || !b.IsReady(), "the test has not closed its node") })
	return b
}

// newClient returns a client for tests. Nodes of a busy machine say "not yet" more often than clients
// put up with, and a quiet one has no time for their pauses.
func newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.RequestRetries(math.MaxInt32), kgo.RetryTimeout(patience), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.MetadataMinAge(20 * time.Millisecond),
	}, opts...)...)
}

func client(t *testing.T, b *broker.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := newClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addrs().Kafka)}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// createWithin creates a topic. On a busy machine that may take longer than one request.
func createWithin(ctx context.Context, a *kadm.Client, partitions int32, factor int16, configs map[string]*string, name string) (kadm.CreateTopicResponse, error) {
	for late := false; ; late = true {
		res, err := a.CreateTopic(ctx, partitions, factor, configs, name)
		if late && errors.Is(err, kerr.TopicAlreadyExists) {
			topics, err := a.ListTopics(ctx, name)
			res.ID, res.Err = topics[name].ID, nil
			return res, err
		}
		if ctx.Err() != nil || !errors.Is(err, kerr.RequestTimedOut) {
			return res, err
		}
	}
}

// What a client produces is read back at its offset, also after a restart.
func TestProduceConsumeRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := start(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := client(t, b)
	_, err := createWithin(ctx, kadm.NewClient(c), 3, 1, nil, "orders")
	require.NoError(t, err)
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

	b = start(t, dir)
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	r := client(t, b, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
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
