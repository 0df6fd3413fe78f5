package e2e

import (
	"net"
	"path/filepath"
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
	n := launch(t, command(t, []string{"NOTIFY_SOCKET=" + socket}, startArgs(t.TempDir())...)).awaitReady(t)
	read := func() string {
		buf := make([]byte, 1000)
		size, err := manager.Read(buf)
		require.NoError(t, err)
		return string(buf[:size])
	}
	require.Equal(t, "READY=1\nSTATUS=waiting for the cluster, http://"+n.Fact("admin")+"/ready has the reason", read())
	require.Equal(t, "STATUS=serving Kafka clients at "+n.Fact("kafka"), read())
	n.stop(t)
	require.Equal(t, "STOPPING=1\nSTATUS=stopping", read())
}
