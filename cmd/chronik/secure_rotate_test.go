package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/peers/rotation"
	"chronik/cmd/chronik/access"
	"chronik/cmd/chronik/secure"
	"chronik/protocol/adminapi"
)

// bundleFiles is the JSON output of 'secure init' and 'secure rotate'.
type bundleFiles struct{ User, Password, Bundle, Authority, Authorities, Client, Librdkafka, Fingerprint string }

func initBundle(t *testing.T, flags ...string) bundleFiles {
	t.Helper()
	return into[bundleFiles](t, chronik(t, "", append([]string{"secure", "init", "--dir", t.TempDir(), "--json"}, flags...)...).ok(t))
}

func successorOf(t *testing.T, bundle, dir string) bundleFiles {
	t.Helper()
	return into[bundleFiles](t, chronik(t, "", "secure", "rotate", "--bundle", bundle, "--dir", dir, "--no-wait", "--json").ok(t))
}

// Goal: the successor is generated once, without a cluster, and never over another bundle.
func TestSecureRotatePrepares(t *testing.T) {
	t.Parallel()
	old, dir := initBundle(t, "--bootstrap", "host1,host2"), t.TempDir()
	next := successorOf(t, old.Bundle, dir)
	require.NotEqual(t, old.Password, next.Password)
	require.Equal(t, next, successorOf(t, old.Bundle, dir))
	settings, err := access.ReadFile(next.Client)
	require.NoError(t, err)
	require.Equal(t, "host1:9092,host2:9092", settings["bootstrap.servers"])

	rotate := func(bundle, dir string) result {
		return chronik(t, "", "secure", "rotate", "--bundle", bundle, "--dir", dir, "--no-wait")
	}
	steps := rotate(old.Bundle, dir).ok(t).out
	require.Regexp(t, `(?s)1\..*ca-both\.pem.*2\..*cluster\.bundle.*3\..*admin\.properties.*4\..*ca\.pem`, steps)
	require.NotContains(t, steps, next.Password)
	rotate(old.Bundle, filepath.Dir(old.Bundle)).fails(t, exitFailure, "choose a new --dir")
	rotate(next.Bundle, dir).fails(t, exitFailure, "choose a new --dir")
	rotate(initBundle(t).Bundle, dir).fails(t, exitFailure, "choose a new --dir")
	rotate(old.Bundle, "").fails(t, exitUsage, "required")
}

func TestRotateNamesTheNodesItWaitsFor(t *testing.T) {
	t.Parallel()
	done := adminapi.RotationNode{ID: 1, Label: "a", Bundle: "new", Phase: "none"}
	ahead := adminapi.RotationNode{ID: 2, Label: "b", Bundle: "old", Next: "new", Phase: "use-new"}
	for want, nodes := range map[string][]adminapi.RotationNode{
		"":                                      {done},
		"the cluster's list of nodes":           nil,
		"node 2 (b), which is in phase use-new": {done, ahead},
		"node 3 (c), which does not have the new bundle": {ahead, {ID: 3, Label: "c", Bundle: "old", Phase: "none"}},
		"node 3 (c), which does not respond (start it, or remove it with 'chronik cluster remove'): down": {
			ahead, {ID: 3, Label: "c", Phase: adminapi.PhaseUnknown, Problem: "down"},
		},
	} {
		require.Equal(t, want, waitsFor(&adminapi.Rotation{Nodes: nodes}, "new"))
	}
}

