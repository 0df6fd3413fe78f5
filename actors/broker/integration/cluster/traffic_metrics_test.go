package cluster_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// Goal: metrics and the overview tell what clients write and read by topic, and how far each
// group is behind, also one whose name is no text and one that has no members. Method: ten
// records, of which the group has read six; the seventh is an hour old.
func TestLoadByTopicAndGroup(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	cl := brokertest.Client(t, b, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	adm := kadm.NewClient(cl)
	_, err := adm.CreateTopic(ctx, 1, 1, nil, "orders")
	require.NoError(t, err)
	for range 10 { // a batch each
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("hello"), Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	}
	for read := 0; read < 10; {
		read += cl.PollFetches(ctx).NumRecords()
	}
	for _, group := range []string{"g", "\xff"} {
		var at kadm.Offsets
		at.AddOffset("orders", 0, 6, -1)
		require.NoError(t, adm.CommitAllOffsets(ctx, group, at))
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) { // a scrape that takes long shows what was before
		metrics := brokertest.Get(t, b, "/metrics")
		for _, want := range []string{
			`chronik_topic_produced_records_total{topic="orders"} 10`, `chronik_topic_fetched_records_total{topic="orders"} 10`,
			`chronik_group_lag_records{group="g",topic="orders"} 4`, `chronik_group_lag_records{group="\"\\xff\"",topic="orders"} 4`,
			`chronik_group_lag_seconds{group="g",topic="orders"} 36`, `chronik_doctor_found{kind="leaderless"} 0`,
			`chronik_metrics_left_out{kind="topics"} 0`,
		} {
			assert.Contains(c, metrics, want)
		}
	}, tier.Timeout, 100*time.Millisecond)
	var o adminapi.Overview
	require.NoError(t, json.Unmarshal([]byte(brokertest.Get(t, b, "/api/v1/overview")), &o))
	require.Len(t, o.Groups, 2)
	require.Equal(t, int64(4), o.Groups[0].Lag)
	require.InDelta(t, 3600, *o.Groups[0].LagSeconds, tier.Timeout.Seconds())
	i := slices.IndexFunc(o.Topics, func(t adminapi.TopicLoad) bool { return t.Topic == "orders" })
	require.Equal(t, int64(10), o.Topics[i].RecordsIn)
	require.Positive(t, o.Topics[i].Bytes)
	require.Contains(t, strings.ReplaceAll(brokertest.Get(t, b, "/"), "\n", ""), "Consumer groups")
}
