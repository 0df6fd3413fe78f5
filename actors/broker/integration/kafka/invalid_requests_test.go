package kafka_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/cluster/entry"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// A batch that cannot be taken is refused with the code and a reason; the
// batch beside it in the same request is written, and the connection goes on.
func TestBadBatchIsRefusedAlone(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 2, map[string]string{"max.message.bytes": "1000"}))
	changed := func(change func(batch.Batch), fixCRC bool) []byte {
		x := batch.Batch(brokertest.Batch("one", "two"))
		change(x)
		if fixCRC {
			x.UpdateCRC()
		}
		return x
	}
	legacy := func(magic byte) []byte {
		// offset, size, crc, magic, attributes, [timestamp,] key, value
		return append([]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 61, 1, 2, 3, 4, magic, 0}, make([]byte, 55)...)
	}
	next := int64(0)
	for _, c := range []struct {
		name    string
		records []byte
		want    *kerr.Error
	}{
		{"one bit of a record is wrong", changed(func(x batch.Batch) { x[len(x)-2] ^= 4 }, false), kerr.CorruptMessage},
		{"the CRC is wrong", changed(func(x batch.Batch) { x[18] ^= 1 }, false), kerr.CorruptMessage},
		{"magic 0", legacy(0), kerr.InvalidRecord},
		{"magic 1", legacy(1), kerr.InvalidRecord},
		{"magic 3", changed(func(x batch.Batch) { x[16] = 3 }, false), kerr.CorruptMessage},
		{"record too long", brokertest.Batch(strings.Repeat("x", 2000)), kerr.MessageTooLarge},
		{"count too high", changed(func(x batch.Batch) { x[60] = 200 }, true), kerr.InvalidRecord},
		{"cut in the middle", brokertest.Batch("one")[:65], kerr.InvalidRecord},
		{"two batches", append(brokertest.Batch("one"), brokertest.Batch("two")...), kerr.InvalidRecord},
		{"unknown codec", changed(func(x batch.Batch) { x[22] = 7 }, true), nil},
		{"gzip that is none", changed(func(x batch.Batch) { x[22] = 1 }, true), nil},
		{"no bytes", []byte{}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			resp := brokertest.Request[*kmsg.ProduceResponse](r, brokertest.ProduceRequest("t", map[int32][]byte{0: c.records, 1: brokertest.Batch("good")}))
			for i := range resp.Topics[0].Partitions {
				p := &resp.Topics[0].Partitions[i]
				if p.Partition == 1 {
					require.Zero(t, p.ErrorCode)
					require.Equal(t, next, p.BaseOffset)
					next++
					continue
				}
				require.NotZero(t, p.ErrorCode)
				require.EqualValues(t, -1, p.BaseOffset)
				require.NotEmpty(t, brokertest.ProduceResultOf(p).ErrorMessage)
				if c.want != nil {
					require.Equal(t, c.want, kerr.ErrorForCode(p.ErrorCode))
				} else {
					require.False(t, kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)) && p.ErrorCode != kerr.CorruptMessage.Code)
				}
			}
		})
	}
	require.Zero(t, r.Fetch("t", 0, 0, 0).HighWatermark, "nothing bad was written")
	require.Equal(t, next, r.Fetch("t", 1, 0, 0).HighWatermark)
}

// What does not exist is named so, and the rest of the connection's requests
// are served.
func TestUnknownPlacesAndOffsets(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("a", "b", "c")).ErrorCode)
	for _, c := range []struct {
		topic     string
		partition int32
	}{{"nowhere", 0}, {"t", 1}, {"t", -1}, {"t", math.MaxInt32}, {"t", math.MinInt32}, {"", 0}, {strings.Repeat("x", 300), 0}} {
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, r.Produce(c.topic, c.partition, brokertest.Batch("x")).ErrorCode, "produce to %v", c)
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, r.Fetch(c.topic, c.partition, 0, 0).ErrorCode, "fetch from %v", c)
	}
	for _, offset := range []int64{-1, -2, 4, math.MaxInt64, math.MinInt64} {
		got := r.Fetch("t", 0, offset, 0)
		require.Equal(t, kerr.OffsetOutOfRange.Code, got.ErrorCode, "offset %d", offset)
		require.Empty(t, got.RecordBatches)
	}
	require.NotEmpty(t, r.Fetch("t", 0, 2, 0).RecordBatches)
	require.Zero(t, r.Fetch("t", 0, 3, 0).ErrorCode, "the end is no error")

	req := brokertest.ProduceRequest("t", map[int32][]byte{0: brokertest.Batch("x")})
	req.Acks = 2
	resp := brokertest.Request[*kmsg.ProduceResponse](r, req)
	require.Equal(t, kerr.InvalidRequiredAcks.Code, resp.Topics[0].Partitions[0].ErrorCode)

	list := kmsg.NewPtrListOffsetsRequest()
	list.SetVersion(5)
	lt := kmsg.NewListOffsetsRequestTopic()
	lt.Topic = "t"
	for _, i := range []int32{0, 7} {
		lp := kmsg.NewListOffsetsRequestTopicPartition()
		lp.Partition, lp.Timestamp, lp.CurrentLeaderEpoch = i, -1, -1
		lt.Partitions = append(lt.Partitions, lp)
	}
	list.Topics = append(list.Topics, lt)
	listed := brokertest.Request[*kmsg.ListOffsetsResponse](r, list).Topics[0].Partitions
	require.Zero(t, listed[0].ErrorCode)
	require.EqualValues(t, 3, listed[0].Offset)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, listed[1].ErrorCode)
}

