package main

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/bench/report"
)

// Goal: the server's processor time is taken while JetStream's load measures.
// Method: a load that only says when, and this process as the server.
func TestJetStreamServerUsage(t *testing.T) {
	dir := t.TempDir()
	j := jobs(options{})[0]
	load := func(script string) (report.Result, error) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "load"), []byte("#!/bin/sh\n"+script), 0o700)) //nolint:gosec // it is a program
		return loadJetStream(t.Context(), dir, &server{bootstrap: []string{"x:1"}, pids: func() []int { return []int{os.Getpid()} }}, j)
	}
	var stop atomic.Bool
	go func() {
		for !stop.Load() { // be busy
		}
	}()
	res, err := load(`echo now; sleep 0.3; echo now; echo '{"records": 500000, "seconds": 2}'`)
	stop.Store(true)
	require.NoError(t, err)
	require.Positive(t, res.Server.CPUSeconds)
	require.InEpsilon(t, 2*res.Server.CPUSeconds, res.Server.CPUPerMillion, 0.001)
	require.InEpsilon(t, res.Server.CPUSeconds/2, res.Server.Cores, 0.001)
	require.Positive(t, res.Server.RSSMaxMB)
	for script, want := range map[string]string{
		"echo no stream >&2; exit 1":          "no stream",
		"echo hello":                          `load generator: "hello"`,
		`echo now; echo now; echo '{}'`:       "no acknowledgement",
		`echo '{"records": 1, "seconds": 2}'`: "no acknowledgement",
	} {
		_, err := load(script)
		require.ErrorContains(t, err, want)
	}
}
