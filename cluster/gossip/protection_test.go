package gossip

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: the protection is sent if it fits, and never makes the facts too long.
func TestProtectionIsOptional(t *testing.T) {
	t.Parallel()
	n := Node{Name: "a", BootEpoch: 1, Protection: "10110"}
	for n.Protection != "" {
		b, err := n.encodeFitting()
		require.NoError(t, err)
		got, err := DecodeNode(b)
		require.NoError(t, err)
		require.Equal(t, n, got)
		n.Rack += "r"
	}
	require.Greater(t, len(n.Rack), MaxNodeBytes/2)
}
