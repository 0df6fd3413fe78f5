package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/clitest"
	"chronik/internal/tier"
)

// Goal: SIGHUP changes the gossip keys of a running node, or says why not, and the
// node goes on.
func TestHangupReadsTheGossipKeysAgain(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	write := func(text string) { require.NoError(t, os.WriteFile(keys, []byte(text), 0o600)) }
	write("AAAAAAAAAAAAAAAAAAAAAA==\n")
	n := startNode(t, t.TempDir(), nil, "--gossip-keys", keys)
	for _, step := range []struct{ text, says string }{
		{"no key\n", "cannot reload all"},
		{"AQEBAQEBAQEBAQEBAQEBAQ==\nAAAAAAAAAAAAAAAAAAAAAA==\n", "gossip keys reloaded"},
	} {
		write(step.text)
		require.NoError(t, n.cmd.Process.Signal(syscall.SIGHUP))
		eventually(t, step.says, func() bool { return strings.Contains(n.log.String(), step.says) })
	}
	n.chronik(t, "", "topic", "create", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: SIGHUP, as of a terminal that is closed, does not end a node that has nothing to
// read again.
func TestHangupDoesNotEndANode(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir(), nil)
	require.NoError(t, n.cmd.Process.Signal(syscall.SIGHUP))
	eventually(t, "it says so", func() bool { return strings.Contains(n.log.String(), "no key or certificate files") })
	n.chronik(t, "", "topic", "create", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: SIGHUP does not end a node that is still starting. Method: it waits for two
// others that never come.
func TestHangupDoesNotEndAStart(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys")
	require.NoError(t, os.WriteFile(keys, []byte("AAAAAAAAAAAAAAAAAAAAAA==\n"), 0o600))
	cmd := command(t, nil, "start", "--data-dir", filepath.Join(dir, "data"), "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0",
		"--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--expect", "3", "--join", freeAddr(t), "--gossip-keys", keys, "--log-format", "json")
	log := &clitest.SyncBuffer{}
	cmd.Stderr = log
	require.NoError(t, cmd.Start())
	defer cmd.Process.Kill()
	eventually(t, "it waits for the others", func() bool { return strings.Contains(log.String(), "waiting") })
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait(), "a hangup would have ended it first; log:\n%s", log)
	require.Contains(t, log.String(), "stopping during startup")
}

// Goal: a node that waits for its cluster comes to it once it has the right keys.
func TestHangupReadsTheGossipKeysOfAStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	right, wrong := filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	require.NoError(t, os.WriteFile(right, []byte("AAAAAAAAAAAAAAAAAAAAAA==\n"), 0o600))
	require.NoError(t, os.WriteFile(wrong, []byte("AQEBAQEBAQEBAQEBAQEBAQ==\n"), 0o600))
	first := startNode(t, t.TempDir(), nil, "--gossip-keys", right)
	cmd := command(t, nil, "start", "--data-dir", filepath.Join(dir, "data"), "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0",
		"--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--join", first.ready["gossip"], "--gossip-keys", wrong, "--log-format", "json")
	log := &clitest.SyncBuffer{}
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	defer cmd.Process.Kill()
	eventually(t, "it says why it waits", func() bool { return strings.Contains(log.String(), "gossip keys differ") })
	require.NoError(t, os.Rename(right, wrong))
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	eventually(t, "it is ready", func() bool { return strings.Contains(log.String(), "chronik ready") })
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait(), "%s", log)
	require.Zero(t, first.stop(t, syscall.SIGTERM))
}
