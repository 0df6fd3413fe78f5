package certs

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"
)

// revocations are the verified contents of a CRL file.
type revocations struct {
	issuers []*crlIssuer
	due     Expiry // the earliest time at which some issuer has no current CRL
}

// crlIssuer is the union of all CRLs of one CA.
type crlIssuer struct {
	ca         *x509.Certificate
	serials    map[string]struct{}
	nextUpdate time.Time // the latest; zero if none names one
}

// reasonRemoveFromCRL marks an entry of a delta CRL that ends a suspension (RFC 5280, 5.3.1).
const reasonRemoveFromCRL = 8

// oidCertificateIssuer marks the entries of an indirect CRL that are for another CA.
var oidCertificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}

// parseCRLs accepts a file only if every CRL in it is signed by one of cas.
func (f *Files) parseCRLs(raw []byte, cas []*x509.Certificate) (*revocations, error) {
	lists, err := splitCRLs(raw)
	if err != nil {
		return nil, fmt.Errorf("%s is not a CRL file in PEM or DER: %w", f.CRL, err)
	}
	r := &revocations{}
	for _, list := range lists {
		// The CA's key usage is not checked: a CRL can only take access away, and many private CAs
		// lack cRLSign.
		i := slices.IndexFunc(cas, func(ca *x509.Certificate) bool {
			return bytes.Equal(list.RawIssuer, ca.RawSubject) && ca.CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) == nil
		})
		if i < 0 {
			return nil, fmt.Errorf("%s: the CRL of %q is not signed by a CA in %s; add its issuer there, or remove the CRL", f.CRL, list.Issuer, f.ClientCA)
		}
		if err := r.issuer(cas[i]).add(list); err != nil {
			return nil, fmt.Errorf("%s: the CRL of %q: %w", f.CRL, list.Issuer, err)
		}
	}
	for _, i := range r.issuers {
		if !i.nextUpdate.IsZero() && (r.due.At.IsZero() || i.nextUpdate.Before(r.due.At)) {
			r.due = Expiry{i.ca.Subject.String(), i.nextUpdate}
		}
	}
	return r, nil
}

// splitCRLs parses PEM blocks, or concatenated DER values.
func splitCRLs(raw []byte) (lists []*x509.RevocationList, err error) {
	blocks, err := pemBlocks(raw)
	if errors.Is(err, errNotPEM) {
		err = nil
	} else {
		raw = nil
	}
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		if b.Type == "X509 CRL" {
			raw = append(raw, b.Bytes...)
		}
	}
	for len(raw) > 0 {
		list, err := parseCRL(raw)
		if err != nil {
			return nil, fmt.Errorf("CRL %d: %w", len(lists)+1, err)
		}
		lists, raw = append(lists, list), raw[len(list.Raw):]
	}
	if len(lists) == 0 {
		return nil, errors.New("it holds no CRL")
	}
	return lists, nil
}

// parseCRL parses the CRL at the start of der. It also accepts version 1, which 'openssl ca -gencrl'
// writes unless it is configured with a CRL number, and which [x509.ParseRevocationList] rejects.
func parseCRL(der []byte) (*x509.RevocationList, error) {
	list, err := x509.ParseRevocationList(der)
	if err == nil {
		return list, nil
	}
	var signed struct {
		Raw                  asn1.RawContent
		List                 asn1.RawValue
		Algorithm, Signature asn1.RawValue
	}
	if _, outerErr := asn1.Unmarshal(der, &signed); outerErr != nil {
		return nil, err
	}
	// Version 1 differs only in having no version field. The signature covers the original.
	raw, original := signed.Raw, signed.List.FullBytes
	signed.Raw, signed.List.FullBytes = nil, nil
	signed.List.Bytes = slices.Concat([]byte{asn1.TagInteger, 1, 1}, signed.List.Bytes)
	upgraded, v1Err := asn1.Marshal(signed)
	if v1Err == nil {
		list, v1Err = x509.ParseRevocationList(upgraded)
	}
	if v1Err != nil {
		return nil, err
	}
	list.Raw, list.RawTBSRevocationList = raw, original
	return list, nil
}

func (r *revocations) issuer(ca *x509.Certificate) *crlIssuer {
	for _, i := range r.issuers {
		if sameCA(i.ca, ca) {
			return i
		}
	}
	i := &crlIssuer{ca: ca, serials: make(map[string]struct{})}
	r.issuers = append(r.issuers, i)
	return i
}

func (i *crlIssuer) add(list *x509.RevocationList) error {
	for n := range list.RevokedCertificateEntries {
		entry := &list.RevokedCertificateEntries[n]
		if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(oidCertificateIssuer) }) {
			return errors.New("indirect CRLs are not supported; use one CRL for each CA")
		}
		if entry.ReasonCode != reasonRemoveFromCRL {
			i.serials[entry.SerialNumber.Text(16)] = struct{}{}
		}
	}
	if list.NextUpdate.After(i.nextUpdate) {
		i.nextUpdate = list.NextUpdate
	}
	return nil
}

// lists reports whether c is revoked. Two CAs may share a name and a serial number, so a match is
// confirmed by the signature.
func (r *revocations) lists(c *x509.Certificate) bool {
	if r == nil {
		return false
	}
	serial := c.SerialNumber.Text(16)
	return slices.ContainsFunc(r.issuers, func(i *crlIssuer) bool {
		_, listed := i.serials[serial]
		return listed && signedBy(c, i.ca)
	})
}
