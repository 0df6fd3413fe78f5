package main

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik"
	"chronik/bench"
	"chronik/bench/report"
	"chronik/internal/tier"
)

// Goal: both kinds of load count what was committed, and only that, and read all of it back.
// Method: short runs against a node.
func TestTransactions(t *testing.T) {
	tier.Integration(t)
	node := chronik.StartTest(t)
	cfg := bench.Defaults(bench.Produce)
	cfg.Bootstrap, cfg.Pids = []string{node.Addr()}, func() []int { return []int{os.Getpid()} }
	cfg.Partitions, cfg.Clients, cfg.WarmUp, cfg.Duration = []int{4}, []int{3}, 50*time.Millisecond, 500*time.Millisecond

	small := report.Result{Transactions: &report.Transactions{}}
	for ; small.Transactions.Committed == 0; cfg.Duration *= 2 { // a busy machine needs longer for one
		var err error
		small, err = transactions{partitions: 4}.run(t.Context(), cfg, t.TempDir())
		require.NoError(t, err)
	}
	require.Equal(t, 4*small.Transactions.Committed, small.Records)
	require.GreaterOrEqual(t, small.Verified.Records, small.Records)
	require.Zero(t, small.Verified.Records%4)
	require.EqualValues(t, 4, small.Verified.Partitions)
	require.Positive(t, small.Transactions.Syncs)
	require.Equal(t, small.Transactions.Committed, small.Latency.Samples)
	require.LessOrEqual(t, small.Latency.P50, small.Latency.P99)

	cfg.Clients, cfg.Duration = []int{1}, 500*time.Millisecond
	full, err := transactions{length: 20 * time.Millisecond}.run(t.Context(), cfg, "")
	require.NoError(t, err)
	require.Greater(t, full.Records, full.Transactions.Committed)
	require.Positive(t, full.Transactions.Plain)
	require.Greater(t, full.Verified.Records, full.Records, "what was written without transactions is read back, too")
	require.GreaterOrEqual(t, full.Latency.P50, 20.0)
}

// Goal: percentiles are durations that were seen.
func TestLatencyOf(t *testing.T) {
	var all []time.Duration
	for i := range 101 {
		all = append(all, time.Duration(100-i)*time.Millisecond)
	}
	got := latencyOf(all)
	require.Equal(t, []float64{50, 90, 99, 100, 50}, []float64{got.P50, got.P90, got.P99, got.Max, got.Mean})
	require.EqualValues(t, 101, got.Samples)
	require.Zero(t, latencyOf(nil))
}
