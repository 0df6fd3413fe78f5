package certs

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func issue(t *testing.T, ca *certstest.Authority, name string) certstest.Pair {
	t.Helper()
	return ca.Issue(t, pkix.Name{CommonName: name}, year)
}

func put(t *testing.T, path string, parts ...[]byte) string {
	t.Helper()
	require.NoError(t, os.WriteFile(path, slices.Concat(parts...), 0o600))
	return path
}

func newFile(t *testing.T, parts ...[]byte) string {
	t.Helper()
	return put(t, filepath.Join(t.TempDir(), "file"), parts...)
}

// openJoined opens a store whose certificate file is the concatenation of paths, key included.
func openJoined(t *testing.T, files Files, paths ...string) *Store {
	t.Helper()
	files.Cert = newFile(t, certstest.Join(t, paths...))
	files.Key = files.Cert
	s, err := Open(files)
	require.NoError(t, err)
	return s
}

// handshake connects a client to a store, and returns the server's view.
func handshake(t *testing.T, s *Store, client *tls.Config) (tls.ConnectionState, error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	near, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer near.Close()
	far, err := ln.Accept()
	require.NoError(t, err)
	client.InsecureSkipVerify, client.ServerName = true, "localhost"
	done := make(chan struct{})
	go func() {
		defer close(done)
		tls.Client(near, client).Read(make([]byte, 1)) // receives session tickets, if there are any
	}()
	server := tls.Server(far, s.Config())
	err = server.Handshake()
	server.Close()
	<-done
	return server.ConnectionState(), err
}

func TestRenewalsThatClientsWouldReject(t *testing.T) {
	t.Parallel()
	root := certstest.New(t)
	between := root.Intermediate(t, "between", year)
	first, next := issue(t, between, "first"), issue(t, between, "next")
	s := openJoined(t, Files{}, first.Key, first.Cert, between.File)
	whole := certstest.Join(t, next.Key, next.Cert, between.File)
	leafOnly := certstest.Join(t, next.Key, next.Cert)
	for _, c := range []struct {
		want string
		raw  []byte
	}{
		{"truncated", whole[:len(whole)-100]},
		{"truncated", whole[:len(leafOnly)+7]},
		{"lacks the intermediate", leafOnly},
		{"certificate 2", slices.Concat(leafOnly, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")}))},
		{`"CN=between" expired`, certstest.Join(t, next.Key, next.Cert, root.CrossSign(t, between, -day).File)},
		{"not a PEM file", next.TLS.Leaf.Raw},
		{"limit of 32 MiB", make([]byte, fileBytesMax+1)},
	} {
		put(t, s.files.Cert, c.raw)
		changed, _ := s.Reload()
		require.False(t, changed, c.want)
		require.ErrorContains(t, s.Problem(), c.want)
		require.Equal(t, "first", s.Status().Leaf.Subject.CommonName)
	}
	put(t, s.files.Cert, whole)
	changed, err := s.Reload()
	require.NoError(t, err)
	require.True(t, changed)
}

func TestFutureCertificateIsLoadedWhenValid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ca := certstest.New(t)
		first := issue(t, ca, "first")
		s := openJoined(t, Files{}, first.Key, first.Cert)
		future := *first.TLS.Leaf
		future.NotBefore = time.Now().Add(day)
		der, err := x509.CreateCertificate(rand.Reader, &future, ca.Cert, future.PublicKey, ca.Key)
		require.NoError(t, err)
		put(t, s.files.Cert, certstest.Join(t, first.Key), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		changed, err := s.Reload()
		require.ErrorContains(t, err, "not valid before")
		require.False(t, changed)
		time.Sleep(day)
		changed, err = s.Reload()
		require.NoError(t, err)
		require.True(t, changed)
		require.Equal(t, der, s.Status().Leaf.Raw)
	})
}

// Goal: a rotation can add a cross-signed CA to the chain, and later drop it.
func TestCrossSignedCA(t *testing.T) {
	t.Parallel()
	old, next := certstest.New(t), certstest.New(t)
	first, second := issue(t, old, "first"), issue(t, next, "second")
	s := openJoined(t, Files{KnownCAs: []string{newFile(t, certstest.Join(t, old.File, next.File)), "missing"}}, first.Key, first.Cert)
	for _, paths := range [][]string{{second.Key, second.Cert, old.CrossSign(t, next, year).File}, {second.Key, second.Cert}} {
		put(t, s.files.Cert, certstest.Join(t, paths...))
		changed, err := s.Reload()
		require.NoError(t, err)
		require.True(t, changed)
		require.Empty(t, s.Status().Gap)
	}
}

