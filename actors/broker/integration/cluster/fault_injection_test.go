package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/internal/tier"
)

func chaosStatus(t *testing.T, b *broker.Broker) chaos.Status {
	t.Helper()
	status, body := brokertest.HTTP(t, b, http.MethodGet, "/api/v1/chaos", nil)
	require.Equal(t, http.StatusOK, status, body)
	var s chaos.Status
	require.NoError(t, json.Unmarshal([]byte(body), &s))
	return s
}

// A node that was not started for it cannot be broken.
func TestChaosIsForbiddenByDefault(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	defer brokertest.Stop(t, b)
	for _, r := range []struct{ method, path string }{{"GET", ""}, {"POST", "/faults"}, {"DELETE", "/faults"}, {"DELETE", "/faults/1"}} {
		status, body := brokertest.HTTP(t, b, r.method, "/api/v1/chaos"+r.path, chaos.Request{Target: "partition", Fault: chaos.Stall})
		require.Equal(t, http.StatusForbidden, status)
		require.Contains(t, body, "start it with --chaos")
	}
}

func startWithChaos(t *testing.T) (*broker.Broker, *kgo.Client, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	t.Cleanup(cancel)
	b := brokertest.Start(t, brokertest.Small, func(cfg *broker.Config) { cfg.Chaos = true })
	c := brokertest.Client(t, b, kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxProduceRequestsInflightPerBroker(1), kgo.DisableIdempotentWrite())
	brokertest.MustCreateTopic(ctx, t, c, 3, 1, "my.orders")
	require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "my.orders", Value: []byte("first")}).FirstErr())
	return b, c, ctx
}

// Goal: cleared faults leave nothing behind. Method: everything that can be slow
// is so slow that records stand still; once that is cleared, so many records are
// written one by one that any fault left would be noticed, and no credit is
// missing.
func TestClearedChaosLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	b, c, ctx := startWithChaos(t)
	hour := chaos.Duration(time.Hour)
	minute := chaos.Duration(time.Minute)
	for _, r := range []chaos.Request{
		{Target: "partition/my.orders/*", Fault: chaos.Stall},
		{Target: "partition/my.orders/0", Fault: chaos.Delay},
		{Target: "commit", Fault: chaos.Slow},
		{Target: "coordinator", Fault: chaos.Slow},
		{Target: "metadata", Fault: chaos.Delay, Class: "reliable"},
		{Target: "checkpointer", Fault: chaos.WorkerStall},
		{Target: "disk/wal", Fault: chaos.SlowFsync},
		{Target: "connection", Fault: chaos.Slow},
		{Target: "credits/requests", Fault: chaos.Squeeze},
		{Target: "link", Fault: chaos.Cut},
	} {
		if r.Target == "coordinator" {
			continue // there is none before the first group
		}
		r.For, r.Delay = hour, minute
		f := brokertest.InjectFault(t, b, r)
		require.NotZero(t, f.Seed)
	}
	done := make(chan error, 1)
	c.Produce(ctx, &kgo.Record{Topic: "my.orders", Value: []byte("stuck")}, func(_ *kgo.Record, err error) { done <- err })
	require.Len(t, chaosStatus(t, b).Active, 9)
	select {
	case err := <-done:
		t.Fatalf("a record came through: %v", err)
	default:
	}
	status, body := brokertest.HTTP(t, b, http.MethodDelete, "/api/v1/chaos/faults", nil)
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, body, `"cleared":9`)
	require.NoError(t, <-done)
	for i := range 200 {
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "my.orders", Partition: int32(i % 3), Value: []byte("fast")}).FirstErr())
	}
	require.Empty(t, chaosStatus(t, b).Active)
	require.Len(t, chaosStatus(t, b).Ended, 9)
	c.Close()
	brokertest.Eventually(t, func() bool {
		_, metrics := brokertest.HTTP(t, b, http.MethodGet, "/metrics", nil)
		return strings.Contains(metrics, "chronik_conn_request_bytes 0\n") && strings.Contains(metrics, "chronik_chaos_faults_active 0\n")
	})
}

