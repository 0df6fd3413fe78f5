package e2e

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	embedded "chronik"
	"chronik/actors/serve/certs/certstest"
	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
)

// noProfiles gives the test an empty directory for profiles.
func noProfiles(t *testing.T) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv("CHRONIK_ADMIN", "")
	t.Setenv("CHRONIK_ADMIN_ADDR", "")
}

// adminOf serves the status of a cluster with one broker.
func adminOf(t *testing.T, clusterID, broker string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(adminapi.Cluster{ClusterID: clusterID, Nodes: []adminapi.Node{{ID: 1, KafkaAddr: broker}}})
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// Goal: profiles can be created, listed, selected and deleted, and select the cluster for both APIs.
func TestProfileCommands(t *testing.T) {
	noProfiles(t)
	one, two := fake(t, "in-one").ListenAddrs()[0], fake(t, "in-two").ListenAddrs()[0] // the environment names two
	run := func(args ...string) result { return chronik(t, "", args...) }
	run("profile", "create", "one").fails(t, cli.ExitUsage, "needs an address")
	run("profile", "create", "../one", "-b", one).fails(t, cli.ExitUsage, "not a valid profile name")
	require.Equal(t, "[]\n", run("profile", "list", "--json").ok(t).out)
	run("profile", "create", "one", "-b", one, "--admin", adminOf(t, "first", one)).ok(t)
	run("profile", "create", "one", "-b", two).fails(t, cli.ExitFailure, "--replace")
	t.Setenv("CHRONIK_ADMIN", adminOf(t, "second", two))
	require.Contains(t, run("topic", "list", "--profile", "one").ok(t).out, "in-one")
	require.Contains(t, run("cluster", "status", "--profile", "one").ok(t).out, "cluster first")

	run("profile", "use", "onee").fails(t, cli.ExitFailure, `did you mean "one"?`)
	require.Contains(t, run("profile", "use", "one").ok(t).err, "CHRONIK_BOOTSTRAP is set")
	require.Contains(t, run("topic", "list").ok(t).out, "in-two")
	t.Setenv("CHRONIK_BOOTSTRAP", "")
	t.Setenv("CHRONIK_ADMIN", "")
	t.Setenv("CHRONIK_ADMIN_ADDR", "")
	require.Contains(t, run("topic", "list").ok(t).out, "in-one")
	require.Contains(t, run("cluster", "status").ok(t).out, "cluster first")
	require.Contains(t, run("topic", "list", "-b", two).ok(t).out, "in-two")
	require.Contains(t, run("profile", "list").ok(t).out, "one *")

	run("profile", "delete", "one").fails(t, cli.ExitUsage, "--yes")
	run("profile", "delete", "one", "--yes").ok(t)
	run("profile", "show").fails(t, cli.ExitUsage, "no profile is selected")
}

// Goal: a profile keeps credentials usable and private, also when copied from another file.
func TestProfileKeepsCredentials(t *testing.T) {
	noProfiles(t)
	ca := certstest.New(t)
	own := ca.Issue(t, pkix.Name{CommonName: "alice"}, time.Hour)
	secured(t, ca, tls.RequireAndVerifyClientCert, "SCRAM-SHA-512")
	chronik(t, "", "profile", "create", "p", "-b", os.Getenv("CHRONIK_BOOTSTRAP"), "--tls-ca", ca.File, "--tls-cert", own.Cert, "--tls-key", own.Key,
		"--sasl-user", "alice", "--sasl-password-file", writeText(t, secret)).ok(t)
	path, err := access.FindProfile("p")
	require.NoError(t, err)
	chronik(t, "", "profile", "create", "copy", "--command-config", path, "--admin", "127.0.0.1:1").ok(t)
	t.Setenv("CHRONIK_SASL_PASSWORD", "of another cluster")
	for _, name := range []string{"p", "copy"} {
		require.Empty(t, chronik(t, "", "topic", "list", "--profile", name).ok(t).err)
		shown := chronik(t, "", "profile", "show", name).ok(t).out
		require.Contains(t, shown, "alice")
		require.NotRegexp(t, "pass, |PRIVATE", shown)
		info, err := os.Stat(filepath.Join(filepath.Dir(path), name+".properties"))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	}
}

// Goal: with a file that lists only brokers, an admin API is used only if it is their cluster's.
func TestAdminAPIMustBelongToTheFilesCluster(t *testing.T) {
	noProfiles(t)
	broker := newFake(t, kfake.ClusterID("mine")).ListenAddrs()[0]
	file := writeText(t, "bootstrap.servers="+broker)
	for _, admin := range []string{adminOf(t, "by address", broker), adminOf(t, "mine", "127.0.0.1:1")} {
		t.Setenv("CHRONIK_ADMIN", admin)
		chronik(t, "", "cluster", "status", "--command-config", file).ok(t)
	}
	t.Setenv("CHRONIK_ADMIN", adminOf(t, "other", "127.0.0.1:1"))
	for _, args := range [][]string{{"cluster", "remove", "1"}, {"doctor", "check"}, {"doctor", "ready"}, {"acl", "policy"}, {"secure", "invite"}, {"chaos", "list"}} {
		chronik(t, "", append(args, "--command-config", file)...).fails(t, cli.ExitFailure, "belongs to another cluster")
	}
}

// Goal: the Kafka port in --admin is recognized as such.
func TestAdminFlagWithTheKafkaPort(t *testing.T) {
	t.Parallel()
	chronik(t, "", "cluster", "status", "--admin", embedded.StartTest(t).Addr()).fails(t, cli.ExitFailure, "is a Kafka port")
}

// Goal: no key of a properties file is dropped silently where it matters.
func TestPropertiesKeys(t *testing.T) {
	secured(t, nil, 0, "PLAIN")
	with := func(lines ...string) string {
		return "--command-config=" + writeText(t, append(lines, "sasl.mechanism=PLAIN", "bootstrap.servers=SASL_PLAINTEXT://"+os.Getenv("CHRONIK_BOOTSTRAP"),
			"sasl.username=alice", "sasl.password="+secret)...)
	}
	chronik(t, "", "topic", "list", "--command-config", writeText(t, "bootstrap.server=127.0.0.1:1")).fails(t, cli.ExitUsage, "did you mean bootstrap.servers?")
	require.Empty(t, chronik(t, "", "topic", "list", with("group.id=g", "acks=1")).ok(t).err)
	warning := chronik(t, "", "consume", "t", "--until-end", with("group.id=g", "sasl.mechansm=x", "hunter2")).ok(t).err
	require.Contains(t, warning, "group.id (use --group)")
	require.Contains(t, warning, "sasl.mechansm (did you mean sasl.mechanism?)")
	require.NotContains(t, warning, "hunter2")
	chronik(t, "", "consume", "t", "--until-end", with("isolation.level=all")).fails(t, cli.ExitUsage, "isolation.level must be")
	s, err := access.ReadFile(writeText(t, "sasl.jaas.config=a.PlainLoginModule\trequired\tusername=\"u\"\tpassword=\"p\";"))
	require.NoError(t, err)
	require.Equal(t, "u", s[access.User])
}

// Goal: flags of Kafka's tools work, or the error says what to type instead.
func TestKafkaFlagNames(t *testing.T) {
	broker := fake(t, "t").ListenAddrs()[0]
	t.Setenv("CHRONIK_BOOTSTRAP", "127.0.0.1:1")
	require.Contains(t, chronik(t, "", "topic", "list", "--bootstrap-server", broker).ok(t).out, "t")
	for hint, args := range map[string][]string{
		"give the topic as an argument": {"consume", "--topic", "t"},
		"needs a command first":         {"topic", "--list"},
		"give --admin":                  {"cluster", "status", "--bootstrap-server", broker},
		"unless --dry-run":              {"group", "reset", "g", "--to-earliest", "--execute"},
	} {
		chronik(t, "", args...).fails(t, cli.ExitUsage, hint)
	}
}
