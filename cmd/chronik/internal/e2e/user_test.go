//go:build integration

package e2e

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
)

// Goal: users are made, log in by every mechanism, change passwords and are deleted, which ends
// their connections; nobody else gets in, and no secret is in what the node writes or tells.
func TestUsersLogIn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, "--listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "--log-level", "debug")
	const first, second = "Geheimnis, \"eins\"=ü", "geheimnis2"
	as := func(mechanism, secret string, args ...string) []string {
		return append(args, "--bootstrap", n.Fact("kafka.SASL_PLAINTEXT"), "--sasl-user", "alice", "--sasl-password-file", writeText(t, secret), "--sasl-mechanism", mechanism)
	}
	n.chronik(t, first+"\n", "user", "create", "alice", "--password-file", "-").ok(t)
	n.chronik(t, "", "user", "create", "alice", "--password-file", writeText(t, "x")).fails(t, cli.ExitFailure, `user "alice" exists`)
	n.chronik(t, "", "user", "passwd", "bob", "--password-file", writeText(t, "x")).fails(t, cli.ExitFailure, `there is no user "bob"`)
	n.chronik(t, "", "user", "create", "bob").fails(t, cli.ExitUsage, "--password-file")
	users := into[[]cli.UserInfo](t, n.chronik(t, "", "user", "list", "--json"))
	require.Equal(t, []cli.UserInfo{{User: "alice", Mechanisms: []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}}}, users)
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		n.chronik(t, "a\n", as(mechanism, first, "produce", "t")...).ok(t)
		require.Contains(t, n.chronik(t, "", as(mechanism, first, "consume", "t", "--until-end")...).ok(t).out, "a\n")
		n.chronik(t, "", as(mechanism, first, "bench", "produce", "--warm-up", "0", "--duration", "0", "--records", "2000")...).ok(t)
		n.chronik(t, "", as(mechanism, second, "topic", "list")...).fails(t, cli.ExitFailure, "user or password is wrong")
		nobody := as(mechanism, first, "topic", "list")
		for i := range nobody {
			nobody[i] = strings.Replace(nobody[i], "alice", "nobody", 1)
		}
		n.chronik(t, "", nobody...).fails(t, cli.ExitFailure, "user or password is wrong")
	}
	n.chronik(t, "", "topic", "list", "--bootstrap", n.Fact("kafka.SASL_PLAINTEXT")).fails(t, cli.ExitFailure, "--sasl-user")
	n.chronik(t, "", "user", "passwd", "alice", "--password-file", writeText(t, second)).ok(t)
	n.chronik(t, "", as("PLAIN", first, "topic", "list")...).fails(t, cli.ExitFailure, "user or password is wrong")
	n.chronik(t, "", as("SCRAM-SHA-256", second, "topic", "list")...).ok(t)

	settings := access.Settings{access.Protocol: "SASL_PLAINTEXT", access.User: "alice", access.Password: second}
	client, err := settings.Client()
	require.NoError(t, err)
	open, err := client.Dial(t.Context(), n.Fact("kafka.SASL_PLAINTEXT"))
	require.NoError(t, err)
	defer open.Close()
	n.chronik(t, "", "user", "delete", "alice").fails(t, cli.ExitUsage, "needs --yes")
	n.chronik(t, "", "user", "delete", "alice", "--yes").ok(t)
	_, err = open.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF, "the connection ends")
	n.chronik(t, "", as("PLAIN", second, "topic", "list")...).fails(t, cli.ExitFailure, "user or password is wrong")
	require.Empty(t, into[[]cli.UserInfo](t, n.chronik(t, "", "user", "list", "--json")))
	n.stop(t)

	dump := n.chronik(t, "", "dump", "wal", filepath.Join(dir, "wal"), "--json")
	for name, text := range map[string]string{"log": n.log.String(), "dump": dump.out + dump.err} {
		require.Contains(t, text, "alice", name)
		for _, secret := range []string{"Geheimnis", "geheimnis2"} {
			require.NotContains(t, text, secret, name)
		}
	}
	require.Contains(t, dump.out, "SetCredentials")
	require.Contains(t, dump.out, `"StoredKey":"(hidden)"`)
	require.NoError(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		require.NoError(t, err)
		if !info.IsDir() {
			require.Zero(t, info.Mode().Perm()&0o077, "%s is its owner's alone", path)
		}
		return nil
	}))
}
