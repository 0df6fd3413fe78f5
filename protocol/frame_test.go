package protocol

import (
	"bytes"
	"math"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFrameClassesHoldTheirSizes(t *testing.T) {
	pool := new(BufferPool)
	for _, n := range []int{0, 1, 511, 512, 513, 1024, 1025, 1 << 20, 1<<20 + 1, 1 << 23, 1<<23 + 1} {
		f := pool.Get(n)
		require.Len(t, f.Bytes(), n)
		require.GreaterOrEqual(t, f.Cap(), n)
		if n > 512 && n <= 1<<23 {
			require.Less(t, f.Cap(), 2*n)
		}
		f.Release()
	}
	require.Equal(t, 0, frameClass(512))
	require.Equal(t, 1, frameClass(513))
	require.Equal(t, frameClasses-1, frameClass(1<<23))
	require.Equal(t, -1, frameClass(1<<23+1))
}

// The memory must not be handed out again while somebody still holds it.
func TestFrameLivesUntilItsRelease(t *testing.T) {
	pool := new(BufferPool)
	f := pool.Get(100)
	copy(f.Bytes(), "held")
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			other := pool.Get(100)
			clear(other.Bytes())
			other.Release()
			if string(f.Bytes()[:4]) != "held" {
				t.Error("content changed while held")
			}
		})
	}
	wg.Wait()
	f.Release()
	require.Panics(t, f.Release)
}

func TestHeadersRoundTrip(t *testing.T) {
	cases := []RequestHeader{
		{Key: Produce, Version: 3, CorrelationID: 1, ClientID: []byte("client")},
		{Key: Produce, Version: 9, CorrelationID: -1, ClientID: []byte{}},
		{Key: Fetch, Version: 12, CorrelationID: math.MaxInt32},
		{Key: ApiVersions, Version: 3, CorrelationID: 7, ClientID: []byte("c")},
		{Key: ApiVersions, Version: 99, CorrelationID: 7, ClientID: []byte("c")},
		{Key: SaslHandshake, Version: 1, CorrelationID: 7},
		{Key: controlledShutdown, Version: 0, CorrelationID: 8},
		{Key: 12345, Version: 1, CorrelationID: 9, ClientID: []byte("odd")},
	}
	for _, want := range cases {
		in := append(AppendRequestHeader(nil, want), "body"...)
		got, body, err := ParseRequestHeader(in)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, "body", string(body))
		for n := range len(in) - len("body") {
			_, _, err = ParseRequestHeader(in[:n])
			require.ErrorIs(t, err, ErrMalformed, "%v cut at %d", want, n)
		}
	}
}

func TestRequestHeaderSkipsTaggedFieldsWithinBounds(t *testing.T) {
	h := AppendRequestHeader(nil, RequestHeader{Key: Metadata, Version: 12, ClientID: []byte("c")})
	h = h[:len(h)-1]
	good := append(bytes.Clone(h), 2, 0, 1, 'x', 5, 0, 'B')
	_, body, err := ParseRequestHeader(good)
	require.NoError(t, err)
	require.Equal(t, "B", string(body))
	for _, tags := range [][]byte{
		{0xff, 0xff, 0xff, 0xff, 0x0f}, // 2^32-1 tags
		{1, 0, 0xff, 0xff, 0xff, 0xff, 0x0f, 'x'},
		{0x80, 0x80, 0x80, 0x80, 0x80, 0x00},
		{3, 0, 0},
	} {
		_, _, err = ParseRequestHeader(append(bytes.Clone(h), tags...))
		require.ErrorIs(t, err, ErrMalformed)
	}
}

// kmsg's client side writes the same request headers and reads our responses.
func TestHeadersMatchTheOracle(t *testing.T) {
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("me"))
	for key := range APIKey(len(apiFacts)) {
		req := kmsg.RequestForKey(int16(key))
		require.NotNil(t, req, "key %d", key)
		for v := int16(0); v <= req.MaxVersion(); v++ {
			req.SetVersion(v)
			require.Equal(t, req.IsFlexible(), key.Flexible(v), "%v v%d", key, v)
			if key == controlledShutdown && v == 0 {
				continue // kmsg writes a client id here
			}
			frame := formatter.AppendRequest(nil, req, 42)
			h, body, err := ParseRequestHeader(frame[4:])
			require.NoError(t, err)
			require.Equal(t, RequestHeader{Key: key, Version: v, CorrelationID: 42, ClientID: []byte("me")}, h)
			require.Equal(t, req.AppendTo(nil), append([]byte(nil), body...))

			want := 4
			if req.IsFlexible() && key != ApiVersions {
				want = 5
			}
			require.Len(t, AppendResponseHeader(nil, key, v, 42), want, "%v v%d", key, v)
		}
	}
}

func TestAPIKeyNames(t *testing.T) {
	require.Equal(t, "Produce", Produce.String())
	require.Equal(t, "InitProducerId", InitProducerId.String())
	require.Equal(t, "API(-1)", APIKey(-1).String())
	require.Equal(t, "API(95)", APIKey(95).String())
	_, ok := SaslHandshake.FlexibleFrom()
	require.False(t, ok)
}

func FuzzParseRequestHeader(f *testing.F) {
	f.Add(AppendRequestHeader(nil, RequestHeader{Key: Metadata, Version: 12, ClientID: []byte("c")}))
	f.Add(AppendRequestHeader(nil, RequestHeader{Key: Produce, Version: 7}))
	f.Fuzz(func(t *testing.T, frame []byte) {
		h, body, err := ParseRequestHeader(frame)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(body), len(frame))
		again, _, err := ParseRequestHeader(AppendRequestHeader(nil, h))
		require.NoError(t, err)
		require.Equal(t, h, again)
	})
}
