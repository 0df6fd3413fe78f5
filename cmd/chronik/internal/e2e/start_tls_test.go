//go:build integration

package e2e

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
	"chronik/cmd/chronik/internal/cli"
)

// Goal: a node encrypts, lets in whom its authority vouches for, tells others why not, and takes a
// new certificate without a restart, while an open connection goes on.
func TestNodeEncryptsConnections(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	pair, next := ca.Issue(t, pkix.Name{CommonName: "node"}, time.Hour), ca.Issue(t, pkix.Name{CommonName: "next"}, 100*24*time.Hour)
	alice := ca.Issue(t, pkix.Name{CommonName: "alice", Organization: []string{"Acme"}}, time.Hour)
	n := startNode(t, t.TempDir(), "--listeners", "SSL://127.0.0.1:0", "--kafka-tls-cert", pair.Cert, "--kafka-tls-key", pair.Key,
		"--kafka-tls-client-ca", ca.File, "--kafka-tls-principals", "RULE:CN=([a-z]+),.*/$1/")
	everyCommandOf := func(flags ...string) {
		t.Helper()
		n.chronik(t, "a\nb\n", append([]string{"produce", "t"}, flags...)...).ok(t)
		require.Contains(t, n.chronik(t, "", append([]string{"consume", "t", "--until-end"}, flags...)...).ok(t).out, "a\nb\n")
		n.chronik(t, "", append([]string{"bench", "produce", "--warm-up", "0", "--duration", "0", "--records", "20000"}, flags...)...).ok(t)
	}
	own := []string{"--tls-ca", ca.File, "--tls-cert", alice.Cert, "--tls-key", alice.Key}
	everyCommandOf(own...)
	n.chronik(t, "", "topic", "list").fails(t, cli.ExitFailure, "see --tls")
	n.chronik(t, "", "topic", "list", "--tls-ca", ca.File).fails(t, cli.ExitFailure, "see --tls-cert")
	n.chronik(t, "", "topic", "list", "--tls").fails(t, cli.ExitFailure, "--tls-ca")
	admin := []string{"doctor", "check", "--admin", n.Fact("admin")}
	require.Contains(t, n.chronik(t, "", admin...).out, "the certificate for Kafka clients expires at")

	config := &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{alice.TLS}}
	before, err := tls.Dial("tcp", n.Fact("kafka"), config)
	require.NoError(t, err)
	defer before.Close()
	writeFile(t, pair.Cert, readFile(t, next.Cert))
	writeFile(t, pair.Key, readFile(t, next.Key))
	require.NoError(t, n.Signal(syscall.SIGHUP))
	eventually(t, "the new certificate is shown", func() bool {
		nc, err := tls.Dial("tcp", n.Fact("kafka"), config)
		require.NoError(t, err, "no connection fails meanwhile")
		defer nc.Close()
		return nc.ConnectionState().PeerCertificates[0].Subject.CommonName == "next"
	})
	_, err = before.Write([]byte("\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x07\xff\xff")) // ApiVersions 0
	require.NoError(t, err)
	answer := make([]byte, 8)
	_, err = before.Read(answer)
	require.NoError(t, err)
	require.Equal(t, byte(7), answer[7])
	eventually(t, "the finding is over", func() bool { return !strings.Contains(n.chronik(t, "", admin...).out, "certificate") })
	everyCommandOf(own...)
	n.stop(t)
}
