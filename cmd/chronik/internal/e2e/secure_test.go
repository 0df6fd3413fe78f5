package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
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
	n := startNode(t, dir, nil, "--secure")
	properties := filepath.Join(dir, "secure", "admin.properties")
	raw, err := os.ReadFile(properties)
	require.NoError(t, err)
	_, password, _ := strings.Cut(string(raw), `password="`)
	password, _, _ = strings.Cut(password, `"`)
	require.Len(t, password, 26)
	own, admin := []string{"--command-config", properties}, "--admin="+n.ready["admin"]
	with := func(args ...string) []string { return append(args, own...) }
	n.chronik(t, "a\n", with("produce", "t")...).ok(t)
	require.Contains(t, n.chronik(t, "", with("consume", "t", "--until-end")...).ok(t).out, "a\n")
	require.Contains(t, n.chronik(t, "", with("cluster", "status", admin)...).ok(t).out, "no problems")
	n.chronik(t, "", with("doctor", "check", admin)...).ok(t)
	n.chronik(t, "", "doctor", "ready", admin).ok(t)
	n.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	n.chronik(t, "", "cluster", "status", admin).fails(t, cli.ExitFailure, "use https, or --tls")
	n.chronik(t, "", "cluster", "status", admin, "--tls-ca", filepath.Join(dir, "secure", "ca.pem")).fails(t, cli.ExitFailure, "--sasl-user")
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	require.NotContains(t, n.log.String(), password)

	again := startNode(t, dir, nil) // who forgets the flag opens nothing
	again.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	require.Contains(t, again.chronik(t, "", with("topic", "list")...).ok(t).out, "t")
	require.Zero(t, again.stop(t, syscall.SIGTERM))
	opened := startNode(t, dir, nil, "--secure=false")
	require.Contains(t, opened.chronik(t, "", "topic", "list").ok(t).out, "t")
	opened.chronik(t, "", "secure", "invite", "--admin", opened.ready["admin"]).fails(t, cli.ExitFailure, "need no token")
	require.Zero(t, opened.stop(t, syscall.SIGTERM))
}

// Goal: a token is all that a new node needs, any member makes one for who may alter the cluster, and
// it works once. The new node knows the users and rules that there were before it.
func TestInvitedNodesJoin(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir, audit := t.TempDir(), filepath.Join(t.TempDir(), "audit.log")
	first := startNode(t, dir, nil, "--secure", "--audit-log", audit, "--log-level", "debug")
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
	first.chronik(t, "", alice("secure", "invite", "--admin", first.ready["admin"])...).fails(t, cli.ExitFailure, "needs ALTER")
	inviteAt := func(n *node) string {
		return strings.TrimSpace(n.chronik(t, "", admin("secure", "invite", "--admin", n.ready["admin"])...).ok(t).out)
	}

	token, secondDir := inviteAt(first), t.TempDir()
	start := []string{"start", "--data-dir", secondDir, "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0"}
	require.NotContains(t, first.chronik(t, "", append(start, "--check", "--secure-token", token)...).ok(t).out, token)
	first.chronik(t, "", append(start, "--secure-token", token[:len(token)-3])...).fails(t, cli.ExitUsage, "invalid or incomplete token")
	second := startNode(t, secondDir, nil, "--secure-token", token)
	start[2] = t.TempDir()
	first.chronik(t, "", append(start, "--secure-token", token)...).fails(t, cli.ExitFailure, "has expired or was already used")
	third := startNode(t, start[2], []string{"CHRONIK_SECURE_TOKEN=" + inviteAt(second)})
	require.Equal(t, first.ready["cluster_id"], third.ready["cluster_id"])
	listed := third.chronik(t, "", alice("topic", "list")...).ok(t).out
	require.Contains(t, listed, "hers")
	require.NotContains(t, listed, "others")

	require.Zero(t, second.stop(t, syscall.SIGTERM))
	again := startNode(t, secondDir, nil, "--secure-token", token) // the same command starts it again
	require.Equal(t, second.ready["node_id"], again.ready["node_id"])
	require.Zero(t, first.stop(t, syscall.SIGTERM))
	written, err := os.ReadFile(audit)
	require.NoError(t, err)
	require.Regexp(t, `"user":"admin".*"POST /api/v1/invitations".*"OK"`, string(written))
	require.Regexp(t, `"AcceptInvitation","result":"OK"`, string(written))
	require.NotContains(t, string(written)+first.log.String(), token)
}

