package process

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// program writes a shell script that stands for the built program.
func program(t *testing.T, body string) Options {
	t.Helper()
	path := filepath.Join(t.TempDir(), "program")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+body), 0o700))
	return Options{Command: []string{path}, Flags: []string{"--kafka-addr", "x"}}
}

func startNode(t *testing.T, body string) (*Node, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	n, err := Start(ctx, program(t, body))
	require.NoError(t, err)
	return n, ctx
}

const serve = `echo "arguments: $*" >&2
echo "chronik ready kafka=1.2.3.4:5 raft=[::1]:6 node_id=7 took=1ms"
while true; do sleep 0.01; done`

func TestReadyKillAndFacts(t *testing.T) {
	n, ctx := startNode(t, serve)
	require.NoError(t, n.AwaitReady(ctx))
	require.Equal(t, "1.2.3.4:5", n.Fact("kafka"))
	require.Equal(t, "[::1]:6", n.Fact("raft"))
	require.Equal(t, "7", n.Fact("node_id"))
	require.Empty(t, n.Fact("gossip"))
	require.True(t, n.Running())
	n.Pause()
	n.Resume()
	require.NoError(t, n.Kill())
	require.Contains(t, n.Log(), "arguments: start --log-format json --kafka-addr x", "the log is whole once the process is gone")
	require.False(t, n.Running())
	require.ErrorContains(t, n.Kill(), "exited unexpectedly")
}

// Goal: a node has a group of its own, which no Ctrl-C in a terminal reaches, and ends with all of
// it. Method: another process that keeps its output open.
func TestKillEndsTheWholeGroup(t *testing.T) {
	n, ctx := startNode(t, "sleep 1000 &\n"+serve)
	require.NoError(t, n.AwaitReady(ctx))
	require.NoError(t, n.Kill())
}

// Goal: a hangup does not end a process that has just begun, and reaches it. Method: one that listens to
// signals late.
func TestReloadWaitsForTheProgram(t *testing.T) {
	hangups := make(chan os.Signal, 1) // under nohup the shell would begin with them ignored, and could not listen
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	n, ctx := startNode(t, `sleep 0.1; trap "echo read again >&2" HUP; echo begun >&2`+"\n"+serve)
	n.Reload()
	require.NoError(t, n.AwaitReady(ctx))
	require.Eventually(t, func() bool { return strings.Contains(n.Log(), "read again") }, time.Minute, time.Millisecond)
	require.NoError(t, n.Kill())
}

func TestStopInOrder(t *testing.T) {
	n, ctx := startNode(t, `trap "exit 0" TERM`+"\n"+serve)
	require.NoError(t, n.AwaitReady(ctx))
	require.NoError(t, n.Stop(ctx))
	n, ctx = startNode(t, `trap "echo no good >&2; exit 3" TERM`+"\n"+serve)
	require.NoError(t, n.AwaitReady(ctx))
	require.ErrorContains(t, n.Stop(ctx), "no good")
}

// A process that ends before it is ready is reported with the end of its log.
func TestEndsByItself(t *testing.T) {
	n, ctx := startNode(t, `echo "the port is taken" >&2; exit 1`)
	require.ErrorContains(t, n.AwaitReady(ctx), "the port is taken")
	require.ErrorContains(t, n.Kill(), "exit status 1")
	require.Empty(t, n.Fact("kafka"))
}

func TestTailKeepsTheEnd(t *testing.T) {
	var tail tail
	for range 100 {
		_, err := tail.Write([]byte(strings.Repeat("x", 10_000)))
		require.NoError(t, err)
	}
	_, err := tail.Write([]byte("the end"))
	require.NoError(t, err)
	require.LessOrEqual(t, len(tail.String()), 3*tailBytes)
	require.True(t, strings.HasSuffix(tail.String(), "the end"))
}
