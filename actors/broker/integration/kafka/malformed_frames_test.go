package kafka_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/handlers"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// request returns a frame with a valid header and any body. API versions from
// flexible on have a tag section in their header.
func request(key, version int16, flexible bool, body []byte) []byte {
	out := make([]byte, 4)
	out = binary.BigEndian.AppendUint16(out, uint16(key))
	out = binary.BigEndian.AppendUint16(out, uint16(version))
	out = binary.BigEndian.AppendUint32(out, 1)
	out = append(out, 0xff, 0xff) // no client id
	if flexible {
		out = append(out, 0)
	}
	out = append(out, body...)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out
}

// What is no request ends its connection, and that connection alone.
func TestBadBytesEndTheirConnectionOnly(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	defer brokertest.Stop(t, b)
	w := brokertest.NewCanary(t, b)
	huge := []byte{0x7f, 0xff, 0xff, 0xff}
	manyTopics := append([]byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0x3a, 0x98}, huge...) // no transaction, acks, timeout, topics
	for name, bytes := range map[string][]byte{
		"size 2 GiB":                  {0x7f, 0xff, 0xff, 0xff},
		"size negative":               {0xff, 0xff, 0xff, 0xff},
		"size of no header":           {0, 0, 0, 3, 1, 2, 3},
		"an HTTP request":             []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"unknown API":                 request(999, 0, false, nil),
		"negative API":                request(-1, 0, false, nil),
		"version too new":             request(int16(kmsg.Metadata), 99, true, nil),
		"version negative":            request(int16(kmsg.Metadata), -1, false, nil),
		"produce version 2":           request(int16(kmsg.Produce), 2, false, make([]byte, 20)),
		"huge array":                  request(int16(kmsg.Metadata), 1, false, huge),
		"huge compact array":          request(int16(kmsg.Metadata), 9, true, []byte{0xff, 0xff, 0xff, 0xff, 0x07}),
		"endless varint":              request(int16(kmsg.Metadata), 9, true, []byte(strings.Repeat("\xff", 20))),
		"huge string":                 request(int16(kmsg.Metadata), 1, false, []byte{0, 0, 0, 1, 0x7f, 0xff, 'x'}),
		"huge array of topics":        request(int16(kmsg.CreateTopics), 2, false, huge),
		"huge produce":                request(int16(kmsg.Produce), 3, false, manyTopics),
		"huge fetch":                  request(int16(kmsg.Fetch), 4, false, append(make([]byte, 17), huge...)),
		"huge commit":                 request(int16(kmsg.OffsetCommit), 2, false, append([]byte{0, 1, 'g', 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}, huge...)),
		"body cut":                    request(int16(kmsg.FindCoordinator), 0, false, []byte{0, 9, 'x'}),
		"client id beyond the header": {0, 0, 0, 10, 0, 3, 0, 1, 0, 0, 0, 1, 0x7f, 0xff},
	} {
		t.Run(name, func(t *testing.T) {
			r := brokertest.Dial(t, b)
			r.Write(bytes)
			r.RequireClosed()
			w.Check()
		})
	}
}

// A frame that never ends holds its connection only.
func TestTruncatedFrameEndsItsConnectionOnly(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	defer brokertest.Stop(t, b)
	w := brokertest.NewCanary(t, b)
	whole := request(int16(kmsg.Metadata), 1, false, []byte{0xff, 0xff, 0xff, 0xff})
	for n := range whole {
		r := brokertest.Dial(t, b)
		r.Write(whole[:n])
		if n%5 == 0 {
			w.Check() // while the frame is incomplete
		}
		r.TCP.CloseWrite()
		r.RequireClosed()
	}
	w.Check()
}

// Random bytes, and random bodies behind valid headers of every API and
// version, neither end nor block the broker.
func TestRandomBytes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	defer brokertest.Stop(t, b)
	w := brokertest.NewCanary(t, b)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	noise := func(n int) []byte {
		out := make([]byte, rng.IntN(n))
		for i := range out {
			if rng.IntN(3) > 0 { // small numbers get further into a decoder
				out[i] = byte(rng.IntN(4))
			} else {
				out[i] = byte(rng.Uint32())
			}
		}
		return out
	}
	for range 100 {
		r := brokertest.Dial(t, b)
		r.Write(noise(300))
		r.Drain()
	}
	w.Check()
	for _, api := range handlers.Table() {
		for v := api.Min; v <= api.Max; v++ {
			req := kmsg.RequestForKey(int16(api.Key))
			req.SetVersion(v)
			r := brokertest.Dial(t, b)
			for range 3 {
				r.Write(request(int16(api.Key), v, req.IsFlexible(), noise(120)))
			}
			r.Drain()
		}
	}
	w.Check()
}

// ApiVersions in a version too new is answered in version 0 with error 35 and
// the served versions, and the connection goes on (KIP-511).
func TestApiVersionsTooNewIsAnsweredInVersionZero(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CorrelationID = 1
	r.Write(request(int16(kmsg.ApiVersions), 99, true, []byte{2, 'x', 2, 'y', 0}))
	resp := kmsg.NewPtrApiVersionsResponse()
	require.NoError(t, resp.ReadFrom(r.ReadFrame()))
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.ErrorCode)
	require.NotEmpty(t, resp.ApiKeys)
	good := kmsg.NewPtrApiVersionsRequest()
	require.Zero(t, brokertest.Request[*kmsg.ApiVersionsResponse](r, good).ErrorCode)
}

// One record sent synchronously wakes a waiting consumer, however long the
// consumer is ready to wait.
func TestOneRecordWakesAWaitingConsumer(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	defer brokertest.Stop(t, b)
	producer, consumer := brokertest.Dial(t, b), brokertest.Dial(t, b)
	producer.CreateTopic("wake", nil)
	for i := range int64(50) {
		consumer.Send(brokertest.FetchRequest("wake", 0, i, 10*tier.Timeout))
		p := producer.Produce("wake", 0, brokertest.Batch(fmt.Sprint(i)))
		require.Zero(t, p.ErrorCode)
		require.Equal(t, i, p.BaseOffset)
		resp := kmsg.NewPtrFetchResponse()
		resp.SetVersion(11)
		require.NoError(t, resp.ReadFrom(consumer.ReadFrame()))
		require.NotEmpty(t, resp.Topics[0].Partitions[0].RecordBatches)
	}
}
