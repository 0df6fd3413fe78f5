package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
	"chronik/internal/tier"
)

// Goal: one flag locks a new node, and the file that it makes opens it again, also after a restart.
// Nobody else is told anything, and no password is in the log.
func TestSecureNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, "--secure")
	properties := filepath.Join(dir, "secure", "admin.properties")
	_, password, _ := strings.Cut(readFile(t, properties), `password="`)
	password, _, _ = strings.Cut(password, `"`)
	require.Len(t, password, 26)
	own, admin := []string{"--command-config", properties}, "--admin="+n.Fact("admin")
	with := func(args ...string) []string { return append(args, own...) }
	n.chronik(t, "a\n", with("produce", "t")...).ok(t)
	require.Contains(t, n.chronik(t, "", with("consume", "t", "--until-end")...).ok(t).out, "a\n")
	require.Contains(t, n.chronik(t, "", with("cluster", "status", admin)...).ok(t).out, "no problems")
	n.chronik(t, "", with("doctor", "check", admin)...).ok(t)
	n.chronik(t, "", "doctor", "ready", admin).ok(t)
	n.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	n.chronik(t, "", "cluster", "status", admin).fails(t, cli.ExitFailure, "use https, or --tls")
	n.chronik(t, "", "cluster", "status", admin, "--tls-ca", filepath.Join(dir, "secure", "ca.pem")).fails(t, cli.ExitFailure, "--sasl-user")
	n.stop(t)
	require.NotContains(t, n.log.String(), password)

	again := startNode(t, dir) // who forgets the flag opens nothing
	again.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	require.Contains(t, again.chronik(t, "", with("topic", "list")...).ok(t).out, "t")
	again.stop(t)
	opened := startNode(t, dir, "--secure=false")
	require.Contains(t, opened.chronik(t, "", "topic", "list").ok(t).out, "t")
	opened.chronik(t, "", "secure", "invite", "--admin", opened.Fact("admin")).fails(t, cli.ExitFailure, "need no token")
	opened.stop(t)
}

// Goal: a token is all that a new node needs, any member makes one for who may alter the cluster, and
// it works once. The new node knows the users and rules that there were before it.
func TestInvitedNodesJoin(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir, audit := t.TempDir(), filepath.Join(t.TempDir(), "audit.log")
	first := startNode(t, dir, "--secure", "--audit-log", audit, "--log-level", "debug")
	admin := func(args ...string) []string {
		return append(args, "--command-config", filepath.Join(dir, "secure", "admin.properties"))
	}
	alice := func(args ...string) []string {
		return append(args, "--tls-ca", filepath.Join(dir, "secure", "ca.pem"), "--sasl-user", "alice", "--sasl-password-file", writeText(t, "p"))
	}
	first.chronik(t, "", admin("user", "create", "alice", "--password-file", writeText(t, "p"))...).ok(t)
	first.chronik(t, "", admin("acl", "add", "alice", "describe", "topic:hers")...).ok(t)
	first.chronik(t, "", admin("topic", "create", "hers")...).ok(t)
	first.chronik(t, "", admin("topic", "create", "others")...).ok(t)
	first.chronik(t, "", alice("secure", "invite", "--admin", first.Fact("admin"))...).fails(t, cli.ExitFailure, "needs ALTER")
	inviteAt := func(n *node) string {
		return strings.TrimSpace(n.chronik(t, "", admin("secure", "invite", "--admin", n.Fact("admin"))...).ok(t).out)
	}

	token, secondDir := inviteAt(first), t.TempDir()
	require.NotContains(t, first.chronik(t, "", startArgs(secondDir, "--check", "--secure-token", token)...).ok(t).out, token)
	first.chronik(t, "", startArgs(secondDir, "--secure-token", token[:len(token)-3])...).fails(t, cli.ExitUsage, "invalid or incomplete token")
	second := startNode(t, secondDir, "--secure-token", token)
	thirdDir := t.TempDir()
	first.chronik(t, "", startArgs(thirdDir, "--secure-token", token)...).fails(t, cli.ExitFailure, "has expired or was already used")
	third := launch(t, command(t, []string{"CHRONIK_SECURE_TOKEN=" + inviteAt(second)}, startArgs(thirdDir)...)).awaitReady(t)
	require.Equal(t, first.Fact("cluster_id"), third.Fact("cluster_id"))
	listed := third.chronik(t, "", alice("topic", "list")...).ok(t).out
	require.Contains(t, listed, "hers")
	require.NotContains(t, listed, "others")

	second.stop(t)
	again := startNode(t, secondDir, "--secure-token", token) // the same command starts it again
	require.Equal(t, second.Fact("node_id"), again.Fact("node_id"))
	first.stop(t)
	written := readFile(t, audit)
	require.Regexp(t, `"user":"admin".*"POST /api/v1/invitations".*"OK"`, written)
	require.Regexp(t, `"AcceptInvitation","result":"OK"`, written)
	require.NotContains(t, written+first.log.String(), token)
}

