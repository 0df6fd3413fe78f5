package brokertest

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// Context returns a context that ends after tier.Timeout, or with the test.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls condition until it holds, and fails the test after tier.Timeout. Unlike
// require.Eventually it calls condition on the caller's goroutine, so condition may fail the test.
func Eventually(t testing.TB, condition func() bool, what ...any) {
	t.Helper()
	for began := time.Now(); ; {
		asked := time.Now()
		if condition() {
			return
		}
		if time.Since(began) > tier.Timeout {
			require.Fail(t, "timed out waiting for a condition", what...)
		}
		time.Sleep(max(5*time.Millisecond, time.Since(asked))) // use at most half of the polled node's time
	}
}

// AwaitReady waits until /ready succeeds and returns its body. A node is not ready while a shard
// has no leader.
func AwaitReady(t testing.TB, b *broker.Broker) (body string) {
	t.Helper()
	Eventually(t, func() bool {
		var status int
		status, body = HTTP(t, b, http.MethodGet, "/ready", nil)
		return status == http.StatusOK
	})
	return body
}

// AwaitHealthy waits until b reports exactly the given number of nodes and no problems.
func AwaitHealthy(ctx context.Context, t testing.TB, b *broker.Broker, nodes int) {
	t.Helper()
	var problems []string
	Eventually(t, func() bool {
		c := Status(ctx, t, b)
		problems = c.Problems
		return len(c.Nodes) == nodes && len(problems) == 0
	}, "%v", &problems)
}
