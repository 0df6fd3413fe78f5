package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/start"
)

// Goal: after a storage failure, and only then, the automatic restart leaves the disk alone, and
// the operator's restart after it runs the node again.
func TestFailureMarkerBreaksTheRestartLoop(t *testing.T) {
	t.Parallel()
	marker, log, runs := filepath.Join(t.TempDir(), "failure"), zerolog.Nop(), 0
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	start := func(outcome error) int {
		return cli.ExitCode(start.WithFailureMarker(stopped, marker, &log, func() error { runs++; return outcome }))
	}
	require.Equal(t, cli.ExitFailure, start(errors.New("a crash")))
	require.Equal(t, broker.ExitStorage, start(cli.StorageFailure(errors.New("fsync failed"))))
	require.Equal(t, 2, runs)
	require.Equal(t, broker.ExitStorage, start(nil))
	require.Equal(t, 2, runs, "the automatic restart does not run the node")
	require.Zero(t, start(nil))
	require.Equal(t, 3, runs)

	require.NoError(t, os.WriteFile(marker, []byte("somebody's notes"), 0o600))
	chronik(t, "", "start", "--storage-failure-marker", marker, "--data-dir", t.TempDir(), "--kafka-addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0",
		"--raft-addr=127.0.0.1:0", "--gossip-addr=127.0.0.1:0").fails(t, cli.ExitUsage, "was not written by a node")
	require.FileExists(t, marker)
}
