//go:build integration

package neighbours

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/process"
)

var (
	length = flag.Duration("for", 5*time.Second, "how long clients waste what the node has")
	wait   = flag.Duration("wait", 30*time.Second, "the longest that a request of a client that behaves may wait")
	built  = flag.String("binary", "", "the program, if it is not to be built")
)

// memoryMax is the most that a node may take whose budget is 256 MiB.
const memoryMax = 450 << 20

// Goal: whatever clients waste, a node stays near its budget of memory, others are served in
// time, and nothing of it stays. Method: all kinds of them at once, beside some that behave.
func TestNobodyIsHurtByHisNeighbours(t *testing.T) {
	program := *built
	if program == "" {
		var err error
		program, err = process.Build(t.Context(), t.TempDir())
		require.NoError(t, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), *length+10*time.Minute)
	defer cancel()
	report, err := Run(ctx, Options{
		Command: []string{program}, Flags: []string{"--data-dir", t.TempDir(), "--memory", "256MiB", "--offsets-partitions", "1"},
		For: *length, Settle: 5 * time.Minute, Log: t.Logf,
	})
	t.Logf("before %+v, after %+v", report.Before, report.After)
	require.NoError(t, err)
	require.Less(t, report.Peak, int64(memoryMax))
	for name, longest := range report.Waits {
		require.Less(t, longest, *wait, name)
	}
}
