package certstest

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Intermediate returns a CA that a has signed, and that is valid for the given time.
func (a *Authority) Intermediate(t testing.TB, name string, valid time.Duration) *Authority {
	t.Helper()
	return a.CrossSign(t, &Authority{Cert: &x509.Certificate{Subject: pkix.Name{CommonName: name}}, Key: newKey(t)}, valid)
}

// CrossSign returns a certificate that a has signed for the name and key of other.
func (a *Authority) CrossSign(t testing.TB, other *Authority, valid time.Duration) *Authority {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial(t), Subject: other.Cert.Subject, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(valid),
	}, a.Cert, &other.Key.PublicKey, a.Key)
	require.NoError(t, err)
	signed := &Authority{File: filepath.Join(t.TempDir(), "ca.pem"), Key: other.Key}
	signed.Cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	Write(t, signed.File, "CERTIFICATE", der)
	return signed
}

// CRL returns a revocation list in DER whose next update is due after the given time.
func (a *Authority) CRL(t testing.TB, valid time.Duration, revoked ...*x509.Certificate) []byte {
	t.Helper()
	list := &x509.RevocationList{Number: serial(t), ThisUpdate: time.Now().Add(-48 * time.Hour), NextUpdate: time.Now().Add(valid)}
	for _, c := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: list.ThisUpdate})
	}
	issuer := *a.Cert
	issuer.KeyUsage |= x509.KeyUsageCRLSign
	der, err := x509.CreateRevocationList(rand.Reader, list, &issuer, a.Key)
	require.NoError(t, err)
	return der
}

// Join returns the concatenated contents of files.
func Join(t testing.TB, paths ...string) (all []byte) {
	t.Helper()
	for _, path := range paths {
		raw, err := os.ReadFile(path)
		require.NoError(t, err)
		all = append(all, raw...)
	}
	return all
}
