//go:build integration

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
)

// Goal: users that existed before a cluster was given its bundle are restored by a new cluster
// with that bundle, and PLAIN accepts the same password as before. A backup from before the bundle
// still opens in its own cluster.
func TestUsersFromBeforeTheBundleAreRestored(t *testing.T) {
	t.Parallel()
	dir, secure := t.TempDir(), initBundle(t)
	early, late := filepath.Join(t.TempDir(), "early"), filepath.Join(t.TempDir(), "late")
	secured := []string{"--secure-bundle", secure.Bundle, "--listeners", "SASL_SSL://127.0.0.1:0"}

	n := startNode(t, dir)
	as := func(user, password string, args ...string) result {
		return n.chronik(t, "", append(args, "--bootstrap", n.Fact("kafka"), "--tls-ca", secure.Authority,
			"--sasl-mechanism", "PLAIN", "--sasl-user", user, "--sasl-password-file", writeText(t, password))...)
	}
	n.chronik(t, "", "topic", "create", "orders").ok(t)
	n.chronik(t, "secret", "user", "create", "ops", "--password-file", "-").ok(t)
	n.chronik(t, "old", "user", "create", "alice", "--password-file", "-").ok(t)
	changed := n.chronik(t, "new", "user", "passwd", "alice", "--password-file", "-", "--mechanism", "SCRAM-SHA-256").ok(t)
	require.Contains(t, changed.err, "still works with SCRAM-SHA-512")
	n.chronik(t, "", "backup", early).ok(t)
	n.chronik(t, "", "user", "delete", "alice", "--yes").ok(t)
	n.chronik(t, "", "topic", "delete", "orders", "--yes").ok(t)
	n.stop(t)

	n = startNode(t, dir, append(secured, "--super-users", "User:ops")...)
	require.Equal(t, 1, into[engine.Restored](t, as("ops", "secret", "restore", early, "--json").ok(t)).Users)
	as("ops", "secret", "backup", late).ok(t)

	n = startNode(t, t.TempDir(), secured...)
	back := n.chronik(t, "", "restore", late, "--json", "--bootstrap", n.Fact("kafka"), "--command-config", secure.Client)
	require.Equal(t, 2, into[engine.Restored](t, back.ok(t)).Users)
	as("alice", "new", "topic", "list").ok(t)
	as("alice", "old", "topic", "list").fails(t, cli.ExitFailure, "wrong")
}
