//go:build integration

package kafka_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// R2. Goal: a consumer that stays connected while its topic is deleted and created again
// does not go on where it was in the old one, though it knows topics by name only. Method:
// several rounds with a restart in between, which elects a leader; each leader epoch is
// refused by all later topics.
func TestLeaderEpochsOfDeletedTopicsAreFenced(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	defer func() { brokertest.Stop(t, b) }()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	var seen []int32
	for round := range 4 {
		if round == 2 {
			brokertest.Stop(t, b)
			b = brokertest.Start(t, brokertest.InDir(dir))
		}
		c := brokertest.Client(t, b)
		adm := kadm.NewClient(c)
		brokertest.MustCreateTopic(ctx, t, c, 1, 1, "orders")
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
		topics, err := adm.ListTopics(ctx, "orders")
		require.NoError(t, err)
		now := topics["orders"].Partitions[0].LeaderEpoch
		code := func(epoch int32) error {
			req := brokertest.FetchRequest("orders", 0, 1, 0)
			req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
			resp := brokertest.Request[*kmsg.FetchResponse](brokertest.Dial(t, b), req)
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		require.NoError(t, code(now))
		for _, old := range seen {
			require.ErrorIs(t, code(old), kerr.FencedLeaderEpoch)
		}
		seen = append(seen, now)
		_, err = adm.DeleteTopic(ctx, "orders")
		require.NoError(t, err)
	}
}