// Goal: an open node that gets a bundle serves its old clients as before until the old listener is
// closed. Who logs in may do what rules say, and the first user everything.
func TestOpenNodeIsLocked(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir, bundle := t.TempDir(), filepath.Join(t.TempDir(), "new")
	n := startNode(t, dir, nil)
	n.chronik(t, "before\n", "produce", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	chronik(t, "", "secure", "init", "--dir", bundle).ok(t)
	lock := []string{"--secure-bundle", filepath.Join(bundle, "cluster.bundle"), "--listeners"}
	n = startNode(t, dir, nil, append(lock, "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "--cluster-tls-optional")...)
	n.chronik(t, "during\n", "produce", "t").ok(t)
	addr := n.ready["kafka.SASL_SSL"]
	admin := func(args ...string) []string {
		return append(args, "--command-config", filepath.Join(bundle, "admin.properties"), "--bootstrap", addr)
	}
	alice := func(args ...string) []string {
		return append(args, "--tls-ca", filepath.Join(bundle, "ca.pem"), "--sasl-user", "alice", "--sasl-password-file", writeText(t, "p"), "--bootstrap", addr)
	}
	n.chronik(t, "", admin("user", "create", "alice", "--password-file", writeText(t, "p"))...).ok(t)
	n.chronik(t, "refused\n", alice("produce", "t")...).fails(t, cli.ExitFailure, "TOPIC_AUTHORIZATION_FAILED")
	n.chronik(t, "", admin("acl", "add", "alice", "write,read", "topic:t")...).ok(t)
	n.chronik(t, "alice\n", alice("produce", "t")...).ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))

	n = startNode(t, dir, nil, append(lock, "SASL_SSL://127.0.0.1:0")...)
	addr = n.ready["kafka"]
	n.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	require.Equal(t, "before\nduring\nalice\n", n.chronik(t, "", alice("consume", "t", "--from-beginning", "--until-end")...).ok(t).out)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: a bundle is made once, tells what clients need, and is refused where it would cut a node
// off from its cluster.
func TestSecureInit(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new")
	var made struct{ User, Password, Bundle, Authority, Client, Librdkafka string }
	out := chronik(t, "", "secure", "init", "--dir", dir, "--bootstrap", "host1,host2:9", "--json").ok(t).out
	require.NoError(t, json.Unmarshal([]byte(out), &made))
	b, err := pki.Read(made.Bundle)
	require.NoError(t, err)
	require.Equal(t, made.User, b.Admin())
	for _, path := range []string{made.Client, made.Librdkafka} {
		raw, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(raw), "bootstrap.servers=host1:9092,host2:9\n")
		require.Contains(t, string(raw), made.Password)
	}
	chronik(t, "", "secure", "init", "--dir", dir).fails(t, cli.ExitFailure, "has a bundle already")
	chronik(t, "", "secure", "init", "--dir", filepath.Join(dir, "x"), "--admin", `a"b`).fails(t, cli.ExitUsage, "letters")
	chronik(t, "", "start", "--secure", "--data-dir", filepath.Join(dir, "d"), "--expect", "3").fails(t, cli.ExitFailure, "chronik secure init")
	require.NoDirExists(t, filepath.Join(dir, "d"))
	chronik(t, "", "start", "--secure-bundle", made.Client, "--data-dir", filepath.Join(dir, "d")).fails(t, cli.ExitFailure, "not the bundle")
}
