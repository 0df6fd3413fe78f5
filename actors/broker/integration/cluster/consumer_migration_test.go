//go:build integration

package cluster_test

import (
	"fmt"
	"slices"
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
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// While cooperative members consume, the cluster's feature level is raised, and the group moves to
// the consumer protocol and back. No record is skipped.
func TestGroupChangesProtocolAfterUpgrade(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, keepingAddress(t), func(cfg *broker.Config) {
		cfg.MaxLevel, cfg.GroupRebalanceDelay = metafsm.ConsumerProtocolLevel-1, -1
		cfg.Consumer.HeartbeatInterval = 500 * time.Millisecond
	})
	g := newConsumerGroup(t, c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 4)
	r := &readers{read: map[string]bool{}, active: map[*kgo.Client]bool{}}
	// step waits until the group has a type and every member has read a record.
	step := func(consumerProtocol bool, members ...*kgo.Client) {
		t.Helper()
		r.locked(func() { clear(r.active) })
		brokertest.Eventually(t, func() (done bool) {
			r.produced++
			require.NoError(t, g.client.ProduceSync(g.ctx, &kgo.Record{Topic: "t", Value: fmt.Append(nil, r.produced)}).FirstErr())
			r.locked(func() { done = !slices.ContainsFunc(members, func(m *kgo.Client) bool { return !r.active[m] }) })
			return done && (!consumerProtocol || g.describe().Err == nil)
		})
	}
	classic := r.join(t, c)
	step(false, classic)
	for i := range c.Nodes {
		c.Configs[i].MaxLevel = 0
		c.Restart(i)
	}
	early := brokertest.Request[*kmsg.ConsumerGroupHeartbeatResponse](brokertest.Dial(t, c.Nodes[0]), g.member("early").req)
	require.Equal(t, kerr.UnsupportedVersion.Code, early.ErrorCode)
	require.Contains(t, *early.ErrorMessage, "chronik cluster features upgrade")
	step(false, classic)
	brokertest.ApplyChange(g.ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionUpgrade})
	for _, b := range c.Nodes {
		brokertest.Inspect(b).CatchUp(g.ctx)
	}
	g.client = c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())) // Clients cache the API versions.
	g.admin = kadm.NewClient(g.client)
	modern := r.join(t, c, kgo.ServerSideBalancer())
	step(true, classic, modern)
	second := r.join(t, c)
	step(true, classic, modern, second)
	modern.Close()
	step(false, classic, second)
	require.ErrorIs(t, g.describe().Err, kerr.GroupIDNotFound, "the group is classic again")
	brokertest.Eventually(t, func() (done bool) {
		r.locked(func() { done = len(r.read) == r.produced })
		return done
	})
}

// readers are franz-go members of the group "g".
type readers struct {
	produced int
	mu       sync.Mutex
	read     map[string]bool
	active   map[*kgo.Client]bool
}

func (r *readers) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *readers) join(t *testing.T, c *brokertest.Cluster, opts ...kgo.Opt) *kgo.Client {
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	cl := c.Client(append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond))...)
	polling.Go(func() {
		for fetches := cl.PollFetches(t.Context()); !fetches.IsClientClosed() && t.Context().Err() == nil; fetches = cl.PollFetches(t.Context()) {
			fetches.EachRecord(func(record *kgo.Record) {
				r.locked(func() { r.read[string(record.Value)], r.active[cl] = true, true })
			})
		}
	})
	return cl
}
