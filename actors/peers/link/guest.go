package link

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
)

// Guests have no certificate. They present a ticket, receive one response, and never become peers.

// Ticket identifies what a guest requests.
type Ticket [32]byte

const (
	// guestProtocol is what guests name in their handshake (ALPN).
	guestProtocol = "chronik-guest/1"
	// guestAnswerMax bounds what a guest reads.
	guestAnswerMax = 1 << 20
)

// withGuests returns a server configuration that requires no certificate from guests.
func withGuests(c *tls.Config) *tls.Config {
	guests := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: c.Certificates, NextProtos: []string{guestProtocol}, SessionTicketsDisabled: true}
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, guestProtocol) {
			return guests, nil
		}
		return nil, nil
	}
	return c
}

// isGuest reports whether a connection is encrypted and its client has shown no certificate.
func isGuest(nc net.Conn) bool {
	tc, ok := nc.(*tls.Conn)
	return ok && len(tc.ConnectionState().PeerCertificates) == 0
}

// answerGuest responds to a guest and closes its connection.
func (s *sockets) answerGuest(nc net.Conn) error {
	defer nc.Close()
	var ticket Ticket
	if _, err := io.ReadFull(nc, ticket[:]); err != nil {
		return err
	}
	_, err := nc.Write(s.n.opts.OnGuest(nc.RemoteAddr(), ticket))
	return err
}

// Visit presents a ticket to the node whose links listen at addr, and returns the response. The
// responder is not authenticated, so the caller must verify the response.
func Visit(ctx context.Context, addr string, ticket Ticket) ([]byte, error) {
	d := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{guestProtocol}, InsecureSkipVerify: true}}
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := nc.Write(ticket[:]); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(nc, guestAnswerMax))
}
