package conn

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"chronik/actors/serve/certs"
)

// Anonymous is the user of a connection whose client has not authenticated.
const Anonymous = "ANONYMOUS"

// TLS configures a server's encryption.
type TLS struct {
	Config *tls.Config
	// UserOf maps a client certificate to a user. An error closes the connection.
	UserOf func(*x509.Certificate) (string, error)
	// Track is [certs.Store.Track]. It closes connections whose certificate is no longer accepted,
	// and may be nil.
	Track func(chains [][]*x509.Certificate, evict func(error)) (stop func())
	// Authenticated receives each rejected client certificate with its subject, and each user that
	// UserOf returns with a nil error. It may be nil.
	Authenticated func(from net.Addr, name string, err error)
	// Timeout bounds the handshake. 0 means 30 s.
	Timeout time.Duration
}

// handshakeTimeout is long because a JVM loads many classes first, possibly with little CPU.
const handshakeTimeout = loginTimeout

const (
	// recordBytes is the largest payload of a TLS record.
	recordBytes = 16 << 10
	// sealedBytes is how much ciphertext one system call writes.
	sealedBytes = 128 << 10
)

// sealed buffers writes to a TLS connection, so that small writes share a TLS record and records
// share a system call. It holds memory only during a write.
type sealed struct {
	tls  *tls.Conn
	wire *wire
	in   *bufio.Writer
}

var recordWriters = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, recordBytes) }}

// Write implements io.Writer. The data is sent by Flush at the latest.
func (s *sealed) Write(p []byte) (int, error) {
	if s.in == nil {
		s.in = recordWriters.Get().(*bufio.Writer)
		s.in.Reset(s.tls)
		s.wire.hold()
	}
	return s.in.Write(p)
}

// Flush sends what was written.
func (s *sealed) Flush() error {
	if s.in == nil {
		return nil
	}
	err := s.in.Flush()
	s.in.Reset(nil)
	recordWriters.Put(s.in)
	s.in = nil
	return errors.Join(err, s.wire.let())
}

// wire is the connection underneath TLS.
type wire struct {
	net.Conn
	mu  sync.Mutex // alerts come from the reader
	out *bufio.Writer
}

var wireWriters = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, sealedBytes) }}

// hold buffers writes until let is called.
func (w *wire) hold() {
	w.mu.Lock()
	w.out = wireWriters.Get().(*bufio.Writer)
	w.out.Reset(w.Conn)
	w.mu.Unlock()
}

func (w *wire) let() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.out.Flush()
	w.out.Reset(nil)
	wireWriters.Put(w.out)
	w.out = nil
	return err
}

// Write implements io.Writer.
func (w *wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.out == nil {
		return w.Conn.Write(p)
	}
	return w.out.Write(p)
}

// encrypt wraps the connection in TLS. The handshake follows in handshake.
func (c *Conn) encrypt(config *tls.Config) {
	w := &wire{Conn: c.nc}
	tc := tls.Server(w, config)
	c.nc, c.out, c.sealed = tc, &sealed{tls: tc, wire: w}, tc
	c.br.Reset(tc)
}

// handshake runs the TLS handshake and authenticates the client certificate, if there is one.
func (c *Conn) handshake() error {
	opts := c.srv.opts.TLS
	ctx, cancel := context.WithTimeout(c.ctx, opts.Timeout)
	defer cancel()
	if err := c.sealed.HandshakeContext(ctx); err != nil {
		if subject, rejected := certs.Rejected(err); rejected {
			return c.rejectCertificate(subject, err)
		}
		var plain tls.RecordHeaderError
		switch {
		case errors.As(err, &plain):
			return &ProtocolError{errors.New("the listener requires TLS, but the client sent plaintext; check the client's security.protocol")}
		case errors.Is(err, io.EOF), errors.Is(err, context.Canceled):
			return err
		}
		return &ProtocolError{fmt.Errorf("TLS handshake: %w", err)}
	}
	state := c.sealed.ConnectionState()
	if len(state.PeerCertificates) == 0 {
		return nil
	}
	if opts.UserOf != nil {
		user, err := opts.UserOf(state.PeerCertificates[0])
		if err != nil {
			return c.rejectCertificate(state.PeerCertificates[0].Subject.String(), err)
		}
		c.user = user
		c.log = c.log.With().Str("user", user).Logger()
		if opts.Authenticated != nil {
			opts.Authenticated(c.RemoteAddr(), user, nil)
		}
	}
	if opts.Track != nil {
		context.AfterFunc(c.ctx, opts.Track(state.VerifiedChains, func(err error) {
			subject, _ := certs.Rejected(err)
			c.Fail(c.rejectCertificate(subject, err))
		}))
	}
	return c.ctx.Err()
}

// rejectCertificate reports a failed authentication and returns the error that closes the connection.
func (c *Conn) rejectCertificate(subject string, err error) error {
	if report := c.srv.opts.TLS.Authenticated; report != nil {
		report(c.RemoteAddr(), subject, err)
	}
	return &RefusalError{fmt.Errorf("TLS client authentication: %w", err)}
}

// beginsTLS reports whether the first bytes of a frame are the start of a TLS handshake.
func beginsTLS(prefix [4]byte) bool { return prefix[0] == 0x16 && prefix[1] == 3 }
