package broker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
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
)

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

func startTrio(t *testing.T) *trio {
	t.Helper()
	return startTrioWith(t, func(*broker.Config) {})
}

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

// joiner returns the configuration of one more node.
func (c *trio) joiner() broker.Config {
	cfg := nodeConfig(c.t)
	cfg.Join = []string{c.b[0].Addrs().Gossip}
	return cfg
}

// stopAll stops the nodes at the same time: one after the other would hand over what it leads.
func (c *trio) stopAll() {
	var wg sync.WaitGroup
	for i := range c.b {
		wg.Go(func() { c.stop(i) })
	}
	wg.Wait()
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

func (c *trio) seeds() kgo.Opt {
	var addrs []string
	for _, b := range c.b {
		if b != nil {
			addrs = append(addrs, b.Addrs().Kafka)
		}
	}
	return kgo.SeedBrokers(addrs...)
}

// Three nodes form one cluster. A topic with three replicas keeps taking records
// while each node is stopped and started again, and all of them are read back
// once and in order.
func TestThreeNodesSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	require.Equal(t, c.b[0].ClusterID(), c.b[1].ClusterID())
	require.Equal(t, c.b[0].ClusterID(), c.b[2].ClusterID())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := newClient(c.seeds(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	_, err = createWithin(ctx, kadm.NewClient(cl), 4, 3, nil, "t")
	require.NoError(t, err)

	work, stop := context.WithCancel(ctx)
	acked := make(map[spot]string)
	var mu sync.Mutex
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; work.Err() == nil; i++ {
			v := fmt.Sprintf("v%d", i)
			r := &kgo.Record{Topic: "t", Value: []byte(v)}
			if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Errorf("produce %s: %v", v, err)
				return
			}
			mu.Lock()
			acked[spot{r.Partition, r.Offset}] = v
			mu.Unlock()
		}
	})
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acked)
	}
	for i := range 3 {
		want := count() + 50
		eventually(t, func() bool { return count() >= want })
		c.stop(i)
		want = count() + 50
		eventually(t, func() bool { return count() >= want })
		c.start(i)
	}
	stop()
	wg.Wait()
	readAll(ctx, t, c.seeds(), acked)
}

// A node that is stopped answers its clients until they know who leads now: it
// closes no connection on which they still ask for what it led. It takes half a second
// without a question for their last one; where the machine keeps the client waiting for that
// long, the test begins anew.
func TestStoppingNodeRedirectsItsClients(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := newClient(c.seeds())
	require.NoError(t, err)
	defer cl.Close()
	_, err = createWithin(ctx, kadm.NewClient(cl), 1, 3, nil, "t")
	require.NoError(t, err)
	for {
		leader := leaderOf(ctx, t, c)
		told, silence := askWhileItStops(t, c, leader)
		if told == 5 {
			return
		}
		require.Greater(t, silence, 400*time.Millisecond, "told %d times, and left alone", told)
		require.NoError(t, ctx.Err())
		c.start(leader)
	}
}

// askWhileItStops stops a node and asks it for what it led. It returns how often it said that
// it does not lead, five times at most, and the longest time from a question to the next one's end.
func askWhileItStops(t *testing.T, c *trio, leader int) (told int, silence time.Duration) {
	t.Helper()
	r := dial(t, c.b[leader])
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.stop(leader) })
	for last := time.Now(); told < 5; {
		asked := time.Now()
		r.send(fetchRequest("t", 0, 0, 0))
		body, err := r.frameOrEnd()
		silence, last = max(silence, time.Since(last)), asked
		if err != nil {
			break
		}
		var resp kmsg.FetchResponse
		resp.SetVersion(11)
		require.NoError(t, resp.ReadFrom(body))
		if resp.Topics[0].Partitions[0].ErrorCode == kerr.NotLeaderForPartition.Code {
			told++
		}
	}
	return told, silence
}

