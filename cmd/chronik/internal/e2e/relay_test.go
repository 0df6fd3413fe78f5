package e2e

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// launchWithOutput starts a node whose stdout and stderr are out, and returns its Kafka address.
func launchWithOutput(t *testing.T, out *os.File, flags ...string) (n *node, addr string) {
	t.Helper()
	addr = freeAddr(t)
	cmd := command(t, nil, startArgs(t.TempDir(), append(flags, "--kafka-addr", addr)...)...)
	cmd.Stdout, cmd.Stderr = out, out
	return launch(t, cmd), addr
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
	n, addr := launchWithOutput(t, write, "--log-level", "debug")
	eventually(t, "the node takes a record", func() bool { return chronik(t, "a\n", "produce", "t", "-b", addr).code == 0 })
	n.stop(t)
}
