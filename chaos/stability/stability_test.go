//go:build integration

package stability

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/chaos/cluster"
	"chronik/internal/process"
)

var full = flag.Bool("full", false, "at full size: 100,000 records, 30 seconds of load with 64 and 128 producers")

// suite is a cluster of three that all tests share: each one finds it as the tests
// before have left it.
type suite struct {
	t *testing.T
	c *cluster.Cluster
}

func (s *suite) client(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	return s.clientOf(s.c.Seeds(), opts...)
}

func (s *suite) clientOf(seeds []string, opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...)}, opts...)...)
	require.NoError(s.t, err)
	return cl
}

func (s *suite) create(ctx context.Context, topic string, partitions int32) {
	s.t.Helper()
	cl := s.client()
	defer cl.Close()
	_, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 3, nil, topic)
	require.NoError(s.t, err)
}

// get reads a path of a node's admin address.
func (s *suite) get(ctx context.Context, node int, path string) string {
	s.t.Helper()
	status, body := s.page(ctx, node, path)
	require.Equal(s.t, http.StatusOK, status, "%s", body)
	return body
}

// ready waits until a node is, which it is not while a shard is between leaders.
func (s *suite) ready(ctx context.Context, node int) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		status, _ := s.page(ctx, node, "/ready")
		return status == http.StatusOK
	}, time.Minute, 20*time.Millisecond, "node %d", node)
}

func (s *suite) page(ctx context.Context, node int, path string) (status int, body string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.c.Addr(node, "admin")+path, nil)
	require.NoError(s.t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	return resp.StatusCode, string(raw)
}

// metric returns a metric without labels of a node.
func (s *suite) metric(ctx context.Context, node int, name string) float64 {
	s.t.Helper()
	for line := range strings.Lines(s.get(ctx, node, "/metrics")) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			v, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			require.NoError(s.t, err)
			return v
		}
	}
	s.t.Fatalf("node %d has no metric %s", node, name)
	return 0
}

// Goal: what users do first, and what they do most, works on a cluster: all of it,
// not nearly all of it.
func TestStability(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	dir := t.TempDir()
	binary, err := process.Build(ctx, dir)
	require.NoError(t, err)
	c, err := cluster.Form(ctx, cluster.Options{ClusterOptions: process.ClusterOptions{Binary: binary, Dir: dir, Nodes: 3}})
	require.NoError(t, err)
	defer c.Close()
	for _, step := range []struct {
		name string
		test func(s *suite, ctx context.Context)
	}{
		{"the cluster starts clean", (*suite).startsClean},
		{"all that is produced is consumed, from one address", (*suite).producesAndConsumes},
		{"64 producers at once", func(s *suite, ctx context.Context) { s.load(ctx, 64) }},
		{"128 producers at once", func(s *suite, ctx context.Context) { s.load(ctx, 128) }},
		{"responsive after the load", (*suite).responsive},
		{"no actor is stuck", (*suite).nothingStuck},
		{"the logs are clean", (*suite).logsAreClean},
		{"memory is stable", (*suite).memoryIsStable},
		{"a group reads everything once", (*suite).groupReadsOnce},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.test(&suite{t, c}, ctx) }) {
			t.Fatalf("the tests behind this one would mean nothing\n%s", c.Logs())
		}
	}
}

func (s *suite) startsClean(ctx context.Context) {
	for i := range s.c.Size() {
		s.ready(ctx, i)
		s.get(ctx, i, "/health")
	}
	s.logsAreClean(ctx)
	require.NoError(s.t, s.c.Check(0, 1, 2))
}

// producesAndConsumes writes and reads sets of records with clients that know the
// address of one node only: bootstrap must not matter.
func (s *suite) producesAndConsumes(ctx context.Context) {
	sizes := []int{1000, 5000}
	if *full {
		sizes = append(sizes, 100_000)
	}
	for n, size := range sizes {
		topic := fmt.Sprintf("stability-%d", size)
		s.create(ctx, topic, 3)
		one := []string{s.c.Seeds()[n%3]}
		s.produce(ctx, one, topic, size)
		got := s.consume(ctx, one, topic, size)
		require.Len(s.t, got, size)
		for value, times := range got {
			require.Equal(s.t, 1, times, value)
		}
	}
}

func (s *suite) produce(ctx context.Context, seeds []string, topic string, n int) {
	s.t.Helper()
	cl := s.clientOf(seeds, kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	var failed atomic.Int64
	for i := range n {
		cl.Produce(ctx, kgo.KeyStringRecord(strconv.Itoa(i), fmt.Sprintf("msg-%d", i)), func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Add(1)
			}
		})
	}
	require.NoError(s.t, cl.Flush(ctx))
	require.Zero(s.t, failed.Load())
}

