package main

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/bench"
	"chronik/bench/report"
	"chronik/internal/tier"
)

// Goal: the groups become stable, and only what happens afterwards is counted.
func TestIdleGroups(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	node := brokertest.Start(t, brokertest.Small, func(cfg *broker.Config) { cfg.Consumer.HeartbeatInterval = 500 * time.Millisecond })
	cfg := bench.Config{
		Bootstrap: []string{node.Addrs().Kafka}, Pids: func() []int { return []int{os.Getpid()} }, Duration: time.Second,
	}
	readings := int64(0)
	res, err := idleGroups{groups: 3, members: 4}.run(t.Context(), cfg, func(context.Context) (int64, error) {
		readings++
		return 7 * readings, nil
	})
	require.NoError(t, err)
	require.EqualValues(t, 7, *res.Groups.Fsyncs)
	require.Equal(t, 12, res.Clients)
	require.Equal(t, res.Groups.Heartbeats, res.Latency.Samples)
}

// Goal: the table shows zero fsyncs as a result, and unknown ones as missing.
func TestFsyncCells(t *testing.T) {
	t.Parallel()
	r := results{Runs: []runResult{
		{System: "chronik", Result: &report.Result{Groups: &report.Groups{Fsyncs: new(int64(0))}}},
		{System: "kafka", Result: &report.Result{Groups: &report.Groups{}}},
	}}
	require.Equal(t, "0", r.cell("chronik", 0, "", logSyncs))
	require.Equal(t, "-", r.cell("kafka", 0, "", logSyncs))
}
