package e2e

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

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
