package process

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: no port is given out twice, and another process cannot have the same
// block. Method: more than a block of them, and a look at the guards.
func TestPortsAreGivenOutOnce(t *testing.T) {
	seen := make(map[string]bool)
	for range 3 * blockPorts {
		addr, err := FreeAddr()
		require.NoError(t, err)
		require.False(t, seen[addr], addr)
		seen[addr] = true
	}
	for _, guard := range ports.guards {
		_, err := net.Listen("tcp", guard.Addr().String())
		require.Error(t, err)
	}
}
