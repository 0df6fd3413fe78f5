package brokertest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/chaos"
	"chronik/protocol/adminapi"
)

// HTTP sends a request to a node's admin API and returns the response's status and body. Except
// for GET, in is sent as JSON.
func HTTP(t testing.TB, b *broker.Broker, method, path string, in any) (status int, body string) {
	t.Helper()
	return send(t.Context(), t, b, method, path, in)
}

// JSON is like [HTTP], but decodes a successful response into out. For any other status it
// returns the response's error message.
func JSON(ctx context.Context, t testing.TB, b *broker.Broker, method, path string, in, out any) (status int, failure string) {
	t.Helper()
	status, body := send(ctx, t, b, method, path, in)
	var failed struct{ Error string }
	if status != http.StatusOK {
		out = &failed
	}
	require.NoError(t, json.Unmarshal([]byte(body), out), body)
	return status, failed.Error
}

func send(ctx context.Context, t testing.TB, b *broker.Broker, method, path string, in any) (status int, body string) {
	t.Helper()
	payload, err := json.Marshal(in)
	require.NoError(t, err)
	if method == http.MethodGet {
		payload = nil
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+b.Addrs().Admin+path, bytes.NewReader(payload))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(raw)
}

// Get returns the body of an admin API page, and requires status 200.
func Get(t testing.TB, b *broker.Broker, path string) string {
	t.Helper()
	status, body := HTTP(t, b, http.MethodGet, path, nil)
	require.Equal(t, http.StatusOK, status, "%s", body)
	return body
}

// Metric returns the value of a series. name includes the labels, if it has any.
func Metric(t testing.TB, b *broker.Broker, name string) float64 {
	t.Helper()
	text := Get(t, b, "/metrics")
	for line := range strings.SplitSeq(text, "\n") {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			var v float64
			_, err := fmt.Sscan(rest, &v)
			require.NoError(t, err)
			return v
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// Status returns a node's view of the cluster, after the node has caught up with the metadata.
func Status(ctx context.Context, t testing.TB, b *broker.Broker) *adminapi.Cluster {
	t.Helper()
	Inspect(b).CatchUp(ctx)
	var c adminapi.Cluster
	code, failure := JSON(ctx, t, b, http.MethodGet, "/api/v1/cluster", nil, &c)
	require.Equal(t, http.StatusOK, code, failure)
	return &c
}

// ApplyChange repeats a cluster change until it is done.
func ApplyChange(ctx context.Context, t testing.TB, b *broker.Broker, c adminapi.Change) {
	t.Helper()
	var last []any // response
	Eventually(t, func() bool {
		var p adminapi.Progress
		code, failure := JSON(ctx, t, b, http.MethodPost, "/api/v1/cluster/"+c.Action, c, &p)
		require.NotEqual(t, http.StatusConflict, code, failure)
		last = []any{code, failure, p}
		return code == http.StatusOK && p.Done
	}, "%+v, last response: %+v", c, &last)
}

// RejectedChange requires that a cluster change is rejected, and returns the reason. It retries
// while the metadata shard has no leader.
func RejectedChange(ctx context.Context, t testing.TB, b *broker.Broker, c adminapi.Change) string {
	t.Helper()
	for {
		code, failure := JSON(ctx, t, b, http.MethodPost, "/api/v1/cluster/"+c.Action, c, &adminapi.Progress{})
		if code == http.StatusServiceUnavailable && ctx.Err() == nil {
			continue
		}
		require.Equal(t, http.StatusConflict, code, failure)
		return failure
	}
}

// InjectFault injects a fault. The node must have Config.Chaos set.
func InjectFault(t testing.TB, b *broker.Broker, r chaos.Request) chaos.Fault {
	t.Helper()
	status, body := HTTP(t, b, http.MethodPost, "/api/v1/chaos/faults", r)
	require.Equal(t, http.StatusOK, status, body)
	var f chaos.Fault
	require.NoError(t, json.Unmarshal([]byte(body), &f))
	return f
}

// ClearFaults removes all injected faults.
func ClearFaults(t testing.TB, b *broker.Broker) {
	t.Helper()
	code, body := HTTP(t, b, http.MethodDelete, "/api/v1/chaos/faults", nil)
	require.Equal(t, http.StatusOK, code, body)
}