func TestStatus(t *testing.T) {
	t.Parallel()
	root, other := certstest.New(t), certstest.New(t)
	between := root.Intermediate(t, "between", 5*day)
	node := issue(t, between, "node")
	both := newFile(t, certstest.Join(t, root.File, between.File))

	s := openJoined(t, Files{ClientCA: both}, node.Key, node.Cert, between.File)
	soon := Expiry{"CN=between", between.Cert.NotAfter}
	require.Equal(t, Status{Leaf: node.TLS.Leaf, Intermediate: soon, CA: soon}, s.Status())
	require.Equal(t, soon.At, s.Expires())
	renewed := root.CrossSign(t, between, 2*year)
	require.Equal(t, node.TLS.Leaf.NotAfter, openJoined(t, Files{}, node.Key, node.Cert, between.File, renewed.File).Expires())

	gap := func(files Files, more ...string) string {
		return openJoined(t, files, append([]string{node.Key, node.Cert}, more...)...).Status().Gap
	}
	require.Contains(t, gap(Files{ClientCA: both}), `lacks the intermediate "CN=between"`)
	require.Contains(t, gap(Files{}, root.File), `lacks the intermediate "CN=between"`)
	require.Contains(t, gap(Files{ClientCA: root.File, Mutual: true}), "does not lead to a CA")
	require.Empty(t, gap(Files{ClientCA: root.File, Mutual: true}, between.File))
	require.Empty(t, gap(Files{ClientCA: between.File}), "the intermediate is the trust anchor")
	require.Empty(t, gap(Files{ClientCA: other.File}), "the issuer may be a root")
}

func TestKeyAndFileEncodings(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	node := issue(t, ca, "node")
	for _, block := range []*pem.Block{
		{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("x")},
		{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte("x")},
	} {
		_, err := Open(Files{Cert: node.Cert, Key: newFile(t, pem.EncodeToMemory(block))})
		require.ErrorContains(t, err, "is encrypted")
	}
	mark, utf16 := []byte("\ufeff"), []byte{0xff, 0xfe}
	for _, b := range certstest.Join(t, node.Key) {
		utf16 = append(utf16, b, 0)
	}
	s, err := Open(Files{
		Cert: newFile(t, mark, certstest.Join(t, node.Cert), mark, certstest.Join(t, ca.File)),
		Key:  newFile(t, utf16), ClientCA: newFile(t, mark, certstest.Join(t, ca.File)),
	})
	require.NoError(t, err)
	require.Len(t, s.Current().Certificates[0].Certificate, 2)
}

func TestVersionsAndCipherSuites(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048) // RSA, so that suites with RSA key exchange are possible
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(day)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	file := newFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	s := openJoined(t, Files{}, file)
	var accepted []string
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if _, err := handshake(t, s, &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite.ID}}); err == nil {
			accepted = append(accepted, suite.Name)
		}
	}
	require.ElementsMatch(t, []string{
		"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	}, accepted)
	_, err = handshake(t, s, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11})
	require.ErrorContains(t, err, "unsupported versions")

	s = openJoined(t, Files{MinVersion: tls.VersionTLS13}, file)
	_, err = handshake(t, s, &tls.Config{MaxVersion: tls.VersionTLS12})
	require.ErrorContains(t, err, "unsupported versions")
	_, rejected := Rejected(err)
	require.False(t, rejected, "no failed authentication")
	_, err = handshake(t, s, &tls.Config{})
	require.NoError(t, err)
}

func TestReplacementsFollowJava(t *testing.T) {
	t.Parallel()
	for replacement, want := range map[string]string{
		`ACME\\$1`: `ACME\alice`, `\$1`: `$1`, `$1\/x`: `alice/x`, `$1\@x`: `alice@x`, `\\\\$1`: `\\alice`,
		`$10`: `alice0`, `$2`: `$2`, `${name}s`: `alices`, `$1$`: `alice$`, `$0`: `CN=alice,O=a/b`,
	} {
		rules, err := ParseRules(`RULE:CN=(?<name>[^,]+),O=a\/b/` + replacement + `/`)
		require.NoError(t, err)
		got, err := rules.Name("CN=alice,O=a/b")
		require.NoError(t, err)
		require.Equal(t, want, got, replacement)
	}
	rules, err := ParseRules(`RULE:(CN=\w+)?.*/$1/`)
	require.NoError(t, err)
	_, err = rules.Name("O=a")
	require.ErrorContains(t, err, "empty name")
}

func FuzzPEM(f *testing.F) {
	ca := certstest.New(f)
	pair := ca.Issue(f, pkix.Name{CommonName: "node"}, day)
	f.Add(certstest.Join(f, pair.Key, pair.Cert, ca.File))
	f.Fuzz(func(t *testing.T, raw []byte) {
		cas, _ := parseCAs("file", raw)
		if _, chain, err := new(Files).parsePair(raw, raw); err == nil {
			require.NotEmpty(t, chain)
			chainGap(chain, cas)
		}
	})
}
