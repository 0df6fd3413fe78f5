package broker_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/chaos/process"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// These helpers serve fulldisk_test.go until it uses package brokertest.

// Write implements io.Writer.
func (e *ear) Write(line []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lines = append(e.lines, string(line))
	return len(line), nil
}

// ear is a node's log in which a test waits for lines.
type ear struct {
	mu    sync.Mutex
	lines []string
}

func closeBroker(t *testing.T, b *broker.Broker) {
	t.Helper()
	require.NoError(t, b.Close(context.Background()))
	require.Zero(t, b.HeldRequestBytes(), "what requests have claimed comes back")
}

// startOn runs a broker on a file system of the test's own, on free ports.
func startOn(t *testing.T, fsys vfs.FS, change func(*broker.Config)) *broker.Broker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cfg := broker.Config{
		DataDir: "/data", KafkaAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", RaftAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", FS: fsys,
		Logger: zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.ErrorLevel),
	}
	if change != nil {
		change(&cfg)
	}
	b, err := broker.Start(ctx, cfg)
	require.NoError(t, err)
	return b
}

// listen has a node tell its log to an ear as well.
func listen(cfg *broker.Config) *ear {
	e := new(ear)
	cfg.Logger = zerolog.New(e).Level(zerolog.InfoLevel)
	return e
}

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

// count returns how many lines have a text in them.
func (e *ear) count(text string) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.lines {
		if strings.Contains(l, text) {
			n++
		}
	}
	return n
}

// patience is how long a test waits for what must come. On a busy machine clusters take ten
// times as long as on a quiet one, and some tests take half a minute there.
const patience = tier.Timeout

func startTrioWith(t *testing.T, change func(*broker.Config)) *trio {
	t.Helper()
	c := &trio{t: t, b: make([]*broker.Broker, 3)}
	first := freePort(t)
	for i := range 3 {
		cfg := nodeConfig(t)
		cfg.Expect, cfg.Join = 3, []string{first}
		if i == 0 {
			cfg.GossipAddr = first
		}
		change(&cfg)
		c.cfgs = append(c.cfgs, cfg)
	}
	c.start(0, 1, 2)
	t.Cleanup(func() {
		if t.Failed() {
			c.tell()
		}
		c.stopAll()
	})
	return c
}

func (c *trio) stop(i int) {
	if c.b[i] == nil {
		return
	}
	if err := c.b[i].Close(context.Background()); err != nil {
		c.t.Errorf("stop node %d: %v", i, err)
	}
	c.b[i] = nil
}

// start starts nodes at the same time: they need each other.
func (c *trio) start(nodes ...int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	errs := make([]error, len(c.b))
	var wg sync.WaitGroup
	for _, i := range nodes {
		wg.Go(func() { c.b[i], errs[i] = broker.Start(ctx, c.cfgs[i]) })
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(c.t, err)
	}
}

// trio is three brokers of one cluster, each on a directory of its own.
type trio struct {
	t    *testing.T
	cfgs []broker.Config
	b    []*broker.Broker
}

// freePort returns an address for a node that others are told before it runs.
func freePort(t *testing.T) string {
	t.Helper()
	addr, err := process.FreeAddr(rand.New(rand.NewPCG(rand.Uint64(), 0)))
	require.NoError(t, err)
	return addr
}

func nodeConfig(t *testing.T) broker.Config {
	return broker.Config{
		DataDir: t.TempDir(), KafkaAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", RaftAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0",
		DataShardsPerNode: 1, OffsetsPartitions: 3, TailBytes: 16 << 20,
		ShutdownTimeout: time.Minute, // a busy machine needs longer than a node may take
		Logger:          zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.WarnLevel),
	}
}

// tell logs how each node sees the cluster: what a test waited for in vain.
func (c *trio) tell() {
	for i, b := range c.b {
		if b == nil {
			c.t.Logf("node %d does not run", i+1)
			continue
		}
		resp, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + b.Addrs().Admin + "/api/v1/cluster")
		if err != nil {
			c.t.Logf("node %d: %v", i+1, err)
			continue
		}
		var seen adminapi.Cluster
		err = json.NewDecoder(resp.Body).Decode(&seen)
		resp.Body.Close()
		c.t.Logf("node %d: %s, controller %d, %d moves, %q %v", i+1, resp.Status, seen.Controller, len(seen.Moves), seen.Problems, err)
		for _, s := range seen.Shards {
			var members []string
			for _, r := range s.Replicas {
				members = append(members, fmt.Sprintf("%d %s", r.Node, r.Role))
			}
			c.t.Logf("  shard %d (%s, %d partitions): leader %d, term %d, members %v", s.ID, s.Kind, s.Partitions, s.Leader, s.Term, members)
		}
	}
}

