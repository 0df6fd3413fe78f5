package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: commands that run beside a node, such as a container's health check, find its admin API.
func TestOwnAdminAddress(t *testing.T) {
	t.Parallel()
	for listen, want := range map[string]string{
		"": "", "127.0.0.1:0": "", "not an address": "",
		"0.0.0.0:9700": "127.0.0.1:9700", ":9700": "127.0.0.1:9700", "[::]:9700": "127.0.0.1:9700", "10.0.0.7:9700": "10.0.0.7:9700",
	} {
		require.Equal(t, want, OwnAdminAddress(listen), listen)
	}
}
