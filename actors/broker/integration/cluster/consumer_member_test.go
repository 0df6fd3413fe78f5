//go:build integration

package cluster_test

import (
	"context"
	"maps"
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
)

type topicPartition struct {
	topic     [16]byte
	partition int32
}

// consumerGroup is the group "g" of the consumer protocol as its members see it. It fails the
// test if a member receives a partition that another one has not released.
type consumerGroup struct {
	t      *testing.T
	ctx    context.Context
	client *kgo.Client
	admin  *kadm.Client

	mu     sync.Mutex
	owners map[topicPartition]string
}

// newConsumerGroup creates the topic "t" and sets configurations of the group, as keys and values.
func newConsumerGroup(t *testing.T, cl *kgo.Client, partitions int32, configs ...string) *consumerGroup {
	t.Helper()
	g := &consumerGroup{t: t, ctx: brokertest.Context(t), client: cl, admin: kadm.NewClient(cl), owners: map[topicPartition]string{}}
	brokertest.MustCreateTopic(g.ctx, t, cl, partitions, -1, "t")
	for pair := range slices.Chunk(configs, 2) {
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: pair[0], Value: &pair[1]}},
		}}}
		resp, err := req.RequestWith(g.ctx, cl)
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
	return g
}

// keepingAddress lets clients find a node again after a restart.
func keepingAddress(t *testing.T) brokertest.Option {
	return func(cfg *broker.Config) { cfg.KafkaAddr = brokertest.FreeAddr(t) }
}

// describe retries while the coordinator is unreachable.
func (g *consumerGroup) describe() (d kadm.DescribedConsumerGroup) {
	g.t.Helper()
	brokertest.Eventually(g.t, func() bool {
		groups, err := g.admin.DescribeConsumerGroups(g.ctx, "g")
		if d = groups["g"]; err != nil { // only an unsharded request makes franz-go forget a dead coordinator
			_, _ = g.client.Request(g.ctx, &kmsg.HeartbeatRequest{Group: "g"})
		}
		return err == nil && !kerr.IsRetriable(d.Err)
	})
	return d
}

// unchangedBy requires that an event leaves the group's description as it was.
func (g *consumerGroup) unchangedBy(event func(coordinator int32)) {
	g.t.Helper()
	before := g.describe()
	require.NoError(g.t, before.Err)
	event(before.Coordinator.NodeID)
	after := g.describe()
	after.Coordinator = before.Coordinator
	require.Equal(g.t, before, after)
}

// settle sends heartbeats until the group is stable and the members own n partitions.
func (g *consumerGroup) settle(n int, members ...*consumer) {
	g.t.Helper()
	var d kadm.DescribedConsumerGroup
	brokertest.Eventually(g.t, func() bool {
		owned := 0
		for _, m := range members {
			m.beat()
			owned += len(m.owned)
		}
		d = g.describe()
		return owned == n && d.State == "Stable"
	}, "%+v", &d)
}

func (g *consumerGroup) ownership() map[topicPartition]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.owners)
}

// consumer is a member that sends a heartbeat only when the test calls for one.
type consumer struct {
	g        *consumerGroup
	req      *kmsg.ConsumerGroupHeartbeatRequest
	assigned []topicPartition // by the last response
	owned    []topicPartition // also those that it has yet to release
	interval time.Duration
	conn     *brokertest.Conn // if nil, the group's client finds the coordinator
}

// member returns a consumer of "t" that has not joined yet.
func (g *consumerGroup) member(id string) *consumer {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 1, "g", id, 300_000, []string{"t"}
	return &consumer{g: g, req: req}
}

// send sends a full heartbeat and repeats it after the errors that clients retry.
func (m *consumer) send() error {
	m.req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, p := range m.owned {
		if n := len(m.req.Topics); n == 0 || m.req.Topics[n-1].TopicID != p.topic {
			m.req.Topics = append(m.req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: p.topic})
		}
		last := &m.req.Topics[len(m.req.Topics)-1]
		last.Partitions = append(last.Partitions, p.partition)
	}
	var resp *kmsg.ConsumerGroupHeartbeatResponse
	brokertest.Eventually(m.g.t, func() bool {
		var err error
		if m.conn != nil {
			resp = brokertest.Request[*kmsg.ConsumerGroupHeartbeatResponse](m.conn, m.req)
		} else if resp, err = m.req.RequestWith(m.g.ctx, m.g.client); err != nil {
			return false
		}
		if resp.ErrorCode == kerr.NotCoordinator.Code {
			m.conn = nil
		}
		return !slices.Contains([]int16{kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code}, resp.ErrorCode)
	})
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	m.req.MemberEpoch, m.interval = resp.MemberEpoch, time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond
	if resp.Assignment != nil {
		m.assigned = nil
		for _, t := range resp.Assignment.Topics {
			for _, p := range t.Partitions {
				m.assigned = append(m.assigned, topicPartition{t.TopicID, p})
			}
		}
	}
	return nil
}

// own releases the member's partitions and takes others.
func (m *consumer) own(partitions []topicPartition) {
	m.g.mu.Lock()
	defer m.g.mu.Unlock()
	for _, p := range m.owned {
		delete(m.g.owners, p)
	}
	for _, p := range partitions {
		if owner, taken := m.g.owners[p]; taken {
			m.g.t.Errorf("%s received partition %d, which %s owns", m.req.MemberID, p.partition, owner)
		}
		m.g.owners[p] = m.req.MemberID
	}
	m.owned = partitions
}

// beat sends a heartbeat and follows the response. Like a client, it acknowledges a change immediately.
func (m *consumer) beat() {
	m.g.t.Helper()
	for {
		require.NoError(m.g.t, m.send(), m.req.MemberID)
		if slices.Equal(m.owned, m.assigned) {
			return
		}
		m.own(m.assigned)
	}
}

// leave leaves the group. A static member keeps its place.
func (m *consumer) leave() {
	m.g.t.Helper()
	m.own(nil)
	if m.req.MemberEpoch = -1; m.req.InstanceID != nil {
		m.req.MemberEpoch = -2
	}
	require.NoError(m.g.t, m.send())
}
