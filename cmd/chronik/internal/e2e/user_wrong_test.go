package e2e

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/access"
	"chronik/internal/tier"
)

var crowd = flag.Int("crowd", 100, "clients with a wrong password")

// Goal: a crowd of clients that come again and again with a wrong password never gets in, and keeps
// nobody else from working or from logging in. Method: who behaves is a process of its own, or it would
// wait for the crowd's goroutines. The longest wait is in the test's log, and no verdict: a busy machine
// has its own.
func TestWrongPasswordsHoldUpNobody(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const rounds = 12
	dir := t.TempDir()
	n := startNode(t, dir, "--secure", "--log-level", "error")
	properties := filepath.Join(dir, "secure", "admin.properties")
	right, err := access.ReadFile(properties)
	require.NoError(t, err)
	clientOf := func(user, password, mechanism string) *access.Client {
		s := maps.Clone(right)
		s[access.User], s[access.Password], s[access.Mechanism] = user, password, mechanism
		c, err := s.Client()
		require.NoError(t, err)
		return c
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	mechanisms := []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}
	var refused, inside atomic.Int64
	var wg sync.WaitGroup
	for i := range *crowd {
		wg.Go(func() {
			user := []string{"admin", fmt.Sprintf("nobody%d", i)}[i%2]
			for ctx.Err() == nil {
				nc, err := clientOf(user, rand.Text(), mechanisms[i%3]).Dial(ctx, n.Fact("kafka"))
				if err == nil {
					inside.Add(1)
					nc.Close()
				}
				refused.Add(1)
			}
		})
	}
	eventually(t, "all of them were refused", func() bool { return refused.Load() >= int64(*crowd) })

	var longest time.Duration
	began, before := time.Now(), refused.Load()
	for i := range rounds {
		at := time.Now()
		n.chronik(t, "next\n", "produce", "t", "--command-config", properties, "--sasl-mechanism", mechanisms[i%3]).ok(t)
		longest = max(longest, time.Since(at))
	}
	t.Logf("%.0f wrong passwords a second; longest time to start, log in and write: %v", float64(refused.Load()-before)/time.Since(began).Seconds(), longest)
	cancel()
	wg.Wait()
	require.Zero(t, inside.Load())
	n.stop(t)
}
