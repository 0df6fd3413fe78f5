package access

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"chronik/protocol/text"
)

// jksMagic is the start of a JKS file.
var jksMagic = []byte{0xfe, 0xed, 0xfe, 0xed}

// tlsConfig returns the trusted CAs and the client certificate.
func (s Settings) tlsConfig() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	var err error
	if c.RootCAs, err = s.trust(); err != nil {
		return nil, err
	}
	pair, err := s.pair()
	if err != nil {
		return nil, err
	}
	if pair != nil {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return pair, nil // even if the server lists other CAs: its alert is more useful than sending none
		}
	}
	if value, ok := s[trustCheck]; off(value, ok) {
		c.InsecureSkipVerify = true
	} else if value, ok := s[nameCheck]; off(value, ok) {
		skipName(c)
	}
	return c, nil
}

// skipName verifies the server's certificate chain but not its host name.
func skipName(c *tls.Config) {
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, cert := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}

// trust returns the trusted CAs, or nil for the system's.
func (s Settings) trust() (*x509.CertPool, error) {
	raw, from := []byte(s[trustPEM]), trustPEM
	if path := s[TrustFile]; path != "" {
		var err error
		if raw, err = os.ReadFile(path); err != nil {
			return nil, err
		}
		from = path
	}
	if len(raw) == 0 {
		return nil, nil
	}
	pool := x509.NewCertPool()
	if pool.AppendCertsFromPEM(text.PEM(raw)) {
		return pool, nil
	}
	certs, err := trustStore(raw, s[trustPass])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool, nil
}

// trustStore returns the CAs in a Java trust store.
func trustStore(raw []byte, password string) ([]*x509.Certificate, error) {
	if !bytes.HasPrefix(raw, jksMagic) {
		certs, err := pkcs12.DecodeTrustStore(raw, password)
		if err != nil {
			return nil, storeError(err)
		}
		return certs, nil
	}
	store := keystore.New()
	if err := store.Load(bytes.NewReader(raw), []byte(password)); err != nil {
		return nil, errors.New("the store cannot be read: is its password right?")
	}
	var certs []*x509.Certificate
	for _, alias := range store.Aliases() {
		entry, err := store.GetTrustedCertificateEntry(alias)
		if err != nil {
			continue // a key
		}
		cert, err := x509.ParseCertificate(entry.Certificate.Content)
		if err != nil {
			return nil, err
		}
		certs = append(certs, cert)
	}
	if len(certs) == 0 {
		return nil, errors.New("it contains no trusted certificate")
	}
	return certs, nil
}

func storeError(err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errors.New("the password of the store is wrong")
	}
	return fmt.Errorf("it is neither PEM nor a store that can be read: %w", err)
}

// pair returns the client's certificate and key, nil if it has none.
func (s Settings) pair() (*tls.Certificate, error) {
	chain, key, from := []byte(s[chainPEM]), []byte(s[keyPEM]), chainPEM
	for _, f := range []struct {
		path string
		to   *[]byte
	}{{s[storeFile], &chain}, {s[CertFile], &chain}, {s[KeyFile], &key}} {
		if f.path == "" {
			continue
		}
		raw, err := os.ReadFile(f.path)
		if err != nil {
			return nil, err
		}
		*f.to, from = raw, f.path
	}
	if len(chain) == 0 && len(key) == 0 {
		return nil, nil
	}
	if len(key) == 0 {
		key = chain // one PEM file may hold both
	}
	pair, err := readPair(chain, key, s[storePass], s[keyPass])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	return pair, nil
}

func readPair(chain, key []byte, storePassword, keyPassword string) (*tls.Certificate, error) {
	if bytes.HasPrefix(chain, jksMagic) {
		return jksPair(chain, storePassword, keyPassword)
	}
	if block, _ := pem.Decode(text.PEM(chain)); block == nil {
		private, cert, others, err := pkcs12.DecodeChain(chain, storePassword)
		if err != nil {
			return nil, storeError(err)
		}
		pair := &tls.Certificate{PrivateKey: private, Leaf: cert, Certificate: [][]byte{cert.Raw}}
		for _, other := range others {
			pair.Certificate = append(pair.Certificate, other.Raw)
		}
		return pair, nil
	}
	chain, key = text.PEM(chain), text.PEM(key)
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, errors.New("the key is encrypted: decrypt it with 'openssl pkey', or put it into a PKCS #12 store")
	}
	pair, err := tls.X509KeyPair(chain, key)
	return &pair, err
}

// jksPair returns the first key pair of a JKS store.
func jksPair(raw []byte, storePassword, keyPassword string) (*tls.Certificate, error) {
	store := keystore.New()
	if err := store.Load(bytes.NewReader(raw), []byte(storePassword)); err != nil {
		return nil, errors.New("the store cannot be read: is its password right?")
	}
	if keyPassword == "" {
		keyPassword = storePassword
	}
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		entry, err := store.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, errors.New("the key cannot be read: is its password right?")
		}
		private, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
		if err != nil {
			return nil, err
		}
		pair := &tls.Certificate{PrivateKey: private}
		for _, cert := range entry.CertificateChain {
			pair.Certificate = append(pair.Certificate, cert.Content)
		}
		return pair, nil
	}
	return nil, errors.New("it holds no key")
}
