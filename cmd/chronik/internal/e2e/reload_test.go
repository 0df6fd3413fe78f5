package e2e

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// Goal: SIGHUP changes the gossip keys of a running node, or says why not, and the
// node goes on.
func TestHangupReadsTheGossipKeysAgain(t *testing.T) {
	t.Parallel()
	keys := writeText(t, "AAAAAAAAAAAAAAAAAAAAAA==")
	n := startNode(t, t.TempDir(), "--gossip-keys", keys)
	for _, step := range []struct{ text, says string }{
		{"no key\n", "cannot reload all"},
		{"AQEBAQEBAQEBAQEBAQEBAQ==\nAAAAAAAAAAAAAAAAAAAAAA==\n", "gossip keys reloaded"},
	} {
		writeFile(t, keys, step.text)
		require.NoError(t, n.Signal(syscall.SIGHUP))
		n.awaitLog(t, step.says)
	}
	n.chronik(t, "", "topic", "create", "t").ok(t)
	n.stop(t)
}

// Goal: SIGHUP, as of a terminal that is closed, does not end a node that has nothing to
// read again.
func TestHangupDoesNotEndANode(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir())
	require.NoError(t, n.Signal(syscall.SIGHUP))
	n.awaitLog(t, "no key or certificate files")
	n.chronik(t, "", "topic", "create", "t").ok(t)
	n.stop(t)
}

// Goal: SIGHUP does not end a node that is still starting. Method: it waits for two
// others that never come.
func TestHangupDoesNotEndAStart(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	keys := writeText(t, "AAAAAAAAAAAAAAAAAAAAAA==")
	n := launch(t, command(t, nil, startArgs(t.TempDir(), "--expect", "3", "--join", freeAddr(t), "--gossip-keys", keys)...))
	n.awaitLog(t, "waiting")
	require.NoError(t, n.Signal(syscall.SIGHUP))
	n.stop(t) // a hangup would have ended it first
	require.Contains(t, n.log.String(), "stopping during startup")
}

// Goal: a node that waits for its cluster comes to it once it has the right keys.
func TestHangupReadsTheGossipKeysOfAStart(t *testing.T) {
	t.Parallel()
	right, wrong := writeText(t, "AAAAAAAAAAAAAAAAAAAAAA=="), writeText(t, "AQEBAQEBAQEBAQEBAQEBAQ==")
	first := startNode(t, t.TempDir(), "--gossip-keys", right)
	n := launch(t, command(t, nil, startArgs(t.TempDir(), "--join", first.Fact("gossip"), "--gossip-keys", wrong)...))
	n.awaitLog(t, "gossip keys differ")
	require.NoError(t, os.Rename(right, wrong))
	require.NoError(t, n.Signal(syscall.SIGHUP))
	n.awaitReady(t).stop(t)
	first.stop(t)
}
