package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// rejectedError is why a client certificate with a valid signature is not accepted.
type rejectedError struct {
	leaf   *x509.Certificate
	reason string
}

func (e *rejectedError) Error() string { return e.reason }

// CheckClient returns an error if a client whose certificate was verified with these chains is no
// longer accepted: a certificate is revoked, or the CA has been removed. A client without a
// certificate passes.
func (s *Store) CheckClient(chains [][]*x509.Certificate) error {
	if len(chains) == 0 {
		return nil
	}
	st, leaf, trusted := s.now.Load(), chains[0][0], false
	for _, chain := range chains {
		anchor := chain[len(chain)-1]
		trusted = trusted || slices.ContainsFunc(st.cas, func(ca *x509.Certificate) bool { return sameCA(ca, anchor) })
		if st.revoked == nil {
			continue
		}
		// Verification stops at an intermediate that is in the CA file, whose issuers may be revoked.
		if !bytes.Equal(anchor.RawIssuer, anchor.RawSubject) {
			above, _ := pathOf(slices.Concat([]*x509.Certificate{anchor}, st.cas), nil)
			chain = slices.Concat(chain, above[1:])
		}
		for _, c := range chain {
			if st.revoked.lists(c) {
				return &rejectedError{leaf, fmt.Sprintf("the certificate of %q with serial number %X is revoked", c.Subject, c.SerialNumber)}
			}
		}
	}
	if !trusted {
		return &rejectedError{leaf, fmt.Sprintf("the CA of the certificate of %q is no longer trusted", leaf.Subject)}
	}
	return nil
}

// client is an open connection that has authenticated with a certificate.
type client struct {
	chains [][]*x509.Certificate
	evict  func(error)
}

// Track calls evict once, as soon as [Store.CheckClient] fails for the verified chains of an open
// connection. That may be before Track returns. evict must not block. The caller calls stop when the
// connection has closed.
func (s *Store) Track(chains [][]*x509.Certificate, evict func(error)) (stop func()) {
	c := &client{chains, evict}
	s.clients.Store(c, nil)
	s.evictIfRejected(c) // the files may have changed since the handshake began
	return func() { s.clients.Delete(c) }
}

func (s *Store) evictClients() {
	for c := range s.clients.Range {
		s.evictIfRejected(c.(*client))
	}
}

func (s *Store) evictIfRejected(c *client) {
	if err := s.CheckClient(c.chains); err != nil {
		if _, tracked := s.clients.LoadAndDelete(c); tracked {
			c.evict(err)
		}
	}
}

// Rejected reports whether a server's handshake error, or one of [Store.CheckClient], means that
// the client failed to authenticate. subject is that of its certificate, unverified, or empty.
func Rejected(err error) (subject string, rejected bool) {
	var leaf *x509.Certificate
	if e, ok := errors.AsType[*rejectedError](err); ok {
		leaf = e.leaf
	} else if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(e.UnverifiedCertificates) > 0 {
		leaf = e.UnverifiedCertificates[0]
	}
	if leaf != nil {
		subject, _ = Subject(leaf.RawSubject) // a malformed subject stays empty
		return subject, true
	}
	// crypto/tls has no error types for a certificate that is missing, malformed or not the client's
	// own. Alerts about the server's certificate begin with "remote error".
	return "", err != nil && strings.HasPrefix(err.Error(), "tls: ") && strings.Contains(err.Error(), "certificate") && strings.Contains(err.Error(), "client")
}
