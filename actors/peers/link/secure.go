package link

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"
)

// tlsByte is the first byte of every TLS connection. helloMagic starts with another.
const tlsByte = 0x16

// open connects to a peer, with TLS if this node has a certificate. With PlainToo it falls back to
// plaintext for a peer that has none.
func (s *sockets) open(ctx context.Context, req dialRequest) (net.Conn, error) {
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", req.addr)
	if err != nil || s.n.opts.TLS == nil {
		return nc, err
	}
	tc := tls.Client(nc, clientConfig(s.n.opts.TLS(), req.hello.target, req.addr))
	err = tc.HandshakeContext(ctx)
	if err == nil {
		return tc, nil
	}
	nc.Close()
	if s.n.opts.PlainToo && isPlain(err) {
		return d.DialContext(ctx, "tcp", req.addr)
	}
	return nil, fmt.Errorf("TLS with %s: %w", req.addr, err)
}

// isPlain reports whether a handshake may have failed because the peer does not use TLS. Such a
// peer closes the connection, whereas one with TLS sends an alert.
func isPlain(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, new(tls.RecordHeaderError))
}

// unwrap performs the TLS handshake of an accepted connection, if it uses TLS.
func (s *sockets) unwrap(ctx context.Context, nc net.Conn) (net.Conn, error) {
	if s.n.opts.TLS == nil {
		return nc, nil
	}
	if s.n.opts.PlainToo {
		if err := nc.SetDeadline(time.Now().Add(s.n.opts.Timing.Connect)); err != nil {
			return nil, err
		}
		begun := &begun{Conn: nc}
		if _, err := io.ReadFull(nc, begun.first[:]); err != nil {
			return nil, err
		}
		if nc = begun; begun.first[0] != tlsByte {
			return nc, nil
		}
	}
	config := serverConfig(s.n.opts.TLS())
	if s.n.opts.OnGuest != nil {
		config = withGuests(config)
	}
	tc := tls.Server(nc, config)
	return tc, tc.HandshakeContext(ctx)
}

// begun is a connection whose first byte was read.
type begun struct {
	net.Conn
	first [1]byte
	given bool
}

// Read implements net.Conn.
func (c *begun) Read(b []byte) (int, error) {
	if c.given || len(b) == 0 {
		return c.Conn.Read(b)
	}
	c.given = true
	return copy(b, c.first[:]), nil
}

// leafOf returns a peer's verified certificate, or nil on a plaintext connection.
func leafOf(nc net.Conn) *x509.Certificate {
	tc, ok := nc.(*tls.Conn)
	if !ok {
		return nil
	}
	certs := tc.ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return nil
	}
	return certs[0]
}

// errUnannounced is temporary, and so it closes a connection without the long pause of a refusal.
var errUnannounced = errors.New("gossip has not announced its address yet")

// CheckName returns an error unless a certificate may be used by the node with this name and
// advertised address. One without DNS names is valid for every node. Any other must contain the
// node's name or the host of its address, so that other servers of the same CA cannot act as nodes.
func CheckName(leaf *x509.Certificate, name, addr string) error {
	if len(leaf.DNSNames) == 0 || slices.Contains(leaf.DNSNames, name) {
		return nil
	}
	host, _, err := net.SplitHostPort(addr)
	switch {
	case err != nil:
		return fmt.Errorf("the certificate is for %v, not for %s: %w", leaf.DNSNames, name, errUnannounced)
	case leaf.VerifyHostname(host) != nil:
		return fmt.Errorf("the certificate is for %v, not for %s at %s: add that host to it, or set --advertise-raft-addr to one of its names", leaf.DNSNames, name, host)
	}
	return nil
}

// checkCaller is CheckName for a peer that has dialed this node. leaf is nil without TLS.
func (n *Network) checkCaller(leaf *x509.Certificate, name string) error {
	if leaf == nil || len(leaf.DNSNames) == 0 {
		return nil
	}
	addr, _ := n.opts.Resolve(name) // empty if unknown; the peer dials again
	return CheckName(leaf, name, addr)
}

// serverConfig returns the configuration for a peer that dials.
func serverConfig(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, c.RootCAs
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		_, err := verify(cs, c.RootCAs)
		return err
	}
	return c
}

// clientConfig returns the configuration for dialing a peer. [CheckName] replaces Go's check of the
// host name.
func clientConfig(c *tls.Config, peer, addr string) *tls.Config {
	c = c.Clone()
	c.InsecureSkipVerify = true // VerifyConnection does it
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		leaf, err := verify(cs, c.RootCAs)
		if err != nil {
			return err
		}
		return CheckName(leaf, peer, addr)
	}
	return c
}

// verify returns the peer's certificate if it is a node's. It must be valid for servers, which
// excludes the client certificates of the same CA.
func verify(cs tls.ConnectionState, roots *x509.CertPool) (*x509.Certificate, error) {
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, cert := range cs.PeerCertificates[1:] {
		opts.Intermediates.AddCert(cert)
	}
	_, err := cs.PeerCertificates[0].Verify(opts)
	return cs.PeerCertificates[0], err
}
