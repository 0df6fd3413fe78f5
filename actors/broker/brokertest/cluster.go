package brokertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/protocol/adminapi"
)

// Cluster is a set of nodes that a test starts and stops by index. An index is not a node id.
type Cluster struct {
	Configs []broker.Config  // a change takes effect when the node next starts
	Nodes   []*broker.Broker // nil while the node is stopped

	t testing.TB
}

// NewCluster returns a cluster with one node per configuration, none of which is started. When
// the test ends, the running nodes are stopped; if it has failed, their state is logged first.
func NewCluster(t testing.TB, cfgs ...broker.Config) *Cluster {
	c := &Cluster{t: t, Configs: cfgs, Nodes: make([]*broker.Broker, len(cfgs))}
	t.Cleanup(func() {
		if t.Failed() {
			c.logState()
		}
		c.StopAll()
	})
	return c
}

// StartCluster bootstraps a cluster of n [Small] nodes. The options are called for each node in
// index order. The first node has a fixed gossip address, through which the others join.
func StartCluster(t testing.TB, n int, opts ...Option) *Cluster {
	t.Helper()
	seed := FreeAddr(t)
	cfgs, all := make([]broker.Config, n), make([]int, n)
	for i := range n {
		cfgs[i], all[i] = Config(t, Small), i
		cfgs[i].Expect, cfgs[i].Join = n, []string{seed}
		if i == 0 {
			cfgs[i].GossipAddr = seed
		}
		for _, opt := range opts {
			opt(&cfgs[i])
		}
	}
	c := NewCluster(t, cfgs...)
	c.Start(all...)
	return c
}

// Start starts nodes concurrently, because they may need each other for a quorum.
func (c *Cluster) Start(nodes ...int) {
	c.t.Helper()
	errs := make([]error, len(c.Nodes))
	var wg sync.WaitGroup
	for _, i := range nodes {
		wg.Go(func() { c.Nodes[i], errs[i] = start(c.t, &c.Configs[i]) })
	}
	wg.Wait()
	require.NoError(c.t, errors.Join(errs...))
}

// Stop shuts a node down gracefully, if it runs. It may be called from any goroutine.
func (c *Cluster) Stop(i int) {
	if c.Nodes[i] == nil {
		return
	}
	if err := c.Nodes[i].Close(context.Background()); err != nil {
		c.t.Errorf("stop node %d: %v", i, err)
	}
	c.Nodes[i] = nil
}

// StopAll stops all nodes concurrently, so that none spends time on transferring leadership.
func (c *Cluster) StopAll() {
	var wg sync.WaitGroup
	for i := range c.Nodes {
		wg.Go(func() { c.Stop(i) })
	}
	wg.Wait()
}

// Restart stops a node and starts it again.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Stop(i)
	c.Start(i)
}

// JoinConfig returns the configuration of an additional node that joins through the first one.
func (c *Cluster) JoinConfig() broker.Config {
	cfg := Config(c.t, Small)
	cfg.Join = []string{c.Nodes[0].Addrs().Gossip}
	return cfg
}

// Seeds returns the client option that names the running nodes as bootstrap servers.
func (c *Cluster) Seeds() kgo.Opt {
	var addrs []string
	for _, b := range c.Nodes {
		if b != nil {
			addrs = append(addrs, b.Addrs().Kafka)
		}
	}
	return kgo.SeedBrokers(addrs...)
}

// Client returns a [NewClient] for the running nodes. It is closed when the test ends.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return seededClient(c.t, c.Seeds(), opts)
}

// ByID returns the index and the broker of the running node with the given node id.
func (c *Cluster) ByID(node int32) (int, *broker.Broker) {
	for i, b := range c.Nodes {
		if b != nil && b.NodeID() == node {
			return i, b
		}
	}
	c.t.Fatalf("no broker %d", node)
	return 0, nil
}

// AwaitInSync waits until all nodes report the same leader for each partition of the topic, with
// every node in sync. All nodes must be running.
func (c *Cluster) AwaitInSync(ctx context.Context, cl *kgo.Client, topic string) kadm.TopicDetail {
	c.t.Helper()
	var d kadm.TopicDetail
	Eventually(c.t, func() bool {
		m, err := kadm.NewClient(cl).Metadata(ctx, topic)
		require.NoError(c.t, err)
		d = m.Topics[topic]
		for _, b := range c.Nodes {
			reported := PartitionsAt(ctx, c.t, cl, b.NodeID(), topic)
			if len(reported) != len(d.Partitions) {
				return false
			}
			for _, p := range reported {
				if p.Leader < 0 || p.Leader != d.Partitions[p.Partition].Leader || p.LeaderEpoch != d.Partitions[p.Partition].LeaderEpoch || len(p.ISR) != len(c.Nodes) {
					return false
				}
			}
		}
		return len(d.Partitions) > 0
	})
	return d
}

// Leader returns the index of the node that leads partition 0 of topic "t", once that is in sync.
func (c *Cluster) Leader(ctx context.Context) int {
	c.t.Helper()
	cl, err := NewClient(c.Seeds())
	require.NoError(c.t, err)
	defer cl.Close()
	i, _ := c.ByID(c.AwaitInSync(ctx, cl, "t").Partitions[0].Leader)
	return i
}

// Controller returns the index of the node that leads the metadata shard.
func (c *Cluster) Controller(ctx context.Context, cl *kgo.Client) int {
	m, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	require.NoError(c.t, err)
	i, _ := c.ByID(m.Controller)
	return i
}

// AwaitMoves waits until no running node reports a partition move.
func (c *Cluster) AwaitMoves(ctx context.Context) {
	c.t.Helper()
	Eventually(c.t, func() bool {
		for _, b := range c.Nodes {
			if b != nil && len(Status(ctx, c.t, b).Moves) > 0 {
				return false
			}
		}
		return true
	}, "partitions are still moving")
}

// AwaitLeaders waits until all nodes report the same shard leaders and wanted accepts them. All
// nodes must be running.
func (c *Cluster) AwaitLeaders(ctx context.Context, what string, wanted func(leaders []int32) bool) {
	c.t.Helper()
	Eventually(c.t, func() bool {
		first := c.Leaders(ctx, 0)
		same := wanted(first)
		for i := 1; same && i < len(c.Nodes); i++ {
			same = slices.Equal(first, c.Leaders(ctx, i))
		}
		return same
	}, what)
}

// Leaders returns the node id of each shard's leader as one node sees it, or -1 for no leader.
func (c *Cluster) Leaders(ctx context.Context, node int) (out []int32) {
	for _, s := range Status(ctx, c.t, c.Nodes[node]).Shards {
		out = append(out, s.Leader)
	}
	return out
}

// MetricSum returns the sum of a [Metric] over the running nodes.
func (c *Cluster) MetricSum(name string) (sum float64) {
	c.t.Helper()
	for _, b := range c.Nodes {
		if b != nil {
			sum += Metric(c.t, b, name)
		}
	}
	return sum
}

// logState logs each node's view of the cluster, to explain a wait that timed out.
func (c *Cluster) logState() {
	for i, b := range c.Nodes {
		if b == nil {
			c.t.Logf("node %d is stopped", i+1)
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
