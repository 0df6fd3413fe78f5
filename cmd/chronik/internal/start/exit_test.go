package start

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/wal"
	"chronik/wal/checkpoint"
)

// Goal: after a storage failure, and only then, the automatic restart leaves the disk alone, and
// the operator's restart after it runs the node again.
func TestFailureMarkerBreaksTheRestartLoop(t *testing.T) {
	t.Parallel()
	marker, log, runs := filepath.Join(t.TempDir(), "failure"), zerolog.Nop(), 0
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	start := func(outcome error) int {
		return cli.ExitCode(withFailureMarker(stopped, marker, &log, func() error { runs++; return outcome }))
	}
	require.Equal(t, cli.ExitFailure, start(errors.New("a crash")))
	require.Equal(t, broker.ExitStorage, start(cli.StorageFailure(errors.New("fsync failed"))))
	require.Equal(t, 2, runs)
	require.Equal(t, broker.ExitStorage, start(nil))
	require.Equal(t, 2, runs, "the automatic restart does not run the node")
	require.Zero(t, start(nil))
	require.Equal(t, 3, runs)

	require.NoError(t, os.WriteFile(marker, []byte("somebody's notes"), 0o600))
	cmd := Command(nil)
	cmd.SetErr(io.Discard)
	cmd.SetOut(io.Discard)
	cmd.SetArgs([]string{
		"--storage-failure-marker", marker, "--data-dir", t.TempDir(), "--kafka-addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0",
		"--raft-addr=127.0.0.1:0", "--gossip-addr=127.0.0.1:0",
	})
	err := cmd.ExecuteContext(t.Context())
	require.ErrorContains(t, err, "was not written by a node")
	require.Equal(t, cli.ExitUsage, cli.ExitCode(err))
	require.FileExists(t, marker)
}

// Goal: storage that cannot be trusted ends with its own exit code.
func TestStorageFailureHasItsOwnExitCode(t *testing.T) {
	t.Parallel()
	cause := errors.New("bits flipped")
	for _, err := range []error{
		&wal.CorruptionError{Err: cause}, &broker.StorageError{Err: cause},
	} {
		got := startError(broker.Config{}, fmt.Errorf("open: %w", err))
		require.Equal(t, 74, cli.ExitCode(got))
		require.ErrorIs(t, got, cause)
	}
	for _, err := range []error{&wal.CorruptionError{Err: cause}, &checkpoint.CorruptionError{Err: cause}} {
		require.ErrorContains(t, startError(broker.Config{}, &broker.StorageError{Err: err}), "chronik cluster remove NODE")
	}
	require.Equal(t, cli.ExitFailure, cli.ExitCode(startError(broker.Config{}, cause)))
	require.Equal(t, 74, broker.ExitStorage)
}
