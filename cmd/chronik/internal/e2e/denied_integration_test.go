//go:build integration

package e2e

import (
	"path/filepath"
	"testing"

	"chronik/cmd/chronik/internal/cli"
)

// Goal: a command that is denied names the permission and the resource. Method: a user with READ
// and WRITE on two topics, and DESCRIBE_CONFIGS on the first.
func TestCommandsNameTheMissingPermission(t *testing.T) {
	t.Parallel()
	dir, password := t.TempDir(), writeText(t, "secret")
	n := startNode(t, dir, "--secure")
	for _, args := range [][]string{
		{"user", "create", "alice", "--password-file", password},
		{"topic", "create", "audit"},
		{"topic", "create", "orders"},
		{"topic", "create", "other"},
		{"acl", "add", "alice", "read,write", "topic:audit", "topic:orders"},
		{"acl", "add", "alice", "describe-configs", "topic:audit"},
	} {
		n.chronik(t, "", append(args, "--command-config", filepath.Join(dir, "secure", "admin.properties"))...).ok(t)
	}
	alice := []string{"--tls-ca", filepath.Join(dir, "secure", "ca.pem"), "--sasl-user", "alice", "--sasl-password-file", password}
	for _, c := range []struct {
		lacks string
		args  []string
	}{
		{"DESCRIBE_CONFIGS on topic:orders", []string{"topic", "describe", "orders"}},
		{"DESCRIBE_CONFIGS on topic:orders", []string{"backup", filepath.Join(t.TempDir(), "backup")}},
		{"DESCRIBE on topic:other", []string{"topic", "describe", "other"}},
		{"CREATE on topic:new", []string{"topic", "create", "new"}},
		{"DELETE on topic:orders", []string{"topic", "delete", "orders", "--yes"}},
		{"ALTER on topic:orders", []string{"topic", "alter", "orders", "--partitions", "2"}},
		{"WRITE on topic:other", []string{"produce", "other"}},
		{"READ on topic:other", []string{"consume", "other", "--until-end"}},
		{"READ on group:billing", []string{"consume", "orders", "--until-end", "--group", "billing"}},
		{"DESCRIBE on group:billing", []string{"group", "describe", "billing"}},
		{"DESCRIBE on transaction:pay", []string{"txn", "describe", "pay"}},
		{"DESCRIBE on cluster", []string{"acl", "list"}},
		{"ALTER on cluster", []string{"acl", "add", "alice", "read", "topic:other"}},
	} {
		n.chronik(t, "record\n", append(c.args, alice...)...).fails(t, cli.ExitFailure, "lacks "+c.lacks)
	}
}
