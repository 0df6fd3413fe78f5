package broker_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/serve/handlers"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// patience is how long a test waits for what must come. On a busy machine clusters take ten
// times as long as on a quiet one, and some tests take half a minute there.
const patience = tier.Timeout

// eventually waits for a condition. That may fail the test, which then ends at once.
func eventually(t testing.TB, condition func() bool, what ...any) {
	t.Helper()
	for began := time.Now(); ; {
		asked := time.Now()
		if condition() {
			return
		}
		if time.Since(began) > patience {
			require.Fail(t, "what must come does not", what...)
		}
		time.Sleep(max(5*time.Millisecond, time.Since(asked))) // whom it asks has other work
	}
}

// raw is a connection that sends what no client library would.
type raw struct {
	t    *testing.T
	nc   *net.TCPConn
	corr int32
}

func dial(t *testing.T, b *broker.Broker) *raw {
	t.Helper()
	nc, err := net.Dial("tcp", b.Addrs().Kafka)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
	return &raw{t: t, nc: nc.(*net.TCPConn)}
}

// write sends bytes. The broker may close the connection meanwhile.
func (r *raw) write(b []byte) { r.nc.Write(b) }

// send sends a request.
func (r *raw) send(req kmsg.Request) {
	r.t.Helper()
	r.corr++
	_, err := r.nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("raw")).AppendRequest(nil, req, r.corr))
	require.NoError(r.t, err)
}

// frame reads one response and returns what follows the correlation id.
func (r *raw) frame() []byte {
	r.t.Helper()
	body, err := r.frameOrEnd()
	require.NoError(r.t, err)
	return body
}

// frameOrEnd is frame for a connection that the broker may close before it answers.
func (r *raw) frameOrEnd() ([]byte, error) {
	r.t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(r.nc, size[:]); err != nil {
		return nil, err
	}
	buf := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r.nc, buf)
	require.NoError(r.t, err)
	require.Equal(r.t, r.corr, int32(binary.BigEndian.Uint32(buf)))
	return buf[4:], nil
}

// ask sends a request and returns its response.
func ask[R kmsg.Response](r *raw, req kmsg.Request) R {
	r.t.Helper()
	r.send(req)
	body := r.frame()
	resp := req.ResponseKind()
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		require.Zero(r.t, body[0], "header tags")
		body = body[1:]
	}
	require.NoError(r.t, resp.ReadFrom(body))
	return resp.(R)
}

// expectClosed demands that the broker closes the connection, and that it
// sends nothing before.
func (r *raw) expectClosed() {
	r.t.Helper()
	n, err := r.nc.Read(make([]byte, 1))
	require.Zero(r.t, n, "the broker answered")
	require.Error(r.t, err)
	require.NotErrorIs(r.t, err, os.ErrDeadlineExceeded, "the connection is still open")
}

// drain ends the sending side and reads until the broker closes the connection.
func (r *raw) drain() {
	r.t.Helper()
	r.nc.CloseWrite()
	_, err := io.Copy(io.Discard, r.nc)
	require.NotErrorIs(r.t, err, os.ErrDeadlineExceeded, "the connection is still open")
}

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

// witness is an innocent client beside the bad ones.
type witness struct {
	t *testing.T
	r *raw
	n int64
}

const witnessTopic = "witness"

func newWitness(t *testing.T, b *broker.Broker) *witness {
	t.Helper()
	w := &witness{t: t, r: dial(t, b)}
	createTopic(t, w.r, witnessTopic, nil)
	return w
}

// serves demands that the connection opened at the beginning still works, that
// a record is written at the next offset and read back.
func (w *witness) serves() {
	w.t.Helper()
	require.NoError(w.t, w.r.nc.SetDeadline(time.Now().Add(patience)))
	p := produceOne(w.r, witnessTopic, 0, records("x"))
	require.Zero(w.t, p.ErrorCode, p.ErrorMessage)
	require.Equal(w.t, w.n, p.BaseOffset)
	got := fetchOne(w.r, witnessTopic, 0, w.n, 0)
	require.Zero(w.t, got.ErrorCode)
	require.NotEmpty(w.t, got.RecordBatches)
	w.n++
}

func createTopic(t *testing.T, r *raw, name string, configs map[string]string) {
	t.Helper()
	create(r, newTopic(name, 1, configs))
}

// create creates topics. On a busy machine that may take longer than one request.
func create(r *raw, topics ...kmsg.CreateTopicsRequestTopic) {
	r.t.Helper()
	for late := false; ; late = true {
		again := false
		for _, topic := range ask[*kmsg.CreateTopicsResponse](r, createTopics(5, topics...)).Topics {
			switch {
			case topic.ErrorCode == kerr.RequestTimedOut.Code:
				again = true
			case !late || topic.ErrorCode != kerr.TopicAlreadyExists.Code:
				require.Zero(r.t, topic.ErrorCode, topic.ErrorMessage)
			}
		}
		if !again {
			return
		}
	}
}

func newTopic(name string, partitions int32, configs map[string]string) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, -1
	for k, v := range configs {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = k, new(v)
		topic.Configs = append(topic.Configs, c)
	}
	return topic
}

func createTopics(version int16, topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(version)
	req.TimeoutMillis, req.Topics = 15_000, topics
	return req
}

