package certs

import (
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
		above, _ := pathOf(slices.Concat([]*x509.Certificate{anchor}, st.cas), nil)
		for _, c := range slices.Concat(chain, above[1:]) {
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
