package acl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: 'acl add' rejects a host that no client's address can match.
func TestACLHosts(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"*", "10.1.2.3", "10.0.0.0/8", "::1", "0:0:0:0:0:0:0:1", "fd00::/8", "::ffff:10.1.2.3"} {
		require.NoError(t, checkACLHost(host), host)
	}
	for _, host := range []string{"", "localhost", "10.1.*", "*.example.com", "10.1.2.3:9092", "[::1]", "10.0.0.0/33", "::ffff:10.0.0.0/104"} {
		require.ErrorContains(t, checkACLHost(host), "never matches", host)
	}
}
