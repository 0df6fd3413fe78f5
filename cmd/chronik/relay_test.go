package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// Goal: who writes a log line never waits for who reads it. What was dropped is counted, and
// the rest is whole and in order. Method: a pipe that is read late.
func TestRelayDropsWhatNobodyReads(t *testing.T) {
	tier.Integration(t)
	read, write := io.Pipe()
	r := newRelay(write)
	r.onLoss(func(lost int) { fmt.Fprintf(r, "lost %d\n", lost) })
	const lines = 200_000 // more than fit
	for i := range lines {
		fmt.Fprintf(r, "line %d\n", i)
	}
	var next, lost int
	for lost == 0 {
		var line [64]byte
		n, err := read.Read(line[:])
		require.NoError(t, err)
		if _, err := fmt.Sscanf(string(line[:n]), "lost %d\n", &lost); err == nil {
			break
		}
		require.Equal(t, fmt.Sprintf("line %d\n", next), string(line[:n]))
		next++
	}
	require.Equal(t, lines, next+lost)
	fmt.Fprintln(r, "the end")
	go r.end()
	rest := make([]byte, 64)
	n, err := read.Read(rest)
	require.NoError(t, err)
	require.Equal(t, "the end\n", string(rest[:n]))
}

// Goal: all that was written is out when the process ends, if somebody reads it.
func TestRelayEndsWithTheLastLine(t *testing.T) {
	out := &syncBuffer{}
	r := newRelay(out)
	logger := zerolog.New(r)
	for range 100 {
		logger.Info().Msg("x")
	}
	r.end()
	require.Equal(t, 100, strings.Count(out.String(), "\n"))
	logger.Info().Msg("too late")
	require.Equal(t, 100, strings.Count(out.String(), "\n"))
}

// Goal: a node whose log and ready line nobody reads, though somebody could, serves and stops.
// Method: both go to a pipe that is full.
func TestNodeOutlivesHangingReaderOfItsLog(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	defer read.Close()
	defer write.Close()
	require.NoError(t, write.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	_, err = write.Write(make([]byte, 16<<20))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the pipe is full")
	addr := freeAddr(t)
	n := &node{ready: map[string]string{"kafka": addr}, cmd: command(t, nil, "start", "--log-level", "debug", "--kafka-addr", addr,
		"--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--data-dir", t.TempDir())}
	n.cmd.Stdout, n.cmd.Stderr = write, write
	require.NoError(t, n.cmd.Start())
	defer n.cmd.Process.Kill()
	eventually(t, "the node takes a record", func() bool { return n.chronik(t, "a\n", "produce", "t").code == 0 })
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}
