package access

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"

	"chronik/actors/serve/certs/certstest"
)

// Goal: the stores of Java's clients are read, whatever their names and types say.
func TestStoresOfJava(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	own := ca.Issue(t, pkix.Name{CommonName: "alice"}, time.Hour)
	leaf, err := x509.ParseCertificate(own.TLS.Certificate[0])
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(own.TLS.PrivateKey)
	require.NoError(t, err)
	const password = "changeit"

	trust12, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca.Cert}, password)
	require.NoError(t, err)
	own12, err := pkcs12.Modern.Encode(own.TLS.PrivateKey, leaf, []*x509.Certificate{ca.Cert}, password)
	require.NoError(t, err)
	var trustJKS, ownJKS bytes.Buffer
	store := keystore.New()
	require.NoError(t, store.SetTrustedCertificateEntry("ca", keystore.TrustedCertificateEntry{CreationTime: time.Now(), Certificate: keystore.Certificate{Type: "X509", Content: ca.Cert.Raw}}))
	require.NoError(t, store.Store(&trustJKS, []byte(password)))
	store = keystore.New()
	require.NoError(t, store.SetPrivateKeyEntry("me", keystore.PrivateKeyEntry{
		CreationTime: time.Now(), PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X509", Content: leaf.Raw}},
	}, []byte(password)))
	require.NoError(t, store.Store(&ownJKS, []byte(password)))

	for _, c := range []struct {
		name       string
		trust, own []byte
	}{{"PKCS #12", trust12, own12}, {"JKS", trustJKS.Bytes(), ownJKS.Bytes()}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			trust, mine := filepath.Join(dir, "trust.jks"), filepath.Join(dir, "own.jks")
			require.NoError(t, os.WriteFile(trust, c.trust, 0o600))
			require.NoError(t, os.WriteFile(mine, c.own, 0o600))
			s := Settings{Protocol: "SSL", TrustFile: trust, trustPass: password, storeFile: mine, storePass: password}
			config, err := s.tlsConfig()
			require.NoError(t, err)
			_, err = leaf.Verify(x509.VerifyOptions{Roots: config.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
			require.NoError(t, err)
			pair, err := config.GetClientCertificate(nil)
			require.NoError(t, err)
			require.Equal(t, leaf.Raw, pair.Certificate[0])

			for _, key := range []string{trustPass, storePass} {
				wrong := Settings{Protocol: "SSL", TrustFile: trust, trustPass: password, storeFile: mine, storePass: password, key: "other"}
				wrong[key] = "other1"
				_, err = wrong.Client()
				require.ErrorContains(t, err, "password")
				require.NotContains(t, err.Error(), "other1")
			}
		})
	}
}

// Goal: a backslash at the end of a line, as after a path of Windows, shows no secret of the next one.
func TestJoinedLineTellsNoSecret(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "f")
	for _, key := range quoted {
		for _, secret := range []string{Password, jaas, trustPass, storePass, keyPass, keyPEM, "ssl.key.pem"} {
			require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "%s=value\\\n%s = s3cr3t\n", key, secret), 0o600))
			_, err := ReadFile(path)
			require.ErrorContains(t, err, "part of "+key+": remove the backslash", secret)
			require.NotContains(t, err.Error(), "s3cr3t")
		}
	}
}

// Goal: whatever a file holds, reading it ends, and no error tells its secrets.
func FuzzSettings(f *testing.F) {
	f.Add("plain.PlainLoginModule required username=\"a\" password=\"%s\";", "SASL_PLAINTEXT")
	f.Add("ScramLoginModule required username=a password='%s' tokenauth=\"true\";", "SASL_SSL")
	f.Add("Krb5LoginModule required %s", "SASL_SSL")
	f.Add("\\\n\\u00zz %s =", "x")
	f.Add("", "\\")
	f.Fuzz(func(t *testing.T, entry, protocol string) {
		const secret = "s3cr3t-Word"
		path := filepath.Join(t.TempDir(), "f")
		text := fmt.Sprintf("sasl.jaas.config=%s\nsecurity.protocol=%s\nsasl.password=%s\n", bytes.ReplaceAll([]byte(entry), []byte("%s"), []byte(secret)), protocol, secret)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		s, err := ReadFile(path)
		if err == nil {
			_, err = s.Client()
		}
		if err != nil && !bytes.Contains([]byte(protocol), []byte(secret)) {
			require.NotContains(t, err.Error(), secret)
		}
	})
}
