package certs

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
)

func pemCRL(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}) }

// clientOf returns a client that sends its certificate whichever CAs the server names.
func clientOf(p certstest.Pair, intermediates ...*certstest.Authority) *tls.Config {
	for _, ca := range intermediates {
		p.TLS.Certificate = slices.Concat(p.TLS.Certificate, [][]byte{ca.Cert.Raw})
	}
	return &tls.Config{GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &p.TLS, nil }}
}

// storeWithCRL opens a store that trusts cas.
func storeWithCRL(t *testing.T, crl []byte, cas ...*certstest.Authority) *Store {
	t.Helper()
	var paths []string
	for _, ca := range cas {
		paths = append(paths, ca.File)
	}
	node := issue(t, cas[0], "node")
	return openJoined(t, Files{ClientCA: newFile(t, certstest.Join(t, paths...)), CRL: newFile(t, crl)}, node.Key, node.Cert)
}

func requireRevoked(t *testing.T, s *Store, client *tls.Config) {
	t.Helper()
	_, err := handshake(t, s, client)
	require.ErrorContains(t, err, "is revoked")
}

// version1 returns a CRL as 'openssl ca -gencrl' writes it without a CRL number.
func version1(t testing.TB, ca *certstest.Authority, revoked *x509.Certificate) []byte {
	t.Helper()
	now := time.Now().UTC()
	algorithm := pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 2}}
	list := pkix.TBSCertificateList{ //nolint:staticcheck // only this type can express version 1
		Signature: algorithm, Issuer: ca.Cert.Subject.ToRDNSequence(), ThisUpdate: now, NextUpdate: now.Add(day),
		RevokedCertificates: []pkix.RevokedCertificate{{SerialNumber: revoked.SerialNumber, RevocationTime: now}},
	}
	tbs, err := asn1.Marshal(list)
	require.NoError(t, err)
	sum := sha256.Sum256(tbs)
	signature, err := ecdsa.SignASN1(rand.Reader, ca.Key, sum[:])
	require.NoError(t, err)
	der, err := asn1.Marshal([]any{asn1.RawValue{FullBytes: tbs}, algorithm, asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}})
	require.NoError(t, err)
	return der
}

func TestCRLFormats(t *testing.T) {
	t.Parallel()
	one, two := certstest.New(t), certstest.New(t) // they have the same name
	alice, bob, carol := issue(t, one, "alice"), issue(t, two, "bob"), issue(t, two, "carol")
	first, second := one.CRL(t, day, alice.TLS.Leaf, carol.TLS.Leaf), two.CRL(t, -day, bob.TLS.Leaf)
	for name, raw := range map[string][]byte{
		"PEM":       slices.Concat([]byte("\ufeff"), pemCRL(first), pemCRL(second)),
		"DER":       slices.Concat(first, second),
		"version 1": slices.Concat(version1(t, one, alice.TLS.Leaf), second),
	} {
		s := storeWithCRL(t, raw, one, two)
		requireRevoked(t, s, clientOf(alice))
		requireRevoked(t, s, clientOf(bob)) // an expired CRL stays in force
		_, err := handshake(t, s, clientOf(carol))
		require.NoError(t, err, "%s: a CA revokes only its own certificates", name)
		require.WithinDuration(t, time.Now().Add(-day), s.Status().CRL.At, time.Hour)
	}
}

func TestRevokedIntermediate(t *testing.T) {
	t.Parallel()
	root := certstest.New(t)
	upper := root.Intermediate(t, "upper", year)
	lower := upper.Intermediate(t, "lower", year)
	alice, crl := issue(t, lower, "alice"), root.CRL(t, day, upper.Cert)
	requireRevoked(t, storeWithCRL(t, crl, root), clientOf(alice, lower, upper))
	requireRevoked(t, storeWithCRL(t, crl, root, upper, lower), clientOf(alice))
}

func TestBadCRLChangesNothing(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	alice, empty := issue(t, ca, "alice"), ca.CRL(t, day)
	s := storeWithCRL(t, ca.CRL(t, day, alice.TLS.Leaf), ca)
	for want, raw := range map[string][]byte{
		"not signed by a CA": slices.Concat(empty, certstest.New(t).CRL(t, day)),
		"truncated":          slices.Concat(pemCRL(empty), pemCRL(empty)[:90]),
		"CRL 2":              slices.Concat(empty, empty[:90]),
		"holds no CRL":       nil,
	} {
		put(t, s.files.CRL, raw)
		changed, err := s.Reload()
		require.ErrorContains(t, err, want)
		require.False(t, changed)
		requireRevoked(t, s, clientOf(alice))
		_, err = Open(s.files)
		require.ErrorContains(t, err, want, "a node does not start without its revocations")
	}
}

// Goal: a revocation, and the removal of a CA, reach open connections and resumed sessions, even
// while the server's own certificate file cannot be used.
func TestRevocationEvictsClients(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		ca, other := certstest.New(t), certstest.New(t)
		alice, bob, carol := issue(t, ca, "alice"), issue(t, other, "bob"), issue(t, ca, "carol")
		s := storeWithCRL(t, ca.CRL(t, day), ca, other)
		var evicted []string
		connect := func(p certstest.Pair) (*tls.Config, [][]*x509.Certificate, func()) {
			client := clientOf(p)
			client.MaxVersion, client.ClientSessionCache = version, tls.NewLRUClientSessionCache(1)
			state, err := handshake(t, s, client)
			require.NoError(t, err)
			return client, state.VerifiedChains, s.Track(state.VerifiedChains, func(err error) {
				subject, _ := Rejected(err)
				evicted = append(evicted, subject)
			})
		}
		returning, chains, _ := connect(alice)
		connect(bob)
		connect(carol)
		_, _, closed := connect(alice)
		closed()

		put(t, s.files.Cert, []byte("half"))
		put(t, s.files.CRL, ca.CRL(t, day, alice.TLS.Leaf))
		changed, err := s.Reload()
		require.True(t, changed)
		require.Error(t, err)
		require.Equal(t, []string{"CN=alice"}, evicted)
		requireRevoked(t, s, returning)
		var late error
		s.Track(chains, func(err error) { late = err })
		require.ErrorContains(t, late, "is revoked", "a handshake that overlapped the reload")

		put(t, s.files.ClientCA, certstest.Join(t, ca.File))
		changed, _ = s.Reload()
		require.True(t, changed)
		require.Equal(t, []string{"CN=alice", "CN=bob"}, evicted)
	}
}

func TestRejectedHandshakes(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	s := storeWithCRL(t, ca.CRL(t, day), ca)
	borrowed := issue(t, ca, "alice")
	borrowed.TLS.PrivateKey = ca.Key
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for client, want := range map[*tls.Config]string{
			clientOf(issue(t, certstest.New(t), "stranger")):           "CN=stranger",
			clientOf(ca.Issue(t, pkix.Name{CommonName: "late"}, -day)): "CN=late",
			clientOf(borrowed):         "",
			clientOf(certstest.Pair{}): "",
		} {
			client.MaxVersion = version
			_, err := handshake(t, s, client)
			subject, rejected := Rejected(err)
			require.True(t, rejected, "%v", err)
			require.Equal(t, want, subject)
		}
	}
}

func FuzzCRL(f *testing.F) {
	ca := certstest.New(f)
	f.Add(ca.CRL(f, day, ca.Cert))
	f.Add(pemCRL(version1(f, ca, ca.Cert)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r, err := new(Files).parseCRLs(raw, []*x509.Certificate{ca.Cert}); err == nil {
			require.Len(t, r.issuers, 1)
		}
	})
}
