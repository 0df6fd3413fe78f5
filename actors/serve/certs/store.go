package certs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// Files describes a TLS server: its PEM files and its settings.
type Files struct {
	// Cert holds the server's certificate, followed by its intermediates. Key may be the same file.
	Cert, Key string
	// ClientCA holds the CAs that sign client certificates. If it is empty, clients need none.
	ClientCA string
	// Optional admits clients without a certificate although there is a ClientCA.
	Optional bool
	// Mutual is set if peers verify Cert against their own copy of ClientCA.
	Mutual bool
	// CRL holds certificate revocation lists, in PEM or DER, each signed by a CA in ClientCA.
	CRL string
	// KnownCAs are further CA files, which need not exist. They grant no access: they only help to
	// decide whether the chain in Cert is complete.
	KnownCAs []string
	// MinVersion is the lowest TLS version that is accepted. The default is TLS 1.2.
	MinVersion uint16
}

// cipherSuites are the TLS 1.2 suites with forward secrecy and authenticated encryption. All suites
// of TLS 1.3 have both.
var cipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// Store holds the last usable contents of [Files]. The certificate with its key, the CAs and the
// CRLs are reloaded independently, so that a bad certificate file cannot delay a revocation.
type Store struct {
	files Files
	now   atomic.Pointer[state]
	// clients is the set of *client with an open connection.
	clients sync.Map

	mu              sync.Mutex // serializes reloads
	pair, cas, crls digest     // of the contents that were last parsed
	crlErr          error      // the result of parsing crls
}

// digest identifies the contents of some files.
type digest [sha256.Size]byte

func digestOf(contents ...[]byte) digest {
	h := sha256.New()
	for _, raw := range contents {
		sum := sha256.Sum256(raw)
		h.Write(sum[:])
	}
	return digest(h.Sum(nil))
}

// state holds the contents in use. It is immutable once published.
type state struct {
	config  *tls.Config
	pair    tls.Certificate
	chain   []*x509.Certificate // of pair, the leaf first
	gap     string              // why the chain looks incomplete, or empty
	cas     []*x509.Certificate
	revoked *revocations
	problem error // why some file is not in use
}

// Open reads the files. A certificate outside its validity period is accepted here, because there
// is no other one to keep.
func Open(files Files) (*Store, error) {
	files.MinVersion = cmp.Or(files.MinVersion, tls.VersionTLS12)
	s := &Store{files: files}
	_, err := s.Reload()
	return s, err
}

// Reload reads the files again and reports whether anything in use has changed. It returns why a
// file cannot be used, but the same reason only once. Both results can be set.
func (s *Store) Reload() (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var next state
	last := s.now.Load()
	if last != nil {
		next = *last
	}
	newCAs, caErr := s.loadCAs(&next)
	newPair, pairErr := s.loadPair(&next)
	newCRLs, crlErr := s.loadCRLs(&next)
	next.problem = errors.Join(pairErr, caErr, crlErr)
	if last == nil && next.problem != nil {
		return false, next.problem
	}
	if changed = newCAs || newPair || newCRLs; changed {
		next.config = s.configOf(&next)
	}
	if changed || next.gap != "" {
		next.gap = s.gapOf(&next)
	}
	s.now.Store(&next)
	if newCAs || newCRLs {
		s.evictClients()
	}
	if last != nil && last.problem != nil && next.problem != nil && last.problem.Error() == next.problem.Error() {
		return changed, nil
	}
	return changed, next.problem
}

// loadPair checks rejected files again each time, because a certificate may have become valid.
func (s *Store) loadPair(next *state) (changed bool, err error) {
	cert, err := readFile(s.files.Cert)
	if err != nil {
		return false, err
	}
	key := cert // one read, so that a file with both is seen in one version
	if s.files.Key != s.files.Cert {
		if key, err = readFile(s.files.Key); err != nil {
			return false, err
		}
	}
	sum := digestOf(cert, key)
	if sum == s.pair {
		return false, nil
	}
	pair, chain, err := s.files.parsePair(cert, key)
	if err == nil && next.chain != nil {
		err = checkRenewal(s.files.Cert, next.chain, chain, s.knownCAs(next), time.Now())
	}
	if err != nil {
		return false, err
	}
	s.pair, next.pair, next.chain = sum, pair, chain
	return true, nil
}

func (s *Store) loadCAs(next *state) (changed bool, err error) {
	if s.files.ClientCA == "" {
		return false, nil
	}
	raw, err := readFile(s.files.ClientCA)
	if err != nil {
		return false, err
	}
	sum := digestOf(raw)
	if sum == s.cas {
		return false, nil
	}
	cas, err := parseCAs(s.files.ClientCA, raw)
	if err != nil {
		return false, err
	}
	s.cas, next.cas = sum, cas
	return true, nil
}

func (s *Store) loadCRLs(next *state) (changed bool, err error) {
	if s.files.CRL == "" {
		return false, nil
	}
	raw, err := readFile(s.files.CRL)
	if err != nil {
		return false, err
	}
	sum := digestOf(raw, s.cas[:]) // signatures are checked again when the CAs change
	if sum == s.crls {
		return false, s.crlErr
	}
	revoked, err := s.files.parseCRLs(raw, next.cas)
	if s.crls, s.crlErr = sum, err; err != nil {
		return false, err
	}
	next.revoked = revoked
	return true, nil
}

// knownCAs returns the CAs of ClientCA and of those KnownCAs that can be read.
func (s *Store) knownCAs(st *state) []*x509.Certificate {
	known := append([]*x509.Certificate(nil), st.cas...)
	for _, path := range s.files.KnownCAs {
		if raw, err := readFile(path); err == nil {
			cas, _ := parseCAs(path, raw) // the Store that uses the file reports its errors
			known = append(known, cas...)
		}
	}
	return known
}

func (s *Store) configOf(st *state) *tls.Config {
	c := &tls.Config{
		MinVersion: s.files.MinVersion, CipherSuites: cipherSuites, Certificates: []tls.Certificate{st.pair},
		// A resumed session would skip the verification of the client's certificate.
		SessionTicketsDisabled: true,
		// Responses are long, and clients cannot use their first bytes early.
		DynamicRecordSizingDisabled: true,
	}
	if s.files.ClientCA == "" {
		return c
	}
	c.ClientCAs, c.ClientAuth = poolOf(st.cas), tls.RequireAndVerifyClientCert
	if s.files.Optional {
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if s.files.CRL != "" {
		c.VerifyConnection = func(cs tls.ConnectionState) error { return s.CheckClient(cs.VerifiedChains) }
	}
	return c
}

// Config returns a server configuration that follows the files.
func (s *Store) Config() *tls.Config {
	return &tls.Config{
		MinVersion: s.files.MinVersion, SessionTicketsDisabled: true,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.Current(), nil },
	}
}

// Current returns the configuration that is in use. It must not be modified.
func (s *Store) Current() *tls.Config { return s.now.Load().config }

// Problem returns why a file is not in use, or nil if all are.
func (s *Store) Problem() error { return s.now.Load().problem }

// watchInterval is the time between two reloads.
const watchInterval = 10 * time.Second

// Watch reloads the files until ctx is done. It calls notify with nil after a change has been
// loaded, and with the reason when a file cannot be used.
func (s *Store) Watch(ctx context.Context, notify func(error)) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			changed, err := s.Reload()
			if changed {
				notify(nil)
			}
			if err != nil {
				notify(err)
			}
		case <-ctx.Done():
			return
		}
	}
}