// Goal: an open node that gets a bundle serves its old clients as before until the old listener is
// closed. Who logs in may do what rules say, and the first user everything.
func TestOpenNodeIsLocked(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir, bundle := t.TempDir(), initBundle(t)
	n := startNode(t, dir)
	n.chronik(t, "before\n", "produce", "t").ok(t)
	n.stop(t)
	lock := []string{"--secure-bundle", bundle.Bundle, "--listeners"}
	n = startNode(t, dir, append(lock, "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "--cluster-tls-optional")...)
	n.chronik(t, "during\n", "produce", "t").ok(t)
	addr := n.Fact("kafka.SASL_SSL")
	admin := func(args ...string) []string {
		return append(args, "--command-config", bundle.Client, "--bootstrap", addr)
	}
	alice := func(args ...string) []string {
		return append(args, "--tls-ca", bundle.Authority, "--sasl-user", "alice", "--sasl-password-file", writeText(t, "p"), "--bootstrap", addr)
	}
	n.chronik(t, "", admin("user", "create", "alice", "--password-file", writeText(t, "p"))...).ok(t)
	n.chronik(t, "refused\n", alice("produce", "t")...).fails(t, cli.ExitFailure, "TOPIC_AUTHORIZATION_FAILED")
	n.chronik(t, "", admin("acl", "add", "alice", "write,read", "topic:t")...).ok(t)
	n.chronik(t, "alice\n", alice("produce", "t")...).ok(t)
	n.stop(t)

	n = startNode(t, dir, append(lock, "SASL_SSL://127.0.0.1:0")...)
	addr = n.Fact("kafka")
	n.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	require.Equal(t, "before\nduring\nalice\n", n.chronik(t, "", alice("consume", "t", "--from-beginning", "--until-end")...).ok(t).out)
	n.stop(t)
}

// Goal: a bundle is made once, tells what clients need, and is refused where it would cut a node
// off from its cluster.
func TestSecureInit(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new")
	made := into[bundleFiles](t, chronik(t, "", "secure", "init", "--dir", dir, "--bootstrap", "host1,host2:9", "--json"))
	b, err := pki.Read(made.Bundle)
	require.NoError(t, err)
	require.Equal(t, made.User, b.Admin())
	for _, path := range []string{made.Client, made.Librdkafka} {
		require.Contains(t, readFile(t, path), "bootstrap.servers=host1:9092,host2:9\n")
		require.Contains(t, readFile(t, path), made.Password)
	}
	chronik(t, "", "secure", "init", "--dir", dir).fails(t, cli.ExitFailure, "has a bundle already")
	chronik(t, "", "secure", "init", "--dir", filepath.Join(dir, "x"), "--admin", `a"b`).fails(t, cli.ExitUsage, "letters")
	chronik(t, "", "start", "--secure", "--data-dir", filepath.Join(dir, "d"), "--expect", "3").fails(t, cli.ExitFailure, "chronik secure init")
	require.NoDirExists(t, filepath.Join(dir, "d"))
	chronik(t, "", "start", "--secure-bundle", made.Client, "--data-dir", filepath.Join(dir, "d")).fails(t, cli.ExitFailure, "not the bundle")
}
