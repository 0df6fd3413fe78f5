package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// finalized returns the levels that a node tells clients in ApiVersions.
func finalized(ctx context.Context, t *testing.T, b *broker.Broker) (supported, final int16) {
	t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp, err := req.RequestWith(ctx, brokertest.Client(t, b))
	require.NoError(t, err)
	require.Equal(t, "chronik.level", resp.SupportedFeatures[0].Name)
	require.Equal(t, "chronik.level", resp.FinalizedFeatures[0].Name)
	require.Positive(t, resp.FinalizedFeaturesEpoch)
	transactions := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel == 2
	})
	require.Equal(t, resp.FinalizedFeatures[0].MaxVersionLevel >= 2, transactions)
	return resp.SupportedFeatures[0].MaxVersion, resp.FinalizedFeatures[0].MaxVersionLevel
}

// R5. Goal: programs of two levels live together, the higher one is finalized only
// when all nodes have it and the operator says so, and then an older program is
// refused in a sentence, whether it is new or was a member. Method: nodes with
// planted levels, one of them newer than the others.
func TestTwoLevelsLiveTogetherAndOlderProgramsAreRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	made := 0
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.MaxLevel = 1
		if made++; made == 3 {
			cfg.MaxLevel = 2
		}
	})
	ctx := brokertest.Context(t)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 4, 3, "t")
	acked := make(brokertest.Acked)
	produce := func(value string) {
		t.Helper()
		cl, err := brokertest.NewClient(c.Seeds(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		require.NoError(t, err)
		defer cl.Close()
		for i := range 12 {
			acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%s%d/%d", value, len(acked), i)})
		}
	}
	produce("mixed ")
	for i, want := range []int16{1, 1, 2} {
		supported, final := finalized(ctx, t, c.Nodes[i])
		require.Equal(t, want, supported)
		require.EqualValues(t, 1, final)
	}
	upgrade := adminapi.Change{Action: adminapi.ActionUpgrade}
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[2], upgrade), "the cluster stays at feature level 1: node ")

	// One after the other gets the newer program.
	for i := range 2 {
		c.Stop(i)
		c.Configs[i].MaxLevel = 2
		c.Start(i)
		produce("rolling ")
	}
	s := brokertest.Status(ctx, t, c.Nodes[0])
	require.EqualValues(t, 1, s.Level, "nobody has asked for more")
	require.EqualValues(t, 2, s.UpgradeTo)
	require.Contains(t, s.Problems, "all nodes support feature level 2, but the cluster is at 1: run 'chronik cluster features upgrade' to raise it; this cannot be undone")
	brokertest.ApplyChange(ctx, t, c.Nodes[0], upgrade)
	brokertest.ApplyChange(ctx, t, c.Nodes[1], upgrade)
	s = brokertest.Status(ctx, t, c.Nodes[0])
	require.EqualValues(t, 2, s.Level)
	for _, sh := range s.Shards {
		if sh.Kind != "meta" {
			require.EqualValues(t, 2, sh.Level, "shard %d", sh.ID)
		}
	}
	brokertest.Eventually(t, func() bool {
		for _, b := range c.Nodes {
			if _, final := finalized(ctx, t, b); final != 2 {
				return false
			}
		}
		return true
	})
	produce("upgraded ")
	_, err := kadm.NewClient(brokertest.Client(t, c.Nodes[0])).CreateTopic(ctx, 1, 3, nil, "u")
	require.NoError(t, err)
	producer := c.Client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("u"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("in a transaction")).FirstErr())
	require.NoError(t, producer.EndTransaction(ctx, kgo.TryAbort))

	// A new node with the old program.
	old := brokertest.Config(t, brokertest.Small)
	old.MaxLevel = 1
	old.Join = []string{c.Nodes[2].Addrs().Gossip}
	_, err = broker.Start(ctx, old)
	require.ErrorContains(t, err, "the cluster has finalized feature level 2")
	require.ErrorContains(t, err, "supports levels up to 1: use a newer chronik")

	// What the log and the checkpoints say of levels is followed after a restart.
	c.StopAll()
	c.Start(0, 1, 2)
	require.EqualValues(t, 2, brokertest.Status(ctx, t, c.Nodes[1]).Level)
	produce("restarted ")

	// A member that goes back to the old program. The others go on.
	c.Stop(0)
	c.Configs[0].MaxLevel = 1
	c.Configs[0].Logger = zerolog.Nop() // what such a start leaves open ends with the process, not with the test
	_, err = broker.Start(ctx, c.Configs[0])
	require.ErrorContains(t, err, "use a newer chronik")
	require.True(t, broker.IsNewer(err))
	produce("without it ")
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}
