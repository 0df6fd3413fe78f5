package pki

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Goal: a bundle survives its file, and nothing else passes for one. Method: each line of it
// missing or changed.
func TestBundleRoundTrip(t *testing.T) {
	t.Parallel()
	b, err := New("admin", "password")
	require.NoError(t, err)
	raw, err := b.Encode()
	require.NoError(t, err)
	again, err := Parse(raw)
	require.NoError(t, err)
	require.Equal(t, b.rest, again.rest)
	require.True(t, b.authority.Equal(again.authority))
	require.Len(t, again.FirstUser(), 2)
	require.NotContains(t, fmt.Sprintf("%+v", again.FirstUser()), string(b.rest.Keys[0].StoredKey))
	for name, wrong := range map[string][]byte{
		"empty": nil, "half": raw[:len(raw)/2], "only the authority": b.Authority(), "text": []byte("hello"),
		"no users": append(b.Authority(), pem.EncodeToMemory(&pem.Block{Type: restBlock, Bytes: []byte("{}")})...),
	} {
		_, err := Parse(wrong)
		require.ErrorIs(t, err, errNoBundle, name)
	}
	other, err := New("admin", "password")
	require.NoError(t, err)
	_, err = Parse(append(raw, other.Authority()...))
	require.ErrorIs(t, err, errNoBundle, "the key of another authority")
}

func FuzzParse(f *testing.F) {
	b, err := New("admin", "password")
	require.NoError(f, err)
	raw, err := b.Encode()
	require.NoError(f, err)
	f.Add(raw)
	f.Add(pem.EncodeToMemory(&pem.Block{Type: restBlock, Bytes: []byte(`{"keys":[{"mechanism":9}]}`)}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b, err := Parse(raw); err == nil {
			_, err := b.Encode()
			require.NoError(t, err)
			b.FirstUser()
		}
	})
}

// Goal: a node has certificates that clients and other nodes take, makes new ones only when it has
// to, and lets nobody else read them. The bundle is needed once.
func TestNodeMakesItsFiles(t *testing.T) {
	t.Parallel()
	b, err := New("admin", "password")
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "secure")
	_, err = Open(dir, nil, nil)
	require.ErrorIs(t, err, os.ErrNotExist)
	n, err := Open(dir, b, []string{"host1", "10.1.2.3", "0.0.0.0", ""})
	require.NoError(t, err)
	paths := PathsIn(dir)
	leaf := func(path string) *x509.Certificate {
		pair, err := tls.LoadX509KeyPair(path, path)
		require.NoError(t, err)
		return pair.Leaf
	}
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(b.Authority()))
	for _, host := range []string{"host1", "localhost", "10.1.2.3", "127.0.0.1", "::1"} {
		_, err := leaf(paths.Clients).Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
		require.NoError(t, err, host)
	}
	require.Empty(t, leaf(paths.Nodes).DNSNames)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		_, err := leaf(paths.Nodes).Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}})
		require.NoError(t, err)
	}
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, 5)
	for _, f := range files {
		info, err := f.Info()
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm(), f.Name())
	}

	first := leaf(paths.Clients)
	renewed, err := n.renew()
	require.NoError(t, err)
	require.False(t, renewed)
	_, err = Open(dir, nil, []string{"host1", "10.1.2.3"})
	require.NoError(t, err)
	require.Equal(t, first.SerialNumber, leaf(paths.Clients).SerialNumber)
	moved, err := Open(dir, nil, []string{"host2"})
	require.NoError(t, err)
	require.NotEqual(t, first.SerialNumber, leaf(paths.Clients).SerialNumber)
	require.NoError(t, os.WriteFile(paths.Nodes, []byte("half"), 0o600))
	renewed, err = moved.renew()
	require.NoError(t, err)
	require.True(t, renewed)
	require.Greater(t, time.Until(leaf(paths.Nodes).NotAfter), nodeLife-time.Hour)
}
