package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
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
