package certs

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

func signedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) && issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func isRoot(c *x509.Certificate) bool { return signedBy(c, c) }

// sameCA reports whether two certificates are for the same name and key, and so interchangeable as
// issuers.
func sameCA(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubject, b.RawSubject) && bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// issuerIn returns the issuer of c that is valid longest, or nil.
func issuerIn(candidates []*x509.Certificate, c *x509.Certificate) (issuer *x509.Certificate) {
	for _, o := range candidates {
		if (issuer == nil || o.NotAfter.After(issuer.NotAfter)) && signedBy(c, o) {
			issuer = o
		}
	}
	return issuer
}

// pathOf follows the issuers of a chain's leaf through the chain, in any order, until one is a root
// or is signed by a known root. anchored reports whether it got that far.
func pathOf(chain, known []*x509.Certificate) (path []*x509.Certificate, anchored bool) {
	for c := chain[0]; c != nil && !slices.Contains(path, c); c = issuerIn(chain[1:], c) {
		path = append(path, c)
		if isRoot(c) || slices.ContainsFunc(known, func(ca *x509.Certificate) bool { return signedBy(c, ca) && isRoot(ca) }) {
			return path, true
		}
	}
	return path, false
}

// checkRenewal returns why clients that accept the chain old would reject the chain next.
func checkRenewal(file string, old, next, known []*x509.Certificate, now time.Time) error {
	path, anchored := pathOf(next, known)
	for _, c := range path {
		switch {
		case now.After(c.NotAfter):
			return fmt.Errorf("%s: the certificate of %q expired at %s UTC", file, c.Subject, c.NotAfter.UTC().Format(time.DateTime))
		case now.Before(c.NotBefore):
			return fmt.Errorf("%s: the certificate of %q is not valid before %s UTC, and will be loaded then", file, c.Subject, c.NotBefore.UTC().Format(time.DateTime))
		}
	}
	// Only the leaf's own issuer is required: one further up may be a cross-signature that was
	// dropped on purpose.
	if lost := issuerIn(old[1:], next[0]); !anchored && len(path) == 1 && lost != nil && !isRoot(lost) {
		return fmt.Errorf("%s lacks the intermediate %q, which the chain in use has; append it", file, lost.Subject)
	}
	return nil
}

// gapOf returns why clients cannot verify the chain of st, or "".
func (s *Store) gapOf(st *state) string {
	if !s.files.Mutual {
		return chainGap(st.chain, s.knownCAs(st))
	}
	path, _ := pathOf(st.chain, nil)
	for _, c := range path {
		if issuerIn(st.cas, c) != nil || slices.ContainsFunc(st.cas, c.Equal) {
			return ""
		}
	}
	return fmt.Sprintf("does not lead to a CA in %s: its issuer %q is missing", s.files.ClientCA, path[len(path)-1].Issuer)
}

// chainGap returns the evidence that a chain lacks an intermediate, or "". A leaf alone does not
// show whether its issuer is a root, so a gap can remain unnoticed.
func chainGap(chain, known []*x509.Certificate) string {
	path, anchored := pathOf(chain, known)
	top := path[len(path)-1]
	issuer := issuerIn(known, top)
	switch {
	case anchored:
		return ""
	case issuer != nil && issuerIn(known, issuer) == nil:
		return "" // the operator uses this intermediate as a trust anchor
	case issuer != nil, len(path) == 1 && (len(chain) > 1 || len(top.IssuingCertificateURL) > 0):
		return fmt.Sprintf("lacks the intermediate %q in its file", top.Issuer)
	}
	return ""
}

// Expiry is the end of a certificate's validity.
type Expiry struct {
	Subject string
	At      time.Time
}

// Status describes the files that a [Store] uses.
type Status struct {
	Leaf *x509.Certificate
	// Intermediate is the certificate of the chain that expires first, apart from the leaf, and CA
	// is that of the CA file. Each is zero if there is none.
	Intermediate, CA Expiry
	// CRL is the issuer of the CRL whose next update is due first. It is zero if none names a time.
	CRL Expiry
	// Gap completes the sentence "the certificate ...", if it is known to lack an intermediate.
	Gap string
}

// Status describes the files in use.
func (s *Store) Status() Status {
	st := s.now.Load()
	status := Status{Leaf: st.chain[0], Intermediate: firstToExpire(st.chain[1:]), CA: firstToExpire(st.cas), Gap: st.gap}
	if st.revoked != nil {
		status.CRL = st.revoked.due
	}
	return status
}

// Expires returns when the first certificate of the chain in use expires.
func (s *Store) Expires() time.Time {
	status := s.Status()
	if at := status.Intermediate.At; !at.IsZero() && at.Before(status.Leaf.NotAfter) {
		return at
	}
	return status.Leaf.NotAfter
}

// firstToExpire ignores a certificate whose renewal is also in the list.
func firstToExpire(certs []*x509.Certificate) Expiry {
	var first *x509.Certificate
	for _, c := range certs {
		renews := func(o *x509.Certificate) bool { return o.NotAfter.After(c.NotAfter) && sameCA(c, o) }
		if (first == nil || c.NotAfter.Before(first.NotAfter)) && !slices.ContainsFunc(certs, renews) {
			first = c
		}
	}
	if first == nil {
		return Expiry{}
	}
	return Expiry{first.Subject.String(), first.NotAfter}
}
