package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: the topic decides over the codec and the timestamps of what is stored, not
// the producer. Method: batches of every codec to topics of every compression.type and
// message.timestamp.type, fetched back as they are stored.
func TestTopicDecidesCodecAndTimestamps(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	sent := time.Now().Add(-time.Minute).UnixMilli()
	values := []string{strings.Repeat("a", 500), strings.Repeat("b", 500)}
	codecs := []batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd}
	for compression, stored := range map[string]batch.Codec{
		"producer": -1, "uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd,
	} {
		for _, stamp := range []string{"CreateTime", "LogAppendTime"} {
			topic := compression + "-" + stamp
			r.CreateTopic(topic, map[string]string{"compression.type": compression, "message.timestamp.type": stamp})
			for offset, codec := range codecs {
				want := stored
				if compression == "producer" {
					want = codec
				}
				builder := batch.NewBuilder(batch.Options{Codec: codec})
				for i, v := range values {
					require.NoError(t, builder.Append(sent+int64(i), nil, []byte(v)))
				}
				built, err := builder.Build()
				require.NoError(t, err)
				before := time.Now().UnixMilli()
				told := brokertest.Request[*kmsg.ProduceResponse](r, brokertest.ProduceRequest(topic, map[int32][]byte{0: built})).Topics[0].Partitions[0]
				require.Zero(t, told.ErrorCode)

				got := batch.Batch(r.Fetch(topic, 0, int64(2*offset), 0).RecordBatches)
				require.Equal(t, want, got.Codec(), "%s, sent as %v", topic, codec)
				require.True(t, got.VerifyCRC())
				first := sent
				if stamp == "LogAppendTime" {
					require.Equal(t, batch.LogAppendTime, got.TimestampType())
					require.GreaterOrEqual(t, told.LogAppendTime, before)
					require.LessOrEqual(t, told.LogAppendTime, time.Now().UnixMilli())
					require.Equal(t, told.LogAppendTime, got.MaxTimestamp())
					first = told.LogAppendTime
				} else {
					require.Equal(t, batch.CreateTime, got.TimestampType())
					require.EqualValues(t, -1, told.LogAppendTime)
					require.Equal(t, sent+1, got.MaxTimestamp())
				}
				var read []string
				for rec, err := range batch.Records(got) {
					require.NoError(t, err)
					if len(read) == 0 {
						require.Equal(t, first, rec.Timestamp)
					}
					read = append(read, string(rec.Value))
				}
				require.Equal(t, values, read)
			}
		}
	}
}

// Goal: what was accepted can be read by everybody who has to, also if it is large when it
// is decompressed: here by who looks for a time.
func TestLargeCompressedBatchIsFoundByTime(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	sent := time.Now().UnixMilli()
	builder := batch.NewBuilder(batch.Options{Codec: batch.Gzip})
	require.NoError(t, builder.Append(sent, nil, make([]byte, 100<<20)))
	built, err := builder.Build()
	require.NoError(t, err)
	require.Zero(t, r.Produce("t", 0, built).ErrorCode)
	found := listOffset(r, 7, "t", sent)
	require.Zero(t, found.ErrorCode)
	require.Equal(t, sent, found.Timestamp)
}
