package e2e

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"chronik/actors/serve/certs/certstest"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/tier"
)

const secret = "pass, \"word\" ÄÖ=1"

// secured starts a fake cluster that is encrypted, if ca is not nil, and asks for a login, if
// mechanism is not empty.
func secured(t *testing.T, ca *certstest.Authority, clientAuth tls.ClientAuthType, mechanism string) {
	t.Helper()
	opts := []kfake.Opt{kfake.SeedTopics(2, "t")}
	if ca != nil {
		pair := ca.Issue(t, pkix.Name{CommonName: "broker"}, time.Hour)
		opts = append(opts, kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair.TLS}, ClientAuth: clientAuth, ClientCAs: ca.Pool()}))
	}
	if mechanism != "" {
		opts = append(opts, kfake.EnableSASL(), kfake.Superuser(mechanism, "alice", secret))
	}
	t.Setenv("CHRONIK_BOOTSTRAP", newFake(t, opts...).ListenAddrs()[0])
}

// everyCommand uses each kind of command that speaks Kafka.
func everyCommand(t *testing.T, flags ...string) {
	t.Helper()
	with := func(args ...string) []string { return append(args, flags...) }
	chronik(t, "a\nb\n", with("produce", "t")...).ok(t)
	require.Equal(t, "a\nb\n", chronik(t, "", with("consume", "t", "--until-end")...).ok(t).out)
	require.Contains(t, chronik(t, "", with("topic", "list")...).ok(t).out, "t")
	chronik(t, "", with("group", "list")...).ok(t)
	out := chronik(t, "", with("bench", "end-to-end", "--warm-up", "0", "--duration", "0", "--records", "500", "--partitions", "2", "--json")...).ok(t).out
	require.Contains(t, out, `"verified"`)
	require.NotContains(t, out, "pass, ")
}

