package storage_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// retention.bytes moves the log start forward, in whole segments, while the
// newest records stay readable.
func TestRetentionBytesMovesLogStart(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b := brokertest.Start(t, func(cfg *broker.Config) {
		cfg.RetentionInterval, cfg.CheckpointBytes = 50*time.Millisecond, 1<<20
	})
	c := brokertest.Client(t, b, kgo.DefaultProduceTopic("logs"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	a := kadm.NewClient(c)
	bytes, segment := "2000000", "1048576"
	_, err := brokertest.CreateTopic(ctx, a, 1, 1, map[string]*string{"retention.bytes": &bytes, "segment.bytes": &segment}, "logs")
	require.NoError(t, err)
	// The last value of a key has no age, however small the topic should be.
	compact := "compact"
	_, err = brokertest.CreateTopic(ctx, a, 1, 1, map[string]*string{"cleanup.policy": &compact, "retention.bytes": &bytes, "segment.bytes": &segment}, "latest")
	require.NoError(t, err)
	value := make([]byte, 10_000)
	for i := range 400 {
		c.Produce(ctx, &kgo.Record{Topic: "latest", Key: fmt.Append(nil, i), Value: value}, nil)
	}
	require.NoError(t, c.Flush(ctx))
	var start int64
	for start == 0 {
		for range 100 {
			c.Produce(ctx, &kgo.Record{Value: value}, nil)
		}
		require.NoError(t, c.Flush(ctx))
		offsets, err := a.ListStartOffsets(ctx, "logs")
		require.NoError(t, err)
		o, _ := offsets.Lookup("logs", 0)
		start = o.Offset
	}
	r := brokertest.Client(t, b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"logs": {0: kgo.NewOffset().At(start)}}))
	fs := r.PollFetches(ctx)
	require.NoError(t, fs.Err())
	require.GreaterOrEqual(t, fs.Records()[0].Offset, start) // retention goes on meanwhile
	offsets, err := a.ListStartOffsets(ctx, "latest")
	require.NoError(t, err)
	o, _ := offsets.Lookup("latest", 0)
	require.Zero(t, o.Offset)
}

// retention.ms takes the records that are too old although newer ones keep
// coming: segment.ms ends their segment.
func TestSegmentMsLetsRetentionReachOldRecords(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) {
		cfg.RetentionInterval, cfg.CheckpointInterval = 10*time.Millisecond, 10*time.Millisecond
	})
	c := brokertest.Client(t, b, kgo.DefaultProduceTopic("logs"))
	a := kadm.NewClient(c)
	age, segment := "600000", "60000"
	_, err := brokertest.CreateTopic(ctx, a, 1, 1, map[string]*string{"retention.ms": &age, "segment.ms": &segment}, "logs")
	require.NoError(t, err)
	now := time.Now()
	for _, at := range []time.Time{now.Add(-time.Hour), now.Add(-time.Hour), now, now} {
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Value: []byte("v"), Timestamp: at}).FirstErr())
	}
	for {
		offsets, err := a.ListStartOffsets(ctx, "logs")
		require.NoError(t, err)
		o, _ := offsets.Lookup("logs", 0)
		require.LessOrEqual(t, o.Offset, int64(2))
		if o.Offset == 2 {
			return
		}
	}
}
