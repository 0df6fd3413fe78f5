//go:build integration

package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/protocol/adminapi"
)

// Goal: a node that is behind refuses nothing for topics as they were. Method: what
// others tell a node that does not lead the metadata comes late; a topic that was
// deleted at the controller is created again there at once, and one that was created
// at the controller is grown, configured and reassigned there.
func TestNoRefusalIsOld(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.Chaos = true })
	ctx := brokertest.Context(t)
	status, body := brokertest.HTTP(t, c.Nodes[0], http.MethodGet, "/api/v1/cluster", nil)
	require.Equal(t, http.StatusOK, status, body)
	var cluster adminapi.Cluster
	require.NoError(t, json.Unmarshal([]byte(body), &cluster))
	first, late := c.Nodes[0], c.Nodes[1]
	for _, b := range c.Nodes {
		if b.NodeID() == cluster.Controller {
			first = b
		} else {
			late = b
		}
	}
	ask := func(b *broker.Broker, req kmsg.Request) kmsg.Response {
		resp, err := brokertest.Client(t, b).SeedBrokers()[0].Request(ctx, req)
		require.NoError(t, err)
		return resp
	}
	create := func(b *broker.Broker, name string) error {
		req := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 3
		req.Topics, req.TimeoutMillis = append(req.Topics, topic), 30_000
		return kerr.ErrorForCode(ask(b, req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	brokertest.InjectFault(t, late, chaos.Request{Target: "link", Fault: chaos.Delay, Delay: chaos.Duration(200 * time.Millisecond), Direction: "in", For: chaos.Duration(10 * time.Minute)})
	for i := range 3 {
		name := fmt.Sprintf("again-%d", i)
		require.NoError(t, create(first, name))
		require.ErrorIs(t, create(late, name), kerr.TopicAlreadyExists)
		req := kmsg.NewPtrDeleteTopicsRequest()
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = &name
		req.TopicNames, req.Topics, req.TimeoutMillis = []string{name}, append(req.Topics, topic), 30_000
		require.Zero(t, ask(first, req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
		require.NoError(t, create(late, name), "it was deleted before")

		other := name + "-grown"
		require.NoError(t, create(first, other))
		grow := kmsg.NewPtrCreatePartitionsRequest()
		more := kmsg.NewCreatePartitionsRequestTopic()
		more.Topic, more.Count = other, 2
		grow.Topics, grow.TimeoutMillis = append(grow.Topics, more), 30_000
		require.Zero(t, ask(late, grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, "it was created before")

		other = name + "-altered"
		require.NoError(t, create(first, other))
		alter := func(b *broker.Broker, op kmsg.IncrementalAlterConfigOp, policy string) {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: other,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Op: op, Value: &policy}},
			}}
			got := ask(b, req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
			require.Zero(t, got.ErrorCode, got.ErrorMessage)
		}
		alter(late, kmsg.IncrementalAlterConfigOpSet, "delete")
		alter(first, kmsg.IncrementalAlterConfigOpSet, "compact")
		alter(late, kmsg.IncrementalAlterConfigOpAppend, "delete")
		require.Equal(t, map[string]string{"cleanup.policy": "compact,delete"}, brokertest.TopicOverrides(ctx, t, kadm.NewClient(brokertest.Client(t, late)), other))

		other = name + "-reassigned"
		require.NoError(t, create(first, other))
		moved := ask(late, reassignment(other, 0, []int32{1, 2, 3})).(*kmsg.AlterPartitionAssignmentsResponse)
		require.Zero(t, moved.ErrorCode)
		require.Zero(t, moved.Topics[0].Partitions[0].ErrorCode, "it was created before")
	}
}
