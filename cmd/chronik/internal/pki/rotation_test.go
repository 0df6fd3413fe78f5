package pki

import (
	"crypto/tls"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/peers/rotation"
	"chronik/cluster/metafsm"
)

// generations returns a bundle and its successors.
func generations(t testing.TB, n int) []*Bundle {
	t.Helper()
	b, err := New("admin", "password")
	require.NoError(t, err)
	all := []*Bundle{b}
	for len(all) < n {
		b, err = b.Successor("next")
		require.NoError(t, err)
		all = append(all, b)
	}
	return all
}

// requireFiles checks that a node accepts exactly these bundles and uses the first.
func requireFiles(t *testing.T, dir string, trusted ...*Bundle) {
	t.Helper()
	var cas, keys strings.Builder
	for _, b := range trusted {
		cas.Write(b.Authority())
		keys.WriteString(base64.StdEncoding.EncodeToString(b.rest.GossipKey) + "\n")
	}
	paths := PathsIn(dir)
	for path, want := range map[string]string{paths.Authority: cas.String(), paths.GossipKeys: keys.String()} {
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for _, path := range []string{paths.Clients, paths.Nodes} {
		pair, err := tls.LoadX509KeyPair(path, path)
		require.NoError(t, err)
		require.NoError(t, pair.Leaf.CheckSignatureFrom(trusted[0].authority))
	}
}

// Goal: a node that crashes after any durable step of a rotation restarts in that phase, with the
// files of that phase. Method: each step is followed by Open instead of Sync.
func TestRotationSurvivesCrashes(t *testing.T) {
	t.Parallel()
	bundles, dir := generations(t, 2), t.TempDir()
	old, next := bundles[0], bundles[1]
	var n *Node
	restart := func(trusted ...*Bundle) {
		t.Helper()
		var err error
		n, err = Open(dir, old, nil)
		require.NoError(t, err)
		requireFiles(t, dir, trusted...)
	}
	restart(old)
	require.NoError(t, next.Write(PathsIn(dir).Delivery))
	require.NoError(t, n.Accept())
	require.NoFileExists(t, PathsIn(dir).Delivery)
	restart(old, next)
	require.NoError(t, next.Write(PathsIn(dir).Delivery)) // a crash before its deletion
	require.NoError(t, n.Advance())
	require.NoError(t, n.Accept())
	restart(next, old)
	require.NoError(t, n.Advance())
	require.NoError(t, n.Offer(old), "--secure-bundle still names the old one")
	restart(next)
	require.Equal(t, rotation.State{Bundle: old.Fingerprint(), Next: next.Fingerprint(), Phase: rotation.DropOld}, n.State())

	path := filepath.Join(dir, rotationFile)
	last, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, corrupt := range [][]byte{nil, last[:len(last)/2]} {
		require.NoError(t, os.WriteFile(path, corrupt, 0o600))
		_, err = Open(dir, old, nil)
		require.ErrorContains(t, err, rotationFile, "the node must not trust the old CA again")
	}
	require.NoError(t, n.Advance())
	require.NoError(t, os.WriteFile(path, last, 0o600)) // a crash before its deletion
	restart(next)
	require.Equal(t, rotation.State{Bundle: next.Fingerprint()}, n.State())
	require.Equal(t, []metafsm.Secret{old.FirstUserSeed()}, n.Secrets().FormerSeeds)
}

// Goal: only the direct successor begins a rotation, and a node never goes back.
func TestOnlyTheSuccessorIsAccepted(t *testing.T) {
	t.Parallel()
	bundles, dir := generations(t, 5), t.TempDir()
	n, err := Open(dir, bundles[2], nil)
	require.NoError(t, err)
	require.ErrorIs(t, n.Offer(bundles[0]), ErrReplaced)
	require.ErrorIs(t, n.Offer(bundles[1]), ErrReplaced)
	require.ErrorContains(t, n.Offer(bundles[4]), "nor its successor")
	require.ErrorContains(t, n.Offer(generations(t, 1)[0]), "nor its successor")
	require.NoError(t, os.WriteFile(PathsIn(dir).Delivery, bundles[3].Authority(), 0o600))
	require.ErrorIs(t, n.Accept(), errNoBundle)
	require.FileExists(t, PathsIn(dir).Delivery, "it may still be being copied")
	require.Equal(t, rotation.None, n.State().Phase)

	abandoned, err := bundles[2].Successor("lost")
	require.NoError(t, err)
	require.NoError(t, n.Offer(abandoned))
	require.NoError(t, n.Offer(bundles[3]))
	require.NoError(t, n.Advance())
	require.ErrorContains(t, n.Offer(abandoned), "must finish first")
	require.Equal(t, bundles[3].Fingerprint(), n.State().Next)
}

func FuzzParseProgress(f *testing.F) {
	n := &Node{dir: f.TempDir()}
	require.NoError(f, n.enter(generations(f, 2)[1], rotation.UseNew))
	raw, err := os.ReadFile(filepath.Join(n.dir, rotationFile))
	require.NoError(f, err)
	f.Add(raw)
	f.Add([]byte(`{"phase":9}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if next, phase, err := parseProgress(raw); err == nil {
			require.NotEmpty(t, next.Fingerprint())
			require.True(t, phase >= rotation.TrustBoth && phase <= rotation.DropOld)
		}
	})
}