// A topic that cannot be is refused with a reason; the others of the same
// request are created.
func TestBadTopicIsRefusedAlone(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	cases := []struct {
		topic kmsg.CreateTopicsRequestTopic
		want  *kerr.Error
	}{
		{brokertest.NewTopic("", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic(".", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("..", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("a b", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("a/b", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("ä", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("a\x00b", 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic(strings.Repeat("x", 250), 1, nil), kerr.InvalidTopicException},
		{brokertest.NewTopic("zero", 0, nil), kerr.InvalidPartitions},
		{brokertest.NewTopic("negative", -2, nil), kerr.InvalidPartitions},
		{brokertest.NewTopic("unknown-config", 1, map[string]string{"no.such.key": "1"}), kerr.InvalidConfig},
		{brokertest.NewTopic("bad-number", 1, map[string]string{"retention.ms": "soon"}), kerr.InvalidConfig},
		{brokertest.NewTopic("bad-range", 1, map[string]string{"max.message.bytes": "-5"}), kerr.InvalidConfig},
		{brokertest.NewTopic("bad-choice", 1, map[string]string{"cleanup.policy": "shred"}), kerr.InvalidConfig},
		{brokertest.NewTopic("good", 1, map[string]string{"retention.ms": "1000"}), nil},
	}
	many := brokertest.NewTopic("many-replicas", 1, nil)
	many.ReplicationFactor = 7
	cases = append(cases, struct {
		topic kmsg.CreateTopicsRequestTopic
		want  *kerr.Error
	}{many, kerr.InvalidReplicationFactor})
	req := brokertest.CreateTopicsRequest(5)
	for _, c := range cases {
		req.Topics = append(req.Topics, c.topic)
	}
	resp := brokertest.Request[*kmsg.CreateTopicsResponse](r, req)
	require.Len(t, resp.Topics, len(cases))
	for i, c := range cases {
		got := resp.Topics[i]
		require.Equal(t, c.topic.Topic, got.Topic)
		if c.want == nil {
			require.Zero(t, got.ErrorCode)
			continue
		}
		require.Equal(t, c.want, kerr.ErrorForCode(got.ErrorCode), "topic %q", got.Topic)
		require.NotNil(t, got.ErrorMessage, "topic %q", got.Topic)
		require.NotEmpty(t, *got.ErrorMessage, "topic %q", got.Topic)
	}
	require.Zero(t, r.Produce("good", 0, brokertest.Batch("x")).ErrorCode)
	again := brokertest.Request[*kmsg.CreateTopicsResponse](r, brokertest.CreateTopicsRequest(5, brokertest.NewTopic("good", 1, nil)))
	require.Equal(t, kerr.TopicAlreadyExists.Code, again.Topics[0].ErrorCode)
	twice := brokertest.Request[*kmsg.CreateTopicsResponse](r, brokertest.CreateTopicsRequest(5, brokertest.NewTopic("twice", 1, nil), brokertest.NewTopic("twice", 1, nil)))
	for _, topic := range twice.Topics {
		require.Equal(t, kerr.InvalidRequest.Code, topic.ErrorCode)
	}
}

// Goal: no batch is longer than its topic allows and than an entry can be, also if the broker
// made it so; one that is would keep its whole shard waiting. Method: batches at both limits,
// as they are and out of a few bytes that decompress to them, beside a topic that goes on.
func TestBatchThatGrowsTooLongIsRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("good", nil)
	r.CreateTopic("none", map[string]string{"max.message.bytes": "0"})
	r.CreateTopic("plain", map[string]string{"compression.type": "uncompressed"})
	r.CreateTopic("vast", map[string]string{"compression.type": "uncompressed", "max.message.bytes": "67108864"})
	const limit = 1048588 // the default of max.message.bytes
	for _, c := range []struct {
		topic string
		codec batch.Codec
		bytes int
		want  *kerr.Error
	}{
		{"none", batch.None, 100, kerr.MessageTooLarge},
		{"plain", batch.Zstd, limit, nil},
		{"plain", batch.Zstd, limit + 1, kerr.MessageTooLarge},
		{"vast", batch.Zstd, entry.MaxBatchBytes, nil},
		{"vast", batch.Zstd, entry.MaxBatchBytes + 1, kerr.MessageTooLarge},
		{"vast", batch.None, 64 << 20, kerr.MessageTooLarge},
	} {
		got := r.Produce(c.topic, 0, batchOf(t, c.codec, c.bytes))
		want := int16(0)
		if c.want != nil {
			want = c.want.Code
		}
		require.Equal(t, want, got.ErrorCode, "%+v: %s", c, got.ErrorMessage)
		require.Zero(t, r.Produce("good", 0, brokertest.Batch("x")).ErrorCode)
	}
}

// batchOf returns a batch of one record that takes so many bytes without compression.
func batchOf(t *testing.T, codec batch.Codec, bytes int) []byte {
	t.Helper()
	builder := batch.NewBuilder(batch.Options{Codec: codec})
	value := make([]byte, bytes)
	for builder.Len() != bytes { // lengths take more bytes the longer they are
		builder.Reset(batch.Options{Codec: codec})
		require.NoError(t, builder.Append(time.Now().UnixMilli(), nil, value))
		value = value[:len(value)+bytes-builder.Len()]
	}
	b, err := builder.Build()
	require.NoError(t, err)
	return b
}
