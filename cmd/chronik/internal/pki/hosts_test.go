package pki

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
)

// The bundle's hosts survive its file and are in the certificate at every start.
func TestCertificateHasTheHostsOfTheBundle(t *testing.T) {
	t.Parallel()
	b, err := New("admin", "password")
	require.NoError(t, err)
	require.Error(t, b.SetHosts([]string{"büro"}))
	require.NoError(t, b.SetHosts([]string{"chronik", "10.9.9.9"}))
	dir := t.TempDir()
	for own, given := range []*Bundle{b, nil} {
		host := []string{"pod-a", "pod-b"}[own]
		_, err = Open(dir, given, []string{host})
		require.NoError(t, err)
		pair, err := tls.LoadX509KeyPair(PathsIn(dir).Clients, PathsIn(dir).Clients)
		require.NoError(t, err)
		for _, name := range []string{"chronik", "10.9.9.9", host} {
			require.NoError(t, pair.Leaf.VerifyHostname(name))
		}
	}
}
