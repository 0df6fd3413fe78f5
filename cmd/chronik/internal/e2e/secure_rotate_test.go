package e2e

import (
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/peers/rotation"
	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/pki"
	"chronik/cmd/chronik/internal/secure"
	"chronik/cmd/chronik/internal/start"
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
	rotate(old.Bundle, filepath.Dir(old.Bundle)).fails(t, cli.ExitFailure, "choose a new --dir")
	rotate(next.Bundle, dir).fails(t, cli.ExitFailure, "choose a new --dir")
	rotate(initBundle(t).Bundle, dir).fails(t, cli.ExitFailure, "choose a new --dir")
	rotate(old.Bundle, "").fails(t, cli.ExitUsage, "required")
}

// Goal: a node that has a bundle never ignores another --secure-bundle or a token silently.
func TestLaterBundleIsNotIgnored(t *testing.T) {
	t.Parallel()
	dir, old := t.TempDir(), initBundle(t)
	next := successorOf(t, old.Bundle, t.TempDir())
	var cfg broker.Config
	apply := func(s start.Settings) (string, error) {
		var log clitest.SyncBuffer
		s.DataDir, cfg = dir, broker.Config{DataDir: dir, Logger: zerolog.New(&log)}
		err := s.MakeLock(t.Context(), &cfg)
		return log.String(), err
	}
	for _, bundle := range []string{old.Bundle, old.Bundle, filepath.Join(dir, "deleted"), next.Bundle} {
		log, err := apply(start.Settings{SecureBundle: bundle})
		require.NoError(t, err)
		require.Empty(t, log)
	}
	require.Equal(t, rotation.TrustBoth, cfg.Rotation.State().Phase)
	for range 3 {
		require.NoError(t, cfg.Rotation.Advance())
	}
	for _, s := range []start.Settings{{SecureBundle: old.Bundle}, {SecureBundle: old.Client}, {SecureToken: "another"}} {
		log, err := apply(s)
		require.NoError(t, err)
		require.Regexp(t, `"warn".*is ignored`, log)
		require.Equal(t, rotation.State{Bundle: next.Fingerprint}, cfg.Rotation.State())
	}
	other := initBundle(t).Bundle
	_, err := apply(start.Settings{SecureBundle: other})
	require.ErrorContains(t, err, "chronik secure rotate")
	require.ErrorContains(t, (&start.Settings{SecureBundle: other}).CheckLock(&cfg), "chronik secure rotate")
}

// Goal: a repeated command still distrusts the old CA when --bundle has become the successor.
func TestRepeatedRotateKnowsTheOldCA(t *testing.T) {
	t.Parallel()
	old, dir := initBundle(t), t.TempDir()
	next := successorOf(t, old.Bundle, dir)
	before, err := pki.Read(old.Bundle)
	require.NoError(t, err)
	after, err := pki.Read(next.Bundle)
	require.NoError(t, err)
	require.NoError(t, after.Write(old.Bundle))
	s, err := (&secure.RotateFlags{Bundle: old.Bundle, Dir: dir}).Prepare()
	require.NoError(t, err)
	ca, err := s.OldCA()
	require.NoError(t, err)
	require.True(t, ca.Equal(before.CA()))
}
