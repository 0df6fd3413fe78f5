//go:build integration

package security_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/authz"
)

// A member's expression matches only the topics that it may describe, as the ACLs change, and the
// description of a group reveals no other topic.
func TestConsumerGroupSubscriptionsRespectACLs(t *testing.T) {
	t.Parallel()
	g := startACLNode(t, brokertest.Small, func(cfg *broker.Config) {
		cfg.Consumer.RegexRefresh, cfg.Consumer.AssignmentInterval = 10*time.Millisecond, -1
	})
	ctx := brokertest.Context(t)
	allow := func(kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) authz.ACL {
		return authz.ACL{Type: kind, Pattern: 3, Name: name, Principal: "User:ANONYMOUS", Host: "*", Operation: op, Permission: 3}
	}
	open, secret := allow(anyTopic, "t-open", kmsg.ACLOperationDescribe), allow(anyTopic, "t-secret", kmsg.ACLOperationDescribe)
	brokertest.MustCreateTopic(ctx, t, g.admin, 1, 1, open.Name)
	brokertest.MustCreateTopic(ctx, t, g.admin, 1, 1, secret.Name)
	g.alter(true, open, allow(anyGroup, "g", kmsg.ACLOperationRead))
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, "g", "m", 300_000
	req.SubscribedTopicNames, req.Topics = []string{open.Name, secret.Name}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	require.Equal(t, []int16{kerr.TopicAuthorizationFailed.Code}, codesOf(brokertest.Request[kmsg.Response](g.anon, req)))

	req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, new(".*")
	// assigned sends heartbeats until the member has n topics, and returns their names.
	assigned := func(n int) (names []string) {
		brokertest.Eventually(t, func() bool {
			resp := brokertest.Request[*kmsg.ConsumerGroupHeartbeatResponse](g.anon, req)
			if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
				require.True(t, kerr.IsRetriable(err), err)
				return false
			}
			req.MemberEpoch = resp.MemberEpoch
			groups, err := kadm.NewClient(g.admin).DescribeConsumerGroups(ctx, "g")
			require.NoError(t, err)
			names = groups.AssignedPartitions().Topics()
			return len(names) == n && groups["g"].State == "Stable"
		})
		return names
	}
	describe := func() *kmsg.ConsumerGroupDescribeResponse {
		return brokertest.Request[*kmsg.ConsumerGroupDescribeResponse](g.anon, &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}})
	}
	require.Equal(t, []string{open.Name}, assigned(1))
	g.alter(true, secret)
	assigned(2)
	require.Equal(t, []int16{0}, codesOf(describe()))
	g.alter(false, secret)
	hidden := describe()
	require.Equal(t, []int16{kerr.TopicAuthorizationFailed.Code}, codesOf(hidden))
	require.NotContains(t, string(hidden.AppendTo(nil)), secret.Name)
	require.Equal(t, []string{open.Name}, assigned(1))
}
