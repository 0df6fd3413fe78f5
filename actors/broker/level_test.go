package broker_test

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
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// finalized returns the levels that a node tells clients in ApiVersions.
func finalized(ctx context.Context, t *testing.T, b *broker.Broker) (supported, final int16) {
	t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp, err := req.RequestWith(ctx, client(t, b))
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
	c := startTrioWith(t, func(cfg *broker.Config) {
		cfg.MaxLevel = 1
		if made++; made == 3 {
			cfg.MaxLevel = 2
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 4, 3, nil, "t")
	require.NoError(t, err)
	acked := make(map[spot]string)
	produce := func(value string) {
		t.Helper()
		cl, err := newClient(c.seeds(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		require.NoError(t, err)
		defer cl.Close()
		for i := range 12 {
			r := &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%s%d/%d", value, len(acked), i)}
			require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
			acked[spot{r.Partition, r.Offset}] = string(r.Value)
		}
	}
	produce("mixed ")
	for i, want := range []int16{1, 1, 2} {
		supported, final := finalized(ctx, t, c.b[i])
		require.Equal(t, want, supported)
		require.EqualValues(t, 1, final)
	}
	upgrade := adminapi.Change{Action: adminapi.ActionUpgrade}
	require.Contains(t, refused(ctx, t, c.b[2], upgrade), "the cluster stays at level 1: node ")

	// One after the other gets the newer program.
	for i := range 2 {
		c.stop(i)
		c.cfgs[i].MaxLevel = 2
		c.start(i)
		produce("rolling ")
	}
	s := status(ctx, t, c.b[0])
	require.EqualValues(t, 1, s.Level, "nobody has asked for more")
	require.EqualValues(t, 2, s.UpgradeTo)
	require.Contains(t, s.Problems, "all nodes support level 2, the cluster is at 1: 'chronik cluster features upgrade' raises it, and there is no way back")
	pursue(ctx, t, c.b[0], upgrade)
	pursue(ctx, t, c.b[1], upgrade)
	s = status(ctx, t, c.b[0])
	require.EqualValues(t, 2, s.Level)
	for _, sh := range s.Shards {
		if sh.Kind != "meta" {
			require.EqualValues(t, 2, sh.Level, "shard %d", sh.ID)
		}
	}
	eventually(t, func() bool {
		for _, b := range c.b {
			if _, final := finalized(ctx, t, b); final != 2 {
				return false
			}
		}
		return true
	})
	produce("upgraded ")
	_, err = kadm.NewClient(client(t, c.b[0])).CreateTopic(ctx, 1, 3, nil, "u")
	require.NoError(t, err)
	producer, err := newClient(c.seeds(), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("u"))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("in a transaction")).FirstErr())
	require.NoError(t, producer.EndTransaction(ctx, kgo.TryAbort))

	// A new node with the old program.
	old := nodeConfig(t)
	old.MaxLevel = 1
	old.Join = []string{c.b[2].Addrs().Gossip}
	_, err = broker.Start(ctx, old)
	require.ErrorContains(t, err, "the cluster has finalized feature level 2")
	require.ErrorContains(t, err, "supports levels up to 1: use a newer chronik")

	// What the log and the checkpoints say of levels is followed after a restart.
	c.stopAll()
	c.start(0, 1, 2)
	require.EqualValues(t, 2, status(ctx, t, c.b[1]).Level)
	produce("restarted ")

	// A member that goes back to the old program. The others go on.
	c.stop(0)
	c.cfgs[0].MaxLevel = 1
	c.cfgs[0].Logger = zerolog.Nop() // what such a start leaves open ends with the process, not with the test
	_, err = broker.Start(ctx, c.cfgs[0])
	require.ErrorContains(t, err, "use a newer chronik")
	require.True(t, broker.IsNewer(err))
	produce("without it ")
	readAll(ctx, t, c.seeds(), acked)
}