// records returns a batch of one record per value.
func records(values ...string) []byte {
	b := batch.NewBuilder(batch.Options{})
	for _, v := range values {
		if err := b.Append(time.Now().UnixMilli(), nil, []byte(v)); err != nil {
			panic(err)
		}
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

func produceRequest(topic string, partitions map[int32][]byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(9)
	req.Acks, req.TimeoutMillis = -1, 15_000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	for i, b := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = i, b
		rt.Partitions = append(rt.Partitions, p)
	}
	req.Topics = append(req.Topics, rt)
	return req
}

type produced struct {
	ErrorCode    int16
	ErrorMessage string
	BaseOffset   int64
}

func producedOf(p *kmsg.ProduceResponseTopicPartition) produced {
	out := produced{ErrorCode: p.ErrorCode, BaseOffset: p.BaseOffset}
	if p.ErrorMessage != nil {
		out.ErrorMessage = *p.ErrorMessage
	}
	return out
}

func produceOne(r *raw, topic string, partition int32, b []byte) produced {
	r.t.Helper()
	resp := ask[*kmsg.ProduceResponse](r, produceRequest(topic, map[int32][]byte{partition: b}))
	return producedOf(&resp.Topics[0].Partitions[0])
}

func fetchRequest(topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.SetVersion(11)
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, 16<<20
	req.SessionEpoch = -1
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic = topic
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes, fp.CurrentLeaderEpoch = partition, offset, 1<<20, -1
	ft.Partitions = append(ft.Partitions, fp)
	req.Topics = append(req.Topics, ft)
	return req
}

func fetchOne(r *raw, topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchResponseTopicPartition {
	r.t.Helper()
	resp := ask[*kmsg.FetchResponse](r, fetchRequest(topic, partition, offset, wait))
	require.Zero(r.t, resp.ErrorCode)
	return &resp.Topics[0].Partitions[0]
}

// What is no request ends its connection, and that connection alone.
func TestBadBytesEndTheirConnectionOnly(t *testing.T) {
	t.Parallel()
	b := startOn(t, vfs.NewMem(1), nil)
	defer closeBroker(t, b)
	w := newWitness(t, b)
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
			r := dial(t, b)
			r.write(bytes)
			r.expectClosed()
			w.serves()
		})
	}
}

// A frame that never ends holds its connection only.
func TestTruncatedFrameEndsItsConnectionOnly(t *testing.T) {
	t.Parallel()
	b := startOn(t, vfs.NewMem(1), nil)
	defer closeBroker(t, b)
	w := newWitness(t, b)
	whole := request(int16(kmsg.Metadata), 1, false, []byte{0xff, 0xff, 0xff, 0xff})
	for n := range whole {
		r := dial(t, b)
		r.write(whole[:n])
		if n%5 == 0 {
			w.serves() // while the frame is incomplete
		}
		r.nc.CloseWrite()
		r.expectClosed()
	}
	w.serves()
}

// Random bytes, and random bodies behind valid headers of every API and
// version, neither end nor block the broker.
func TestRandomBytes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	b := startOn(t, vfs.NewMem(1), nil)
	defer closeBroker(t, b)
	w := newWitness(t, b)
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
		r := dial(t, b)
		r.write(noise(300))
		r.drain()
	}
	w.serves()
	for _, api := range handlers.Table() {
		for v := api.Min; v <= api.Max; v++ {
			req := kmsg.RequestForKey(int16(api.Key))
			req.SetVersion(v)
			r := dial(t, b)
			for range 3 {
				r.write(request(int16(api.Key), v, req.IsFlexible(), noise(120)))
			}
			r.drain()
		}
	}
	w.serves()
}

// ApiVersions in a version too new is answered in version 0 with error 35 and
// the served versions, and the connection goes on (KIP-511).
func TestApiVersionsTooNewIsAnsweredInVersionZero(t *testing.T) {
	t.Parallel()
	b := startOn(t, vfs.NewMem(1), nil)
	defer closeBroker(t, b)
	r := dial(t, b)
	r.corr = 1
	r.write(request(int16(kmsg.ApiVersions), 99, true, []byte{2, 'x', 2, 'y', 0}))
	resp := kmsg.NewPtrApiVersionsResponse()
	require.NoError(t, resp.ReadFrom(r.frame()))
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.ErrorCode)
	require.NotEmpty(t, resp.ApiKeys)
	good := kmsg.NewPtrApiVersionsRequest()
	require.Zero(t, ask[*kmsg.ApiVersionsResponse](r, good).ErrorCode)
}

// One record sent synchronously wakes a waiting consumer, however long the
// consumer is ready to wait.
func TestOneRecordWakesAWaitingConsumer(t *testing.T) {
	t.Parallel()
	b := startOn(t, vfs.NewMem(1), nil)
	defer closeBroker(t, b)
	producer, consumer := dial(t, b), dial(t, b)
	createTopic(t, producer, "wake", nil)
	for i := range int64(50) {
		consumer.send(fetchRequest("wake", 0, i, 10*patience))
		p := produceOne(producer, "wake", 0, records(fmt.Sprint(i)))
		require.Zero(t, p.ErrorCode)
		require.Equal(t, i, p.BaseOffset)
		resp := kmsg.NewPtrFetchResponse()
		resp.SetVersion(11)
		require.NoError(t, resp.ReadFrom(consumer.frame()))
		require.NotEmpty(t, resp.Topics[0].Partitions[0].RecordBatches)
	}
}
