//go:build integration

package e2e

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// Goal: a single node whose checkpoints are all corrupt names the command that repairs it, and loses
// nothing while its write-ahead log has the whole history.
func TestRepairRebuildsCorruptCheckpoints(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, nil)
	n.chronik(t, lines(100), "produce", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	files, err := filepath.Glob(filepath.Join(dir, "replicas/s*/r*/checkpoint/*"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		raw[len(raw)/2] ^= 1
		require.NoError(t, os.WriteFile(file, raw, 0o600))
	}
	run := func(args ...string) result {
		return runCommand(t, command(t, nil, append(args, "--data-dir", dir)...), "")
	}

	require.Contains(t, run("doctor", "repair", "--dry-run").ok(t).out, "nothing is lost")
	const anyPort = "127.0.0.1:0"
	failed := run("start", "--kafka-addr", anyPort, "--admin-addr", anyPort, "--raft-addr", anyPort, "--gossip-addr", anyPort)
	require.Equal(t, broker.ExitStorage, failed.code)
	require.Contains(t, failed.err, "chronik doctor repair")
	run("doctor", "repair").ok(t)
	require.Contains(t, run("doctor", "repair").ok(t).out, "all checkpoints are intact")

	n = startNode(t, dir, nil)
	require.Equal(t, lines(100), n.chronik(t, "", "consume", "t", "--until-end").ok(t).out)
}
