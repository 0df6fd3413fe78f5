package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
)

// ClientTrusting is Client for a cluster whose CA is being replaced. The client also trusts add.
// If drop is not nil, it rejects that CA's certificates even if the settings trust them.
func (s Settings) ClientTrusting(add, drop *x509.Certificate) (*Client, error) {
	c, err := s.Client()
	if err != nil {
		return nil, err
	}
	if c.tls == nil {
		return nil, errors.New("a secured cluster needs TLS: give the first user's file with --command-config")
	}
	if c.tls.RootCAs == nil {
		if c.tls.RootCAs, err = x509.SystemCertPool(); err != nil {
			return nil, err
		}
	}
	c.tls.RootCAs.AddCert(add)
	verify := c.tls.VerifyConnection
	c.tls.VerifyConnection = func(state tls.ConnectionState) error {
		if drop != nil && state.PeerCertificates[0].CheckSignatureFrom(drop) == nil {
			return errors.New("the node still presents a certificate of the old CA")
		}
		if verify != nil {
			return verify(state)
		}
		return nil
	}
	c.http.Transport = &http.Transport{TLSClientConfig: c.tls.Clone()}
	return c, nil
}
