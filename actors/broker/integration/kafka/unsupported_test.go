package kafka_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// Goal: who asks for something that there is not is told so in a way that ends the matter:
// tools go on without ACLs, and no client tries again for ever.
func TestWhatIsNotServedIsSaid(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)

	acls := kmsg.NewPtrDescribeACLsRequest()
	acls.Version = 3
	described := brokertest.Request[*kmsg.DescribeACLsResponse](r, acls)
	require.Equal(t, kerr.SecurityDisabled.Code, described.ErrorCode)
	require.NotNil(t, described.ErrorMessage)
	create := kmsg.NewPtrCreateACLsRequest()
	create.Version, create.Creations = 2, make([]kmsg.CreateACLsRequestCreation, 2)
	created := brokertest.Request[*kmsg.CreateACLsResponse](r, create)
	require.Len(t, created.Results, 2)
	require.Equal(t, kerr.SecurityDisabled.Code, created.Results[1].ErrorCode)
	del := kmsg.NewPtrDeleteACLsRequest()
	del.Version, del.Filters = 1, make([]kmsg.DeleteACLsRequestFilter, 2)
	deleted := brokertest.Request[*kmsg.DeleteACLsResponse](r, del)
	require.Len(t, deleted.Results, 2)
	require.Equal(t, kerr.SecurityDisabled.Code, deleted.Results[1].ErrorCode)

	elect := kmsg.NewPtrElectLeadersRequest()
	elect.Version, elect.ElectionType, elect.TimeoutMillis = 2, 1, 10_000
	elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}
	elected := brokertest.Request[*kmsg.ElectLeadersResponse](r, elect)
	require.Zero(t, elected.ErrorCode)
	require.Equal(t, kerr.ElectionNotNeeded.Code, elected.Topics[0].Partitions[0].ErrorCode)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, elected.Topics[0].Partitions[1].ErrorCode)
}

// Goal: a cluster that is not upgraded to the end has no transactions yet, and says what to do.
// At these codes all clients give up at once.
func TestTransactionsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.MaxLevel = 1 })
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKeys = 4, 1, []string{"txn"}
	found := brokertest.Request[*kmsg.FindCoordinatorResponse](r, find).Coordinators[0]
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, found.ErrorCode)
	require.Contains(t, *found.ErrorMessage, "chronik cluster features upgrade")
	find.Version, find.CoordinatorKey = 2, "txn"
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, brokertest.Request[*kmsg.FindCoordinatorResponse](r, find).ErrorCode)
	txn := kmsg.NewPtrInitProducerIDRequest()
	txn.Version, txn.TransactionalID = 4, new("txn")
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, brokertest.Request[*kmsg.InitProducerIDResponse](r, txn).ErrorCode)
	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID = 3, "txn"
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, brokertest.Request[*kmsg.EndTxnResponse](r, end).ErrorCode)
}

// Goal: a node without a majority tells what it knows: who can be asked, who is away, and
// which partitions have no leader. New idempotent producers start all the same; Java's wait for
// their id for ever otherwise.
func TestANodeAloneTellsWhatItKnows(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	r := brokertest.Dial(t, c.Nodes[0])
	r.CreateTopic("t", nil)
	c.Stop(1)
	c.Stop(2)
	self := c.Nodes[0].NodeID()
	brokertest.Eventually(t, func() bool {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.Version, req.IncludeFencedBrokers = 2, true
		cluster := brokertest.Request[*kmsg.DescribeClusterResponse](r, req)
		away := 0
		for _, b := range cluster.Brokers {
			if b.IsFenced {
				away++
			}
		}
		return cluster.ControllerID == self && away == 2 && describeTopic(r, "t").Partitions[0].Leader == -1
	})
	all := kmsg.NewPtrMetadataRequest()
	all.Version = 9
	metadata := brokertest.Request[*kmsg.MetadataResponse](r, all)
	require.Equal(t, self, metadata.ControllerID)
	require.Len(t, metadata.Brokers, 3, "the others may be well, and clients ask only whom they were told of")

	elect := kmsg.NewPtrElectLeadersRequest()
	elect.Version, elect.ElectionType, elect.TimeoutMillis = 2, 1, 10_000
	elected := brokertest.Request[*kmsg.ElectLeadersResponse](r, elect)
	require.Equal(t, kerr.EligibleLeadersNotAvailable.Code, elected.Topics[0].Partitions[0].ErrorCode)

	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	first := brokertest.Request[*kmsg.InitProducerIDResponse](r, req)
	second := brokertest.Request[*kmsg.InitProducerIDResponse](r, req)
	require.Zero(t, first.ErrorCode)
	require.Zero(t, second.ErrorCode)
	require.NotEqual(t, first.ProducerID, second.ProducerID)
}

// Goal: a test can have its consumers begin at once, and sees that they will.
func TestGroupsNeedNotWaitForMembers(t *testing.T) {
	t.Parallel()
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.GroupRebalanceDelay = -1 })
	config := kmsg.NewPtrDescribeConfigsRequest()
	config.Version = 4
	config.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(b.NodeID()), ConfigNames: []string{"group.initial.rebalance.delay.ms"},
	}}
	require.Equal(t, "0", *brokertest.Request[*kmsg.DescribeConfigsResponse](r, config).Resources[0].Configs[0].Value)
}

// Goal: a consumer too old for zstd is told so, and does not meet bytes that it cannot read.
func TestOldConsumersAreNotSentZstd(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", map[string]string{"compression.type": "zstd"})
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	for version, want := range map[int16]int16{9: kerr.UnsupportedCompressionType.Code, 10: 0} {
		req := brokertest.FetchRequest("t", 0, 0, 0)
		req.Version = version
		got := brokertest.Request[*kmsg.FetchResponse](r, req).Topics[0].Partitions[0]
		require.Equal(t, want, got.ErrorCode)
		require.Equal(t, want == 0, len(got.RecordBatches) > 0)
	}
}