// Goal: every command that speaks Kafka works with every kind of secured cluster, by flags and by
// files as Java's clients and librdkafka have them. Method: a fake cluster of each kind.
func TestCommandsReachSecuredClusters(t *testing.T) {
	tier.Integration(t)
	ca := certstest.New(t)
	own := ca.Issue(t, pkix.Name{CommonName: "alice"}, time.Hour)
	password := writeText(t, secret)
	quoted := strings.ReplaceAll(strings.ReplaceAll(secret, `"`, `\\"`), "Ä", `\u00c4`) // as properties files escape it
	for _, c := range []struct {
		name       string
		ca         *certstest.Authority
		clientAuth tls.ClientAuthType
		mechanism  string
		flags      []string
	}{
		{"TLS by flags", ca, tls.NoClientCert, "", []string{"--tls-ca", ca.File}},
		{"mutual TLS by flags", ca, tls.RequireAndVerifyClientCert, "", []string{"--tls-ca", ca.File, "--tls-cert", own.Cert, "--tls-key", own.Key}},
		{"SCRAM over TCP by flags", nil, 0, "SCRAM-SHA-512", []string{"--sasl-user", "alice", "--sasl-password-file", password}},
		{"PLAIN over TLS by flags", ca, 0, "PLAIN", []string{"--tls-ca", ca.File, "--sasl-user", "alice", "--sasl-password-file", password, "--sasl-mechanism", "plain"}},
		{"Java's properties", ca, 0, "SCRAM-SHA-256", []string{"--command-config", writeText(t,
			"# as for Java", "security.protocol = SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", "acks=all",
			"ssl.truststore.type=PEM", "ssl.truststore.location="+ca.File,
			`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \`,
			`   username="alice" password="`+quoted+`";`)}},
		{"librdkafka's properties", ca, 0, "PLAIN", []string{"--command-config", writeText(t,
			"security.protocol=sasl_ssl", "sasl.mechanisms=PLAIN", "ssl.ca.location="+ca.File, "sasl.username=alice", "sasl.password="+secret)}},
		{"flags before a file", nil, 0, "SCRAM-SHA-256", []string{
			"--command-config", writeText(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=bob", "sasl.password=x"),
			"--sasl-user", "alice", "--sasl-password-file", password,
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			secured(t, c.ca, c.clientAuth, c.mechanism)
			everyCommand(t, c.flags...)
		})
	}
}

// Goal: a profile is used by its name and says where the cluster is; the password may come from
// the environment.
func TestProfile(t *testing.T) {
	secured(t, nil, 0, "SCRAM-SHA-512")
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	require.NoError(t, os.Mkdir(filepath.Join(home, "chronik"), 0o700))
	text := fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\nsasl.username=alice\n", os.Getenv("CHRONIK_BOOTSTRAP"))
	writeFile(t, filepath.Join(home, "chronik", "prod.properties"), text)
	t.Setenv("CHRONIK_BOOTSTRAP", "")
	t.Setenv("CHRONIK_SASL_PASSWORD", secret)
	require.Contains(t, chronik(t, "", "topic", "list", "--profile", "prod").ok(t).out, "t")
	chronik(t, "", "topic", "list", "--profile", "prd").fails(t, cli.ExitUsage, `there is no profile "prd", did you mean "prod"?`)
	t.Setenv("CHRONIK_PROFILE", "prod")
	require.Contains(t, chronik(t, "", "topic", "list").ok(t).out, "t")
}

// Goal: who is refused learns why in one sentence, in time, and without the password.
func TestRefusedConnections(t *testing.T) {
	ca, other := certstest.New(t), certstest.New(t)
	wrong := writeText(t, "wrong")
	for _, c := range []struct {
		name      string
		ca        *certstest.Authority
		mechanism string
		flags     []string
		code      int
		text      string
	}{
		{"another authority", ca, "", []string{"--tls-ca", other.File}, cli.ExitFailure, "--tls-ca"},
		{"no TLS to an encrypted port", ca, "", nil, cli.ExitFailure, "--tls"},
		{"wrong password", nil, "SCRAM-SHA-512", []string{"--sasl-user", "alice", "--sasl-password-file", wrong}, cli.ExitFailure, "password"},
		{"no login", nil, "SCRAM-SHA-512", nil, cli.ExitFailure, "--sasl-user"},
		{"unknown mechanism", nil, "", []string{"--sasl-user", "a", "--sasl-password-file", wrong, "--sasl-mechanism", "GSSAPI"}, cli.ExitUsage, "is not one of SCRAM-SHA-512"},
		{"not a certificate", nil, "", []string{"--tls-ca", wrong}, cli.ExitUsage, "neither PEM nor a store"},
		{"no protocol", nil, "", []string{"--command-config", writeText(t, "security.protocol=TLS")}, cli.ExitUsage, "is not one of PLAINTEXT, SSL"},
		{"Kerberos", nil, "", []string{"--command-config", writeText(t, "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required;")}, cli.ExitUsage, "PlainLoginModule"},
		{"two files", nil, "", []string{"--command-config", wrong, "--profile", "x"}, cli.ExitUsage, "only one of --command-config and --profile"},
	} {
		t.Run(c.name, func(t *testing.T) {
			secured(t, c.ca, 0, c.mechanism)
			began := time.Now()
			r := chronik(t, "", append([]string{"topic", "list"}, c.flags...)...)
			r.fails(t, c.code, c.text)
			require.NotContains(t, r.err, "wrong\n")
			require.Less(t, time.Since(began), cli.ConnectTimeout, "it is told in time")
		})
	}
}

// Goal: who encrypts where the broker does not is told so. Method: a port that hangs up when
// it reads a size that is none, as brokers do.
func TestEncryptedConnectionToAnOpenPort(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			nc.Read(make([]byte, 4))
			nc.Close()
		}
	}()
	chronik(t, "", "topic", "list", "--tls", "--bootstrap", ln.Addr().String()).fails(t, cli.ExitFailure, "connect without --tls")
}