// Goal: faults strike and are counted; a record that met one is acknowledged
// once. Method: each fault that lets records through, in turn, for as many
// records as it takes until it has struck as often as it should.
func TestChaosStrikes(t *testing.T) {
	t.Parallel()
	b, c, ctx := startWithChaos(t)
	total := 1
	for _, r := range []chaos.Request{
		{Target: "partition/my.orders/0", Fault: chaos.Kill},
		{Target: "partition/my.orders/0", Fault: chaos.Restart},
		{Target: "partition/*/0@*", Fault: chaos.Slow},
		{Target: "commit/*", Fault: chaos.Kill, Count: 3},
		{Target: "commit", Fault: chaos.Restart, Count: 9},
		{Target: "commit", Fault: chaos.Delay},
		{Target: "commit", Fault: chaos.Delay, Class: "reliable"},
		{Target: "disk", Fault: chaos.SlowFsync},
		{Target: "connection", Fault: chaos.Kill},
		{Target: "connection/127.0.0.1:*", Fault: chaos.Slow},
	} {
		r.For, r.Delay, r.Seed = chaos.Duration(time.Hour), chaos.Duration(20*time.Millisecond), 7
		f := brokertest.InjectFault(t, b, r)
		require.EqualValues(t, 7, f.Seed)
		for struck := uint64(0); struck < max(1, r.Count); struck = chaosStatus(t, b).Active[0].Injected {
			require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "my.orders", Value: []byte("x")}).FirstErr(), "%+v", r)
			total++
		}
		status, body := brokertest.HTTP(t, b, http.MethodDelete, fmt.Sprintf("/api/v1/chaos/faults/%d", f.ID), nil)
		require.Equal(t, http.StatusOK, status, body)
		ended := chaosStatus(t, b).Ended
		last := ended[len(ended)-1]
		require.Equal(t, "cleared", last.Ended)
		require.NotEmpty(t, last.Hits, "%+v", r)
	}
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "my.orders")
	require.NoError(t, err)
	o, _ := ends.Lookup("my.orders", 0)
	require.GreaterOrEqual(t, o.Offset, int64(total))
	_, metrics := brokertest.HTTP(t, b, http.MethodGet, "/metrics", nil)
	require.Contains(t, metrics, `chronik_chaos_injected_total{fault="kill",target="connection"} 1`)
	require.Contains(t, metrics, `chronik_actor_faults_injected_total{kind="restart"} 10`)
}

// A fault ends by itself once its time is over, whatever it holds back.
func TestChaosEndsByItself(t *testing.T) {
	t.Parallel()
	b, c, ctx := startWithChaos(t)
	brokertest.InjectFault(t, b, chaos.Request{Target: "partition", Fault: chaos.Stall, For: chaos.Duration(100 * time.Millisecond), Delay: chaos.Duration(time.Minute)})
	require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "my.orders", Value: []byte("x")}).FirstErr())
	brokertest.Eventually(t, func() bool { return len(chaosStatus(t, b).Active) == 0 })
	ended := chaosStatus(t, b).Ended
	require.Len(t, ended, 1)
	require.Equal(t, "over", ended[0].Ended)
}

// What cannot happen, or is nowhere, is refused with a sentence.
func TestChaosRefusals(t *testing.T) {
	t.Parallel()
	b, _, _ := startWithChaos(t)
	for _, c := range []struct {
		r      chaos.Request
		status int
		text   string
	}{
		{chaos.Request{Target: "partition/my.orders/0", Fault: chaos.Drop}, 409, "never lost, repeated or reordered"},
		{chaos.Request{Target: "commit", Fault: chaos.Duplicate}, 409, "forbidden for commit"},
		{chaos.Request{Target: "partition/nope/0", Fault: chaos.Stall}, 409, "no actor matches"},
		{chaos.Request{Target: "chaos", Fault: chaos.Kill}, 409, "no actor matches"},
		{chaos.Request{Target: "link/77", Fault: chaos.Cut}, 409, "there is no node"},
		{chaos.Request{Target: "partition", Fault: "explode"}, 409, "there is no fault"},
		{chaos.Request{Target: "disk", Fault: chaos.Stall}, 409, "fault stall does not apply to a disk"},
		{chaos.Request{Target: "process", Fault: chaos.Kill}, 409, "this node has no process"},
		{chaos.Request{Target: "credits/none", Fault: chaos.Squeeze}, 409, "there are no credits"},
		{chaos.Request{Target: "[", Fault: chaos.Stall}, 409, "is not a valid pattern"},
		{chaos.Request{Target: "commit", Fault: chaos.Stall, For: chaos.Duration(-1)}, 409, "outside"},
		{chaos.Request{Target: "commit", Fault: chaos.Stall, Probability: 2}, 409, "outside"},
		{chaos.Request{Target: "commit"}, 409, "needs a target and a fault"},
		{chaos.Request{Target: "link", Fault: chaos.Cut, Direction: "up"}, 409, "not one of"},
	} {
		status, body := brokertest.HTTP(t, b, http.MethodPost, "/api/v1/chaos/faults", c.r)
		require.Equal(t, c.status, status, "%+v: %s", c.r, body)
		require.Contains(t, body, c.text)
	}
	status, body := brokertest.HTTP(t, b, http.MethodPost, "/api/v1/chaos/faults", map[string]any{"target": "commit", "fault": "stall", "for": "soon"})
	require.Equal(t, http.StatusBadRequest, status)
	require.Contains(t, body, "not understood")
	status, _ = brokertest.HTTP(t, b, http.MethodDelete, "/api/v1/chaos/faults/99", nil)
	require.Equal(t, http.StatusNotFound, status)
	status, _ = brokertest.HTTP(t, b, http.MethodDelete, "/api/v1/chaos/faults/x", nil)
	require.Equal(t, http.StatusBadRequest, status)
	require.Empty(t, chaosStatus(t, b).Active)
	for i := range 300 {
		status, body := brokertest.HTTP(t, b, http.MethodPost, "/api/v1/chaos/faults", chaos.Request{Target: "link", Fault: chaos.Reorder, For: chaos.Duration(time.Hour)})
		if i >= 256 {
			require.Equal(t, http.StatusConflict, status, fmt.Sprint(i))
			require.Contains(t, body, "active already")
			break
		}
		require.Equal(t, http.StatusOK, status)
	}
}
