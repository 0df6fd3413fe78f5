//go:build integration

package e2e

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
)

// Goal: a new CRL closes the connections of a revoked certificate on the Kafka listener and the admin
// API, keeps it out, is audited, and leaves other clients alone.
func TestRevokedCertificatesAreRejected(t *testing.T) {
	t.Parallel()
	const valid = 100 * 24 * time.Hour
	ca, dir := certstest.New(t), t.TempDir()
	pair, alice, bob := ca.Issue(t, pkix.Name{CommonName: "node"}, valid), ca.Issue(t, pkix.Name{CommonName: "alice"}, valid), ca.Issue(t, pkix.Name{CommonName: "bob"}, valid)
	crl, auditLog := filepath.Join(dir, "crl"), filepath.Join(dir, "audit")
	certstest.Write(t, crl, "X509 CRL", ca.CRL(t, valid))
	n := startNode(t, t.TempDir(), "--listeners", "SSL://127.0.0.1:0", "--tls-min-version", "1.3", "--audit-log", auditLog, "--admin-login", "--super-users", "User:CN=bob",
		"--kafka-tls-cert", pair.Cert, "--kafka-tls-key", pair.Key, "--kafka-tls-client-ca", ca.File, "--kafka-tls-client-crl", crl,
		"--admin-tls-cert", pair.Cert, "--admin-tls-key", pair.Key, "--admin-tls-client-ca", ca.File, "--admin-tls-client-crl", crl)
	requests := map[string]string{
		"kafka": "\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x07\xff\xff", // ApiVersions 0
		"admin": "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n",
	}
	dial := func(server string, who certstest.Pair) *tls.Conn {
		nc, err := tls.Dial("tcp", n.Fact(server), &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{who.TLS}})
		require.NoError(t, err)
		t.Cleanup(func() { nc.Close() })
		require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
		return nc
	}
	ask := func(server string, nc *tls.Conn) error {
		nc.Write([]byte(requests[server]))    // a failure shows in the read
		_, err := nc.Read(make([]byte, 4096)) // each response is one record
		return err
	}
	revoked, kept := map[string]*tls.Conn{}, map[string]*tls.Conn{}
	for server := range requests {
		revoked[server], kept[server] = dial(server, alice), dial(server, bob)
		require.NoError(t, ask(server, revoked[server]))
		require.NoError(t, ask(server, kept[server]))
		_, err := tls.Dial("tcp", n.Fact(server), &tls.Config{RootCAs: ca.Pool(), MaxVersion: tls.VersionTLS12})
		require.ErrorContains(t, err, "protocol version", server)
	}

	require.NoError(t, os.WriteFile(crl, ca.CRL(t, -time.Hour, alice.TLS.Leaf), 0o600))
	require.NoError(t, n.Signal(syscall.SIGHUP))
	for server := range requests {
		_, err := io.Copy(io.Discard, revoked[server])
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, server)
		require.Error(t, ask(server, dial(server, alice)), server)
		require.NoError(t, ask(server, kept[server]), server)
	}
	eventually(t, "the doctor reports the expired CRL", func() bool {
		out := n.chronik(t, "", "doctor", "check", "--json", "--admin", n.Fact("admin"), "--tls-ca", ca.File, "--tls-cert", bob.Cert, "--tls-key", bob.Key).out
		return strings.Contains(out, "CRL for Kafka clients") && strings.Contains(out, "CRL for operators")
	})
	n.stop(t)
	for _, via := range []string{"TLSHandshake", "AdminAuthenticate"} {
		require.Regexp(t, via+`.*CN=alice.*is revoked`, readFile(t, auditLog))
	}
}

// Goal: the doctor reports a certificate without the advertised name, and an unsecured node in a
// cluster whose other node uses TLS.
func TestDoctorComparesNodesAndNames(t *testing.T) {
	t.Parallel()
	pair, gossip := certstest.New(t).Issue(t, pkix.Name{CommonName: "node"}, 100*24*time.Hour), freeAddr(t)
	startNode(t, t.TempDir(), "--gossip-addr", gossip)
	n := startNode(t, t.TempDir(), "--join", gossip, "--listeners", "SSL://127.0.0.1:0", "--advertised-listeners", "SSL://127.0.0.2:0",
		"--kafka-tls-cert", pair.Cert, "--kafka-tls-key", pair.Key)
	eventually(t, "both are reported", func() bool {
		out := n.chronik(t, "", "doctor", "check", "--json", "--admin", n.Fact("admin")).out
		return strings.Contains(out, "lacks the name 127.0.0.2") && strings.Contains(out, "disagree on TLS on all Kafka listeners: it is enabled on node 2 and disabled on node 1")
	})
}