// consume reads n records and counts their values.
func (s *suite) consume(ctx context.Context, seeds []string, topic string, n int) map[string]int {
	s.t.Helper()
	cl := s.clientOf(seeds, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	got := make(map[string]int)
	for read := 0; read < n; {
		fetches := cl.PollFetches(ctx)
		require.NoError(s.t, ctx.Err(), "%d of %d records", read, n)
		require.NoError(s.t, fetches.Err())
		for _, rec := range fetches.Records() {
			got[string(rec.Value)]++
			read++
		}
	}
	return got
}

// load lets producers work at once and demands that each record is acknowledged and
// there.
func (s *suite) load(ctx context.Context, producers int) {
	topic := fmt.Sprintf("stability-load-%d", producers)
	s.create(ctx, topic, 12)
	span := 2 * time.Second
	if *full {
		span = 30 * time.Second
	}
	stop, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	var acked, failed atomic.Int64
	var wg sync.WaitGroup
	value := []byte(strings.Repeat("x", 256))
	for range producers {
		cl := s.client(kgo.MaxBufferedRecords(100))
		defer cl.Close()
		wg.Go(func() {
			for stop.Err() == nil {
				cl.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
					if err != nil {
						failed.Add(1)
					} else {
						acked.Add(1)
					}
				})
			}
			cl.Flush(ctx) // what is not acknowledged is missed below
		})
	}
	wg.Wait()
	require.NoError(s.t, ctx.Err())
	require.Zero(s.t, failed.Load())
	require.Equal(s.t, acked.Load(), s.written(ctx, topic))
	s.t.Logf("%d producers: %d records in %v", producers, acked.Load(), span)
}

// written returns how many records a topic holds.
func (s *suite) written(ctx context.Context, topic string) (n int64) {
	s.t.Helper()
	cl := s.client()
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	require.NoError(s.t, err)
	require.NoError(s.t, ends.Error())
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n
}

func (s *suite) responsive(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := range s.c.Size() {
		one := []string{s.c.Seeds()[i]}
		cl := s.clientOf(one)
		require.NoError(s.t, cl.ProduceSync(ctx, &kgo.Record{Topic: "stability-1000", Value: []byte("after the load")}).FirstErr())
		cl.Close()
	}
}

// nothingStuck asks the nodes themselves: their watchdogs know, and what is in
// flight must come home.
func (s *suite) nothingStuck(ctx context.Context) {
	for i := range s.c.Size() {
		s.get(ctx, i, "/health")
		s.ready(ctx, i)
		require.Eventually(s.t, func() bool { return s.metric(ctx, i, "chronik_conn_request_bytes") == 0 }, time.Minute, 100*time.Millisecond,
			"requests hold bytes although no client is there")
	}
}

// slowTurn is logged of a turn that lasts a tenth of a second, as any may on a busy machine.
// The watchdogs tell of those that do not end.
const slowTurn = "actor blocks its worker"

// logsAreClean finds what no log of a healthy node has.
func (s *suite) logsAreClean(context.Context) {
	lines := bufio.NewScanner(strings.NewReader(s.c.Logs()))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var entry struct{ Level, Message string }
		if json.Unmarshal(lines.Bytes(), &entry) != nil {
			require.True(s.t, lines.Text() == "" || strings.HasPrefix(lines.Text(), "---"), "a line that is no log entry: %s", lines.Text())
			continue
		}
		if entry.Message == slowTurn {
			continue
		}
		require.NotContains(s.t, []string{"error", "fatal", "panic"}, entry.Level, lines.Text())
		require.NotContains(s.t, entry.Message, "bug:")
	}
	require.NoError(s.t, lines.Err())
}

// memoryIsStable repeats a load: what the first one has made of the process, the
// later ones must not add to for ever.
func (s *suite) memoryIsStable(ctx context.Context) {
	if _, err := os.Stat("/proc/self/statm"); err != nil {
		s.t.Skip("the resident size is not known on this system")
	}
	resident := func() (sum float64) {
		for i := range s.c.Size() {
			sum += s.metric(ctx, i, "process_resident_memory_bytes")
		}
		return sum
	}
	s.create(ctx, "stability-memory", 3)
	n := 20_000
	if *full {
		n = 200_000
	}
	round := func() {
		cl := s.client(kgo.DefaultProduceTopic("stability-memory"))
		defer cl.Close()
		for range n {
			cl.Produce(ctx, &kgo.Record{Value: make([]byte, 256)}, nil)
		}
		require.NoError(s.t, cl.Flush(ctx))
	}
	round()
	first := resident()
	for range 4 {
		round()
	}
	grown := resident() - first
	// The tails of partitions may fill up; a leak of what was sent would be more.
	const allowed = 3 * (256 << 20)
	require.Less(s.t, grown, float64(allowed))
	s.t.Logf("resident memory of all nodes: %.0f MB, grown by %.0f MB", first/1e6, grown/1e6)
}

// groupReadsOnce lets a group read everything and commit, and another member find
// nothing more.
func (s *suite) groupReadsOnce(ctx context.Context) {
	const topic, n = "stability-group", 100
	s.create(ctx, topic, 3)
	cl := s.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	for i := range n {
		require.NoError(s.t, cl.ProduceSync(ctx, kgo.StringRecord(fmt.Sprintf("msg-%d", i))).FirstErr())
	}
	member := func() *kgo.Client {
		return s.client(kgo.ConsumerGroup("stability"), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	first := member()
	for read := 0; read < n; {
		fetches := first.PollFetches(ctx)
		require.NoError(s.t, ctx.Err())
		read += fetches.NumRecords()
		require.LessOrEqual(s.t, read, n)
	}
	require.NoError(s.t, first.CommitUncommittedOffsets(ctx))
	first.Close()
	require.NoError(s.t, cl.ProduceSync(ctx, kgo.StringRecord("the next one")).FirstErr())
	second := member()
	defer second.Close()
	fetches := second.PollFetches(ctx)
	for fetches.NumRecords() == 0 && ctx.Err() == nil {
		fetches = second.PollFetches(ctx)
	}
	require.NoError(s.t, ctx.Err())
	require.Equal(s.t, 1, fetches.NumRecords())
	require.Equal(s.t, "the next one", string(fetches.Records()[0].Value), "what the first member has committed does not come again")
}
