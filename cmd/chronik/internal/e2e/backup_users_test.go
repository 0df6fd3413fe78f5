//go:build integration

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
)

// Goal: a backup brings users and rules to another cluster with the same bundle, where the users
// log in as before, also by a mechanism of their own. Users who are there already stay as they are.
// Elsewhere nobody can read what is kept of passwords. Who may see no users copies all topics.
func TestBackupBringsUsersAndRules(t *testing.T) {
	t.Parallel()
	type client = func(user, password string, args ...string) result
	start := func(bundle bundleFiles) (admin func(args ...string) result, as client) {
		n := startNode(t, t.TempDir(), "--secure-bundle", bundle.Bundle, "--listeners", "SASL_SSL://127.0.0.1:0")
		with := func(args []string, more ...string) result {
			return n.chronik(t, "", append(append(args, "--bootstrap", n.Fact("kafka")), more...)...)
		}
		return func(args ...string) result {
				return with(args, "--command-config", bundle.Client)
			},
			func(user, password string, args ...string) result {
				return with(args, "--tls-ca", bundle.Authority, "--sasl-user", user, "--sasl-password-file", writeText(t, password))
			}
	}
	mine, backupDir := initBundle(t), filepath.Join(t.TempDir(), "b")
	admin, as := start(mine)
	admin("topic", "create", "orders").ok(t)
	admin("user", "create", "alice", "--password-file", writeText(t, "geheim")).ok(t)
	admin("user", "create", "bob", "--mechanism", "SCRAM-SHA-256", "--password-file", writeText(t, "secret")).ok(t)
	admin("acl", "add", "alice", "read,describe-configs", "topic:*", "group:*").ok(t)
	rules := admin("acl", "list", "--json").ok(t).out

	// alice may copy topics. What else the cluster has is not for her.
	partly := as("alice", "geheim", "backup", filepath.Join(t.TempDir(), "partly"), "--json").ok(t)
	require.Contains(t, partly.err, "without users: ")
	require.Contains(t, partly.err, "without ACLs: ")
	require.Zero(t, into[engine.Summary](t, partly).Users)

	require.NotContains(t, partly.err, "lacks DESCRIBE on topic:")

	copied := into[engine.Summary](t, admin("backup", backupDir, "--json").ok(t))
	require.Equal(t, []int{1, 3, 4}, []int{copied.Topics, copied.Users, copied.ACLs})
	info, err := os.Stat(filepath.Join(backupDir, copied.Name, "copy.json"))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

	// A backup warns if the user cannot see all topics: without a wildcard ACL, or because of a denial.
	admin("acl", "add", "bob", "read,describe-configs", "topic:orders").ok(t)
	require.Contains(t, as("bob", "secret", "backup", t.TempDir(), "--sasl-mechanism", "SCRAM-SHA-256").ok(t).err, "lacks DESCRIBE on topic:*,")
	require.NotContains(t, as("bob", "secret", "backup", t.TempDir(), "--sasl-mechanism", "SCRAM-SHA-256", "--topic", "orders").ok(t).err, "warning")
	admin("acl", "add", "alice", "describe", "cluster").ok(t)
	admin("acl", "add", "alice", "all", "topic:payroll*", "--deny").ok(t)
	require.Contains(t, as("alice", "geheim", "backup", t.TempDir()).ok(t).err, "lacks DESCRIBE on topic:payroll,")
	require.NotContains(t, admin("backup", t.TempDir()).ok(t).err, "warning")

	admin, as = start(mine)
	admin("user", "create", "alice", "--password-file", writeText(t, "new")).ok(t)
	back := into[engine.Restored](t, admin("restore", backupDir, "--json").ok(t))
	require.Equal(t, []int{1, 1, 4}, []int{back.Topics, back.Users, back.ACLs})
	require.Equal(t, rules, admin("acl", "list", "--json").ok(t).out)
	require.Contains(t, as("alice", "new", "topic", "list").ok(t).out, "orders")
	as("alice", "geheim", "topic", "list").fails(t, cli.ExitFailure, "user or password is wrong")
	as("bob", "secret", "topic", "list", "--sasl-mechanism", "SCRAM-SHA-256").ok(t)
	as("bob", "secret", "topic", "list", "--sasl-mechanism", "SCRAM-SHA-512").fails(t, cli.ExitFailure, "wrong")

	admin, _ = start(initBundle(t))
	without := admin("restore", backupDir, "--json").ok(t)
	require.Contains(t, without.err, "the same bundle")
	back = into[engine.Restored](t, without)
	require.Equal(t, []int{1, 0, 4}, []int{back.Topics, back.Users, back.ACLs})
}
