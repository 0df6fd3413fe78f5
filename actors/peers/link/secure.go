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

// tlsByte begins each TLS connection, and none that begins with helloMagic.
const tlsByte = 0x16

// open connects to a peer, encrypted if this node encrypts. A peer that does not is spoken to
// as it wishes, if that is allowed.
func (s *sockets) open(ctx context.Context, req dialRequest) (net.Conn, error) {
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", req.addr)
	if err != nil || s.n.opts.TLS == nil {
		return nc, err
	}
	tc := tls.Client(nc, clientConfig(s.n.opts.TLS(), req.hello.target))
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

// isPlain tells if a handshake may have failed since the peer took it for no hello, upon which
// it hangs up. Who encrypts says what is wrong.
func isPlain(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, new(tls.RecordHeaderError))
}

// unwrap returns what a peer says inside the connection that it has made.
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

// names returns the DNS names of a peer's verified certificate.
func names(nc net.Conn) []string {
	tc, ok := nc.(*tls.Conn)
	if !ok {
		return nil
	}
	certs := tc.ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return nil
	}
	return certs[0].DNSNames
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

// clientConfig returns the configuration to dial a peer with. Go verifies
// host names; here the name is the node's, and a certificate without names is
// good for any node of its authority.
func clientConfig(c *tls.Config, peer string) *tls.Config {
	c = c.Clone()
	c.InsecureSkipVerify = true // VerifyConnection does it
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		leaf, err := verify(cs, c.RootCAs)
		if err == nil && len(leaf.DNSNames) > 0 && !slices.Contains(leaf.DNSNames, peer) {
			err = fmt.Errorf("the certificate is for %v, not for %s", leaf.DNSNames, peer)
		}
		return err
	}
	return c
}

// verify returns the peer's certificate, if it is one of a node. Those that an authority gives
// to clients are not good for servers, which each node is as well.
func verify(cs tls.ConnectionState, roots *x509.CertPool) (*x509.Certificate, error) {
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, cert := range cs.PeerCertificates[1:] {
		opts.Intermediates.AddCert(cert)
	}
	_, err := cs.PeerCertificates[0].Verify(opts)
	return cs.PeerCertificates[0], err
}
