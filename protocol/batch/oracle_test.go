package batch

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/internal/tier"
)

// maxClientMs is what the client's nanoseconds can hold, in ms.
const maxClientMs = math.MaxInt64 / 1_000_000

// readWithClient parses a batch with franz-go's consumer code.
func readWithClient(b Batch, keepControl bool) ([]*kgo.Record, error) {
	rp := kmsg.NewFetchResponseTopicPartition()
	rp.RecordBatches = b
	rp.HighWatermark = b.NextOffset()
	fp, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		KeepControlRecords: keepControl, Offset: b.BaseOffset(), Topic: "t",
	}, &rp, kgo.DefaultDecompressor(), nil)
	return fp.Records, fp.Err
}

func requireSameAsClient(t testing.TB, b Batch) {
	t.Helper()
	got, err := readWithClient(b, true)
	require.NoError(t, err)
	i := 0
	for r, err := range Records(b) {
		require.NoError(t, err)
		require.Less(t, i, len(got))
		require.Equal(t, got[i].Offset, r.Offset)
		if r.Timestamp > -maxClientMs && r.Timestamp < maxClientMs {
			require.Equal(t, got[i].Timestamp.UnixMilli(), r.Timestamp)
		}
		require.True(t, bytes.Equal(got[i].Key, r.Key))
		require.True(t, bytes.Equal(got[i].Value, r.Value))
		var headers []kgo.RecordHeader
		for h := range r.Headers() {
			headers = append(headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}
		require.Len(t, got[i].Headers, len(headers))
		for j := range headers {
			require.Equal(t, got[i].Headers[j].Key, headers[j].Key)
			require.True(t, bytes.Equal(got[i].Headers[j].Value, headers[j].Value))
		}
		i++
	}
	require.Len(t, got, i)
}

// What we build, a public client reads.
func TestClientReadsWhatWeBuild(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 3))
	for _, codec := range allCodecs {
		for _, tt := range []TimestampType{CreateTime, LogAppendTime} {
			b := mustBuild(t, Options{Codec: codec, BaseOffset: 7, TimestampType: tt}, randomRecords(rng, 60))
			requireSameAsClient(t, b)
		}
	}
}

func TestClientReadsOurMarkers(t *testing.T) {
	for _, commit := range []bool{false, true} {
		b := Batch(AppendMarker(nil, Marker{ProducerID: 5, ProducerEpoch: 1, CoordinatorEpoch: 8, Commit: commit, TimestampMs: 12}))
		got, err := readWithClient(b, true)
		require.NoError(t, err)
		require.Len(t, got, 1)
		require.True(t, got[0].Attrs.IsControl())
		var key kmsg.ControlRecordKey
		require.NoError(t, key.ReadFrom(got[0].Key))
		require.Equal(t, commit, key.Type == kmsg.ControlRecordKeyTypeCommit)
		var end kmsg.EndTxnMarker
		require.NoError(t, end.ReadFrom(got[0].Value))
		require.Equal(t, int32(8), end.CoordinatorEpoch)
		hidden, err := readWithClient(b, false)
		require.NoError(t, err)
		require.Empty(t, hidden)
	}
}

// capture runs a client against a fake broker and returns the batches it sent.
func capture(t *testing.T, records []*kgo.Record, opts ...kgo.Opt) []Batch {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	require.NoError(t, err)
	defer cluster.Close()
	var mu sync.Mutex
	var got []Batch
	cluster.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		mu.Lock()
		defer mu.Unlock()
		for _, topic := range req.(*kmsg.ProduceRequest).Topics {
			for _, p := range topic.Partitions {
				got = append(got, bytes.Clone(p.Records))
			}
		}
		return nil, nil, false
	})
	opts = append(opts, kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(5*time.Millisecond))
	client, err := kgo.NewClient(opts...)
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), tier.Timeout)
	defer cancel()
	require.NoError(t, client.ProduceSync(ctx, records...).FirstErr())
	mu.Lock()
	defer mu.Unlock()
	return got
}

