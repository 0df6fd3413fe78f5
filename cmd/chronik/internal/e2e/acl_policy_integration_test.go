//go:build integration

package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
)

// Goal: 'acl explain' agrees with the broker during and after a migration, 'acl policy' ends it,
// and 'acl recover' replaces a lost password.
func TestACLPolicyCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	listeners := []string{"--listeners", "SASL_SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"}
	n := startNode(t, dir, append(listeners, "--secure")...)
	password := writeText(t, "new password")
	n.chronik(t, "", "acl", "recover", "admin", "--data-dir", dir, "--password-file", password).fails(t, cli.ExitFailure, "in use")
	n.stop(t)
	n.chronik(t, "", "acl", "recover", "admin", "--data-dir", dir, "--password-file", password).ok(t)
	require.Regexp(t, `admin-login\s+true`, n.chronik(t, "", append([]string{"start", "--check", "--data-dir", dir, "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0"}, listeners...)...).ok(t).out)

	n = startNode(t, dir, listeners...)
	credentials := []string{"--tls-ca", filepath.Join(dir, "secure", "ca.pem"), "--sasl-user", "admin", "--sasl-password-file", password}
	acl := func(args ...string) string {
		return n.chronik(t, "", slices.Concat([]string{"acl"}, args, []string{"--bootstrap", n.Fact("kafka")}, credentials)...).ok(t).out
	}
	policy := func(args ...string) []string {
		return slices.Concat([]string{"acl", "policy"}, args, []string{"--admin", n.Fact("admin")}, credentials)
	}
	create := []string{"topic", "create", "t", "--bootstrap", n.Fact("kafka.PLAINTEXT")}
	require.Contains(t, acl("explain", "ANONYMOUS", "create", "topic:t"), "allowed: ACLs do not apply on migration listener PLAINTEXT")
	require.Contains(t, n.chronik(t, "", policy()...).ok(t).out, "except on PLAINTEXT listeners")

	n.chronik(t, "", policy("set", "--remove-super-user", "admin")...).fails(t, cli.ExitFailure, "--force")
	p := into[adminapi.AccessPolicy](t, n.chronik(t, "", policy("set", "--enforce", "--json")...))
	require.True(t, p.Enforced && !p.PlaintextExempt)
	require.Contains(t, acl("explain", "ANONYMOUS", "create", "topic:t"), "denied")
	n.chronik(t, "", create...).fails(t, cli.ExitFailure, "AUTHORIZATION_FAILED")

	acl("add", "ANONYMOUS", "create", "cluster")
	acl("add", "ANONYMOUS", "describe", "topic:t")
	require.Contains(t, acl("explain", "ANONYMOUS", "create", "topic:t"), "allowed: by the ACL: allow User:ANONYMOUS create cluster")
	n.chronik(t, "", create...).ok(t)
}