// readAll reads the topic t and compares it with what was acknowledged.
func readAll(ctx context.Context, t *testing.T, seeds kgo.Opt, acked map[spot]string) {
	t.Helper()
	cl, err := newClient(seeds, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
	defer cl.Close()
	got := make(map[spot]string)
	values := make(map[string]bool)
	for len(got) < len(acked) {
		fs := cl.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "read %d of %d", len(got), len(acked))
		fs.EachRecord(func(r *kgo.Record) {
			require.False(t, values[string(r.Value)], "%s twice", r.Value)
			values[string(r.Value)] = true
			got[spot{r.Partition, r.Offset}] = string(r.Value)
		})
	}
	require.Equal(t, acked, got)
}

// A node that is started later joins by any member's address and is told of all
// topics.
func TestNodeJoinsLater(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl := client(t, c.b[0])
	_, err := createWithin(ctx, kadm.NewClient(cl), 3, 3, nil, "t")
	require.NoError(t, err)
	cfg := nodeConfig(t)
	cfg.Join = []string{c.b[2].Addrs().Gossip}
	late, err := broker.Start(ctx, cfg)
	require.NoError(t, err)
	defer closeBroker(t, late)
	require.Equal(t, c.b[0].ClusterID(), late.ClusterID())
	require.EqualValues(t, 4, late.NodeID())
	admin := kadm.NewClient(client(t, late))
	eventually(t, func() bool {
		m, err := admin.Metadata(ctx, "t")
		require.NoError(t, err)
		leaders := 0
		for _, p := range m.Topics["t"].Partitions {
			if p.Leader > 0 {
				leaders++
			}
		}
		return len(m.Brokers) == 4 && leaders == 3
	}, "the newcomer knows brokers and leaders")
}

// A node that waits in vain says for what, and leaves nothing behind that would
// bind it.
func TestExpectedNodesThatNeverComeAreNamed(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	cfg := nodeConfig(t)
	cfg.Expect, cfg.FormTimeout = 3, 300*time.Millisecond
	_, err := broker.Start(t.Context(), cfg)
	require.ErrorContains(t, err, "waiting for 3 new nodes to form a cluster, 1 are here")
	cfg.Expect, cfg.Join, cfg.FormTimeout = 0, []string{freePort(t)}, 300*time.Millisecond
	_, err = broker.Start(t.Context(), cfg)
	require.ErrorContains(t, err, "waiting for a node of the cluster to join")
	cfg.Join, cfg.FormTimeout = nil, time.Minute
	b, err := broker.Start(t.Context(), cfg)
	require.NoError(t, err, "the directory can still be used alone")
	closeBroker(t, b)
}

// Members of two clusters never merge, both go on, and who was to join the other says why not.
func TestForeignClusterIsRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	one, err := broker.Start(t.Context(), nodeConfig(t))
	require.NoError(t, err)
	defer closeBroker(t, one)
	cfg := nodeConfig(t)
	two, err := broker.Start(t.Context(), cfg)
	require.NoError(t, err)
	closeBroker(t, two)
	cfg.Join = []string{one.Addrs().Gossip}
	two, err = broker.Start(t.Context(), cfg)
	require.NoError(t, err)
	defer closeBroker(t, two)
	require.NotEqual(t, one.ClusterID(), two.ClusterID())
	require.Contains(t, ready(t, two), cfg.Join[0]+" was not joined: another cluster: this node belongs to cluster "+two.ClusterID())
	for _, b := range []*broker.Broker{one, two} {
		m, err := kadm.NewClient(client(t, b)).BrokerMetadata(t.Context())
		require.NoError(t, err)
		require.Len(t, m.Brokers, 1)
	}
}

// A copy of a data directory cannot run beside the original.
func TestCopiedDataDirIsRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	cfg := nodeConfig(t)
	raw, err := os.ReadFile(filepath.Join(c.cfgs[2].DataDir, "node.json"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, "node.json"), raw, 0o600))
	cfg.Join = c.cfgs[2].Join
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err = broker.Start(ctx, cfg)
	require.ErrorContains(t, err, "node name is taken")
	cl := client(t, c.b[0])
	_, err = createWithin(ctx, kadm.NewClient(cl), 3, 3, nil, "t")
	require.NoError(t, err)
	for i := range 30 {
		r := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", i))}
		require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
	}
}