// What a public producer sends with every codec, with and without idempotence,
// validates here, and survives recompression to every codec.
func TestWeReadWhatClientsSend(t *testing.T) {
	codecs := map[Codec]kgo.CompressionCodec{
		None: kgo.NoCompression(), Gzip: kgo.GzipCompression(), Snappy: kgo.SnappyCompression(),
		LZ4: kgo.Lz4Compression(), Zstd: kgo.ZstdCompression(),
	}
	for codec, option := range codecs {
		t.Run(codec.String(), func(t *testing.T) {
			var records []*kgo.Record
			for i := range 100 {
				records = append(records, &kgo.Record{
					Key: fmt.Append(nil, "key ", i), Value: bytes.Repeat(fmt.Append(nil, "value ", i), 20),
					Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{byte(i)}}, {Key: "null"}},
				})
			}
			batches := capture(t, records, kgo.ProducerBatchCompression(option))
			require.NotEmpty(t, batches)
			n := 0
			for _, b := range batches {
				before := bytes.Clone(b)
				v, err := Validate(b, Limits{})
				require.NoError(t, err)
				require.Equal(t, before, []byte(v), "an honest batch is not changed")
				require.GreaterOrEqual(t, v.ProducerID(), int64(0))
				requireSameAsClient(t, v)
				n += int(v.NumRecords())
				for _, to := range allCodecs {
					re, err := Recompress(v, to)
					require.NoError(t, err)
					requireSameAsClient(t, re)
				}
			}
			require.Equal(t, len(records), n)
		})
	}
	batches := capture(t, []*kgo.Record{{Value: []byte("x")}}, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	v, err := Validate(batches[0], Limits{})
	require.NoError(t, err)
	require.Equal(t, int64(-1), v.ProducerID())
}

// FuzzValidate: bytes from anywhere never panic; what passes is read in full by us
// and by a public client, and stays valid under the broker's own patches.
func FuzzValidate(f *testing.F) {
	rng := rand.New(rand.NewPCG(5, 5))
	for _, codec := range allCodecs {
		f.Add([]byte(mustBuild(f, Options{Codec: codec}, randomRecords(rng, 3))), true)
	}
	f.Add(AppendMarker(nil, Marker{ProducerID: 1, Commit: true}), true)
	f.Add([]byte{}, false)
	f.Fuzz(func(t *testing.T, in []byte, fixCRC bool) {
		b := Batch(bytes.Clone(in))
		if fixCRC && len(b) >= HeaderSize {
			// Let the mutations through to what lies behind size, magic and CRC.
			b.put32(offLength, int32(len(b)-lengthOverhead))
			b[offMagic] = 2
			b.UpdateCRC()
		}
		for rest := []byte(b); len(rest) > 0; {
			var err error
			if _, rest, err = Next(rest); err != nil {
				break
			}
		}
		v, err := Validate(b, Limits{AllowControl: true, MaxDecompressedBytes: 1 << 20})
		if err != nil {
			var e *Error
			require.ErrorAs(t, err, &e)
			require.NotZero(t, e.Kind.Code)
			return
		}
		n := 0
		for _, err := range Records(v) {
			require.NoError(t, err)
			n++
		}
		require.Equal(t, int(v.NumRecords()), n)
		v.SetBaseOffset(1000)
		v.SetLeaderEpoch(3)
		_, err = Validate(v, Limits{AllowControl: true})
		require.NoError(t, err)
		_, _ = ParseMarker(v)
		if v.Codec() == None {
			requireSameAsClient(t, v)
		}
	})
}

// FuzzDecompress: no codec panics, hangs or exceeds its limit.
func FuzzDecompress(f *testing.F) {
	for _, codec := range allCodecs[1:] {
		packed, err := compress(nil, bytes.Repeat([]byte("fuzz"), 50), codec)
		require.NoError(f, err)
		f.Add(int8(codec), packed)
		f.Add(int8(codec), append(bytes.Clone(packed), packed...))
	}
	block := appendSnappy(nil, []byte("framed framed framed"))
	framed := append(append(xerialMagic[:len(xerialMagic):len(xerialMagic)], 0, 0, 0, 1, 0, 0, 0, 1), binary.BigEndian.AppendUint32(nil, uint32(len(block)))...)
	f.Add(int8(Snappy), append(framed, block...))
	f.Fuzz(func(t *testing.T, codec int8, src []byte) {
		const limit = 1 << 16
		out, err := decompress(nil, src, Codec(codec), limit)
		if err != nil {
			var e *Error
			require.ErrorAs(t, err, &e)
			return
		}
		require.LessOrEqual(t, len(out), limit)
		again, err := compress(nil, out, Codec(codec))
		require.NoError(t, err)
		back, err := decompress(nil, again, Codec(codec), limit)
		require.NoError(t, err)
		require.True(t, bytes.Equal(out, back))
	})
}
