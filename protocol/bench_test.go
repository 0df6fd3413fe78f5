package protocol

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/internal/tier"
)

func produceBody(version int16, partitions, size int) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks = version, -1
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.TopicID = "orders", [16]byte{1}
	for i := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = int32(i), make([]byte, size)
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req.AppendTo(nil)
}

func fetchBody(version int16, partitions int) []byte {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.Rack = version, "rack"
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = "orders", [16]byte{1}
	for i := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.HighWatermark = int32(i), 100, 99
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "old", Partitions: []int32{1, 2}}}
	return req.AppendTo(nil)
}

func fetchResponseOf(partitions, size int) *FetchResponse {
	t := FetchTopicResponse{Name: []byte("orders"), ID: [16]byte{1}}
	records := make([]byte, size)
	for i := range partitions {
		t.Partitions = append(t.Partitions, FetchPartitionResponse{Index: int32(i), Records: [][]byte{records}})
	}
	return &FetchResponse{Topics: []FetchTopicResponse{t}}
}

// Once warm, a connection decodes and answers Produce and Fetch at every version
// without allocating.
func TestHotPathsDoNotAllocate(t *testing.T) {
	check := func(name string, fn func()) {
		t.Helper()
		require.Zero(t, testing.AllocsPerRun(100, fn), name)
	}
	var produce ProduceRequest
	presp := &ProduceResponse{Topics: []ProduceTopicResponse{{Name: []byte("orders"), Partitions: make([]ProducePartitionResponse, 10)}}}
	out := make([]byte, 0, 4096)
	for v := ProduceMinVersion; v <= ProduceMaxVersion; v++ {
		body := produceBody(v, 10, 100)
		check(fmt.Sprint("produce request v", v), func() {
			if err := DecodeProduceRequest(&produce, v, body); err != nil {
				t.Error(err)
			}
		})
		check(fmt.Sprint("produce response v", v), func() {
			out = AppendResponseHeader(out[:0], Produce, v, 1)
			out = AppendProduceResponse(out, v, presp)
		})
	}
	var fetch FetchRequest
	var e FetchResponseEncoder
	fresp := fetchResponseOf(10, 100)
	for v := FetchMinVersion; v <= FetchMaxVersion; v++ {
		body := fetchBody(v, 10)
		check(fmt.Sprint("fetch request v", v), func() {
			if err := DecodeFetchRequest(&fetch, v, body); err != nil {
				t.Error(err)
			}
		})
		check(fmt.Sprint("fetch response v", v), func() {
			if _, err := e.Encode(1, v, fresp); err != nil {
				t.Error(err)
			}
		})
	}
	frame := AppendRequestHeader(nil, RequestHeader{Key: Fetch, Version: 12, ClientID: []byte("c")})
	check("request header", func() {
		if _, _, err := ParseRequestHeader(frame); err != nil {
			t.Error(err)
		}
	})
}

// A request struct must not keep what one wide request needed, nor the last frame.
func TestDecodersForgetWideRequests(t *testing.T) {
	var r ProduceRequest
	require.NoError(t, DecodeProduceRequest(&r, 12, produceBody(12, 3*maxKeptElements, 1)))
	require.Greater(t, cap(r.partitions), maxKeptElements)
	require.NoError(t, DecodeProduceRequest(&r, 12, produceBody(12, 1, 1)))
	require.Less(t, cap(r.partitions), maxKeptElements)

	require.NoError(t, DecodeProduceRequest(&r, 12, produceBody(12, 8, 1)))
	require.NoError(t, DecodeProduceRequest(&r, 12, produceBody(12, 1, 1)))
	for _, p := range r.partitions[1:cap(r.partitions)] {
		require.Nil(t, p.Records)
	}
}

func TestDecodersRefuseOtherVersions(t *testing.T) {
	for _, v := range []int16{-1, 0, 2, 14} {
		err := DecodeProduceRequest(&ProduceRequest{}, v, nil)
		require.ErrorIs(t, err, ErrUnsupportedVersion)
		var ve *VersionError
		require.ErrorAs(t, err, &ve)
	}
	for _, v := range []int16{-1, 3, 19} {
		require.ErrorIs(t, DecodeFetchRequest(&FetchRequest{}, v, nil), ErrUnsupportedVersion)
	}
}

// The smallest elements that fill a frame: memory stays a small multiple of it.
func TestHotDecodersBoundMemory(t *testing.T) {
	tier.Integration(t)
	const size = 256 << 10 / (memoryFactor * memoryFactor)
	for v := ProduceMinVersion; v <= ProduceMaxVersion; v++ {
		for name, body := range hostileBodies(Produce, v, size) {
			var r ProduceRequest
			n := allocatedBytes(func() { _ = DecodeProduceRequest(&r, v, body) })
			require.LessOrEqual(t, n, uint64(memoryFactor*MaxDecodeAmplification*len(body)), "v%d %s", v, name)
		}
	}
	for v := FetchMinVersion; v <= FetchMaxVersion; v++ {
		for name, body := range hostileBodies(Fetch, v, size) {
			var r FetchRequest
			n := allocatedBytes(func() { _ = DecodeFetchRequest(&r, v, body) })
			require.LessOrEqual(t, n, uint64(memoryFactor*MaxDecodeAmplification*len(body)), "v%d %s", v, name)
		}
	}
}

func BenchmarkHotDecodeProduce(b *testing.B) {
	for _, partitions := range []int{1, 100} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			body := produceBody(13, partitions, 1024)
			var r ProduceRequest
			b.ReportAllocs()
			for b.Loop() {
				if err := DecodeProduceRequest(&r, 13, body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkHotDecodeFetch(b *testing.B) {
	body := fetchBody(18, 1000)
	var r FetchRequest
	b.ReportAllocs()
	for b.Loop() {
		if err := DecodeFetchRequest(&r, 18, body); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkHotEncodeFetch(b *testing.B) {
	resp := fetchResponseOf(100, 10<<10)
	var e FetchResponseEncoder
	b.ReportAllocs()
	b.SetBytes(100 * 10 << 10)
	for b.Loop() {
		if _, err := e.Encode(1, 17, resp); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCheckRequest(b *testing.B) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	for i := range 100 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint("topic-", i))})
	}
	body := req.AppendTo(nil)
	b.ReportAllocs()
	b.SetBytes(int64(len(body)))
	for b.Loop() {
		if err := CheckRequest(Metadata, 12, body); err != nil {
			b.Fatal(err)
		}
	}
}