// Goal: a node that has a bundle never ignores another --secure-bundle or a token silently.
func TestLaterBundleIsNotIgnored(t *testing.T) {
	t.Parallel()
	dir, old := t.TempDir(), initBundle(t)
	next := successorOf(t, old.Bundle, t.TempDir())
	var cfg broker.Config
	start := func(s settings) (string, error) {
		var log syncBuffer
		s.dataDir, cfg = dir, broker.Config{DataDir: dir, Logger: zerolog.New(&log)}
		err := s.makeLock(t.Context(), &cfg)
		return log.String(), err
	}
	for _, bundle := range []string{old.Bundle, old.Bundle, filepath.Join(dir, "deleted"), next.Bundle} {
		log, err := start(settings{secureBundle: bundle})
		require.NoError(t, err)
		require.Empty(t, log)
	}
	require.Equal(t, rotation.TrustBoth, cfg.Rotation.State().Phase)
	for range 3 {
		require.NoError(t, cfg.Rotation.Advance())
	}
	for _, s := range []settings{{secureBundle: old.Bundle}, {secureBundle: old.Client}, {secureToken: "another"}} {
		log, err := start(s)
		require.NoError(t, err)
		require.Regexp(t, `"warn".*is ignored`, log)
		require.Equal(t, rotation.State{Bundle: next.Fingerprint}, cfg.Rotation.State())
	}
	other := initBundle(t).Bundle
	_, err := start(settings{secureBundle: other})
	require.ErrorContains(t, err, "chronik secure rotate")
	require.ErrorContains(t, (&settings{secureBundle: other}).checkLock(&cfg), "chronik secure rotate")
}

// Goal: the first user's files name a listener that authenticates it, and trust that listener's
// certificate without copying its key.
func TestFirstUserFilesMatchTheListener(t *testing.T) {
	t.Parallel()
	ownDir := t.TempDir()
	own, err := secure.New("x", "x")
	require.NoError(t, err)
	_, err = secure.Open(ownDir, own, nil)
	require.NoError(t, err)
	plain, ssl := broker.Listener{Name: "PLAINTEXT", Addr: "127.0.0.1:1"}, broker.Listener{Name: "SSL", Addr: "127.0.0.1:2"}
	for want, listeners := range map[string][]broker.Listener{
		"localhost:3\nsecurity.protocol=SASL_SSL\n":       {plain, ssl, {Name: "OUTSIDE", Protocol: "SASL_SSL", Addr: "0.0.0.0:3"}},
		"127.0.0.1:4\nsecurity.protocol=SASL_PLAINTEXT\n": {plain, ssl, {Name: "SASL_PLAINTEXT", Addr: "127.0.0.1:4"}},
		"127.0.0.1:1\nsecurity.protocol=PLAINTEXT\n":      {plain},
	} {
		s := settings{secure: true, dataDir: t.TempDir()}
		cfg := broker.Config{DataDir: s.dataDir, Listeners: listeners, Logger: zerolog.New(io.Discard)}
		cfg.KafkaTLS.Cert = secure.PathsIn(ownDir).Clients
		require.NoError(t, s.makeLock(t.Context(), &cfg))
		for name, certificates := range map[string]string{
			"admin.properties": "(?s)BEGIN CERT.*BEGIN CERT", "admin.librdkafka.properties": "truststore.pem",
		} {
			raw, err := os.ReadFile(filepath.Join(s.dataDir, broker.SecureDir, name))
			require.NoError(t, err)
			require.Contains(t, string(raw), "bootstrap.servers="+want)
			require.Regexp(t, certificates, string(raw))
			require.NotContains(t, string(raw), "PRIVATE KEY")
		}
		ca, err := os.ReadFile(secure.PathsIn(filepath.Join(s.dataDir, broker.SecureDir)).Authority)
		require.NoError(t, err)
		require.NotRegexp(t, "(?s)BEGIN CERT.*BEGIN CERT", string(ca), "peers are authenticated by the cluster CA alone")
	}
}

// Goal: a repeated command still distrusts the old CA when --bundle has become the successor.
func TestRepeatedRotateKnowsTheOldCA(t *testing.T) {
	t.Parallel()
	old, dir := initBundle(t), t.TempDir()
	next := successorOf(t, old.Bundle, dir)
	before, err := secure.Read(old.Bundle)
	require.NoError(t, err)
	after, err := secure.Read(next.Bundle)
	require.NoError(t, err)
	require.NoError(t, after.Write(old.Bundle))
	s, err := (&rotateFlags{bundle: old.Bundle, dir: dir}).prepare()
	require.NoError(t, err)
	ca, err := s.oldCA()
	require.NoError(t, err)
	require.True(t, ca.Equal(before.CA()))
}
