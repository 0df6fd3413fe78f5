package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// Three nodes form one cluster. A topic with three replicas keeps taking records
// while each node is stopped and started again, and all of them are read back
// once and in order.
func TestThreeNodesSurviveARollingRestart(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	require.Equal(t, c.Nodes[0].ClusterID(), c.Nodes[1].ClusterID())
	require.Equal(t, c.Nodes[0].ClusterID(), c.Nodes[2].ClusterID())
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, 4, 3, "t")

	work, stop := context.WithCancel(ctx)
	acked := make(brokertest.Acked)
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
			acked[brokertest.PositionOf(r)] = v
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
		brokertest.Eventually(t, func() bool { return count() >= want })
		c.Stop(i)
		want = count() + 50
		brokertest.Eventually(t, func() bool { return count() >= want })
		c.Start(i)
	}
	stop()
	wg.Wait()
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// A node that is stopped answers its clients until they know who leads now: it
// closes no connection on which they still ask for what it led. It takes half a second
// without a question for their last one; where the machine keeps the client waiting for that
// long, the test restarts.
func TestStoppingNodeRedirectsItsClients(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := c.Client()
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	for {
		leader := c.Leader(ctx)
		told, silence := askWhileItStops(t, c, leader)
		if told == 5 {
			return
		}
		require.Greater(t, silence, 400*time.Millisecond, "told %d times, and left alone", told)
		require.NoError(t, ctx.Err())
		c.Start(leader)
	}
}

// askWhileItStops stops a node and asks it for what it led. It returns how often it said that
// it does not lead, five times at most, and the longest time from a question to the next one's end.
func askWhileItStops(t *testing.T, c *brokertest.Cluster, leader int) (told int, silence time.Duration) {
	t.Helper()
	r := brokertest.Dial(t, c.Nodes[leader])
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.Stop(leader) })
	for last := time.Now(); told < 5; {
		asked := time.Now()
		r.Send(brokertest.FetchRequest("t", 0, 0, 0))
		body, err := r.TryReadFrame()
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

// A node that is started later joins by any member's address and is told of all
// topics.
func TestNodeJoinsLater(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	ctx := brokertest.Context(t)
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(ctx, t, cl, 3, 3, "t")
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Join = []string{c.Nodes[2].Addrs().Gossip}
	late := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, late)
	require.Equal(t, c.Nodes[0].ClusterID(), late.ClusterID())
	require.EqualValues(t, 4, late.NodeID())
	admin := kadm.NewClient(brokertest.Client(t, late))
	brokertest.Eventually(t, func() bool {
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
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Expect, cfg.FormTimeout = 3, 300*time.Millisecond
	_, err := broker.Start(t.Context(), cfg)
	require.ErrorContains(t, err, "waiting for 3 new nodes to form a cluster, 1 are here")
	cfg.Expect, cfg.Join, cfg.FormTimeout = 0, []string{brokertest.FreeAddr(t)}, 300*time.Millisecond
	_, err = broker.Start(t.Context(), cfg)
	require.ErrorContains(t, err, "waiting for a node of the cluster to join")
	cfg.Join, cfg.FormTimeout = nil, time.Minute
	b, err := broker.Start(t.Context(), cfg)
	require.NoError(t, err, "the directory can still be used alone")
	brokertest.Stop(t, b)
}

// Members of two clusters never merge, both go on, and who was to join the other says why not.
func TestForeignClusterIsRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	one, err := broker.Start(t.Context(), brokertest.Config(t, brokertest.Small))
	require.NoError(t, err)
	defer brokertest.Stop(t, one)
	cfg := brokertest.Config(t, brokertest.Small)
	two := brokertest.StartConfig(t, cfg)
	brokertest.Stop(t, two)
	cfg.Join = []string{one.Addrs().Gossip}
	two = brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, two)
	require.NotEqual(t, one.ClusterID(), two.ClusterID())
	require.Contains(t, brokertest.AwaitReady(t, two), cfg.Join[0]+" was not joined: another cluster: this node belongs to cluster "+two.ClusterID())
	for _, b := range []*broker.Broker{one, two} {
		m, err := kadm.NewClient(brokertest.Client(t, b)).BrokerMetadata(t.Context())
		require.NoError(t, err)
		require.Len(t, m.Brokers, 1)
	}
}

// A copy of a data directory cannot run beside the original.
func TestCopiedDataDirIsRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	cfg := brokertest.Config(t, brokertest.Small)
	raw, err := os.ReadFile(filepath.Join(c.Configs[2].DataDir, "node.json"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, "node.json"), raw, 0o600))
	cfg.Join = c.Configs[2].Join
	ctx := brokertest.Context(t)
	_, err = broker.Start(ctx, cfg)
	require.ErrorContains(t, err, "node name is taken")
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(ctx, t, cl, 3, 3, "t")
	for i := range 30 {
		r := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", i))}
		require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
	}
}