// stopAll stops the nodes at the same time: one after the other would hand over what it leads.
func (c *trio) stopAll() {
	var wg sync.WaitGroup
	for i := range c.b {
		wg.Go(func() { c.stop(i) })
	}
	wg.Wait()
}

// newClient returns a client for tests. Nodes of a busy machine say "not yet" more often than clients
// put up with, and a quiet one has no time for their pauses.
func newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.RequestRetries(math.MaxInt32), kgo.RetryTimeout(patience), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.MetadataMinAge(20 * time.Millisecond),
	}, opts...)...)
}

func (c *trio) seeds() kgo.Opt {
	var addrs []string
	for _, b := range c.b {
		if b != nil {
			addrs = append(addrs, b.Addrs().Kafka)
		}
	}
	return kgo.SeedBrokers(addrs...)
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

// settled waits until all brokers name the same leader for each partition of the
// topic, with three replicas in sync.
func (c *trio) settled(ctx context.Context, cl *kgo.Client, topic string) kadm.TopicDetail {
	c.t.Helper()
	var d kadm.TopicDetail
	eventually(c.t, func() bool {
		m, err := kadm.NewClient(cl).Metadata(ctx, topic)
		require.NoError(c.t, err)
		d = m.Topics[topic]
		for _, b := range c.b {
			told := metadataOf(ctx, c.t, cl, b.NodeID(), topic)
			if len(told) != len(d.Partitions) {
				return false
			}
			for _, p := range told {
				if p.Leader < 0 || p.Leader != d.Partitions[p.Partition].Leader || p.LeaderEpoch != d.Partitions[p.Partition].LeaderEpoch || len(p.ISR) != 3 {
					return false
				}
			}
		}
		return len(d.Partitions) > 0
	})
	return d
}

// byNode returns the running broker with that id.
func (c *trio) byNode(node int32) (int, *broker.Broker) {
	for i, b := range c.b {
		if b != nil && b.NodeID() == node {
			return i, b
		}
	}
	c.t.Fatalf("no broker %d", node)
	return 0, nil
}

func metadataOf(ctx context.Context, t *testing.T, cl *kgo.Client, node int32, topic string) []kmsg.MetadataResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	rt := kmsg.NewMetadataRequestTopic()
	rt.Topic = new(topic)
	req.Topics = append(req.Topics, rt)
	return askNode[*kmsg.MetadataResponse](ctx, t, cl, node, req).Topics[0].Partitions
}

// askNode sends one request to one broker. A broker that was started again has
// another port, which the client may not have been told yet.
func askNode[R kmsg.Response](ctx context.Context, t *testing.T, c *kgo.Client, node int32, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Broker(int(node)).RetriableRequest(ctx, req)
	for errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil {
		c.ForceMetadataRefresh()
		resp, err = c.Broker(int(node)).RetriableRequest(ctx, req)
	}
	require.NoError(t, err)
	return resp.(R)
}

func dial(t *testing.T, b *broker.Broker) *raw {
	t.Helper()
	nc, err := net.Dial("tcp", b.Addrs().Kafka)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
	return &raw{t: t, nc: nc.(*net.TCPConn)}
}

func createTopic(t *testing.T, r *raw, name string, configs map[string]string) {
	t.Helper()
	create(r, newTopic(name, 1, configs))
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

func produceOne(r *raw, topic string, partition int32, b []byte) produced {
	r.t.Helper()
	resp := ask[*kmsg.ProduceResponse](r, produceRequest(topic, map[int32][]byte{partition: b}))
	return producedOf(&resp.Topics[0].Partitions[0])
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

// raw is a connection that sends what no client library would.
type raw struct {
	t    *testing.T
	nc   *net.TCPConn
	corr int32
}

type produced struct {
	ErrorCode    int16
	ErrorMessage string
	BaseOffset   int64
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

func producedOf(p *kmsg.ProduceResponseTopicPartition) produced {
	out := produced{ErrorCode: p.ErrorCode, BaseOffset: p.BaseOffset}
	if p.ErrorMessage != nil {
		out.ErrorMessage = *p.ErrorMessage
	}
	return out
}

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

func fetchOne(r *raw, topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchResponseTopicPartition {
	r.t.Helper()
	resp := ask[*kmsg.FetchResponse](r, fetchRequest(topic, partition, offset, wait))
	require.Zero(r.t, resp.ErrorCode)
	return &resp.Topics[0].Partitions[0]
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

// get returns the body of an admin endpoint that answers 200.
func get(t *testing.T, b *broker.Broker, path string) string {
	t.Helper()
	status, body := page(t, b, path)
	require.Equal(t, http.StatusOK, status, "%s", body)
	return body
}

// page returns what an admin endpoint answers.
func page(t *testing.T, b *broker.Broker, path string) (status int, body string) {
	t.Helper()
	resp, err := http.Get("http://" + b.Addrs().Admin + path)
	require.NoError(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(raw)
}
