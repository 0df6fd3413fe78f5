package e2e

import (
	"net"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a service manager hears that the admin address answers, whom the node serves, and
// that it stops. Method: the test is the manager.
func TestServiceManagerIsTold(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	require.NoError(t, err)
	defer manager.Close()
	n := startNode(t, t.TempDir(), []string{"NOTIFY_SOCKET=" + socket})
	read := func() string {
		buf := make([]byte, 1000)
		size, err := manager.Read(buf)
		require.NoError(t, err)
		return string(buf[:size])
	}
	require.Equal(t, "READY=1\nSTATUS=waiting for the cluster, http://"+n.ready["admin"]+"/ready has the reason", read())
	require.Equal(t, "STATUS=serving Kafka clients at "+n.ready["kafka"], read())
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	require.Equal(t, "STOPPING=1\nSTATUS=stopping", read())
}
