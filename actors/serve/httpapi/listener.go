package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const defaultConnsMax = 512

// Timeouts of the connections of a [Server].
const (
	// headerTimeout bounds the time to read a request's header, and so how long a new
	// connection may be silent.
	headerTimeout = 5 * time.Second
	// idleTimeout is how long a connection may wait for its next request. It exceeds usual
	// scrape intervals.
	idleTimeout = 3 * time.Minute
	// evictAfter is how long a connection must have been idle before it is closed for a new one.
	evictAfter = time.Second
)

// limited is a listener with a limit on open connections. At the limit it closes the connection
// that has been idle the longest, so that leaked connections do not block new clients.
type limited struct {
	net.Listener
	connsMax int
	access   *Access

	mu   sync.Mutex
	open map[*conn]struct{}
}

func limit(ln net.Listener, connsMax int, access *Access) *limited {
	return &limited{Listener: ln, connsMax: connsMax, access: access, open: make(map[*conn]struct{})}
}

// conn records the time of its last I/O. Its first byte determines whether it uses TLS.
type conn struct {
	net.Conn
	listener *limited
	lastIO   atomic.Int64 // nanoseconds since 1970

	first    [1]byte
	detected bool                     // the first byte was read; only the first reader sets it, before any other runs
	tls      atomic.Pointer[tls.Conn] // nil: not encrypted
	// untrack ends [Access.Track]. Only the first reader sets it, and the server closes a
	// connection after that read.
	untrack atomic.Pointer[func()]
}

// Accept implements net.Listener.
func (l *limited) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: nc, listener: l}
		c.touch()
		if l.enter(c) {
			return c, nil
		}
		nc.Close()
	}
}

// enter registers a connection and reports whether the limit allows it.
func (l *limited) enter(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= l.connsMax {
		oldest := c
		for o := range l.open {
			if o.lastIO.Load() < oldest.lastIO.Load() {
				oldest = o
			}
		}
		if c.lastIO.Load()-oldest.lastIO.Load() < int64(evictAfter) {
			return false
		}
		delete(l.open, oldest)
		oldest.Conn.Close() // its handler then closes it as well
	}
	l.open[c] = struct{}{}
	return true
}

func (c *conn) touch() { c.lastIO.Store(time.Now().UnixNano()) }

// tlsByte is the first byte of every TLS connection and of no HTTP request.
const tlsByte = 0x16

// detectTLS detects whether the connection uses TLS, and if so runs the handshake.
func (c *conn) detectTLS() error {
	c.detected = true
	if _, err := io.ReadFull(c.Conn, c.first[:]); err != nil {
		return err
	}
	if c.first[0] != tlsByte {
		return nil
	}
	encrypted := tls.Server(&replayConn{Conn: c.Conn, rest: c.first[:]}, c.listener.access.TLS)
	c.tls.Store(encrypted)
	err := encrypted.Handshake() //nolint:noctx // the server's read deadline bounds it
	if report := c.listener.access.CertificateRejected; err != nil && report != nil {
		// A certificate that verifies can still fail a later check, such as revocation.
		if _, invalid := errors.AsType[*tls.CertificateVerificationError](err); invalid || len(encrypted.ConnectionState().PeerCertificates) > 0 {
			report(c.RemoteAddr(), err)
		}
	}
	if err != nil {
		return err
	}
	c.track(encrypted.ConnectionState().VerifiedChains)
	return nil
}

// track closes the connection when its client certificate is no longer accepted.
func (c *conn) track(chains [][]*x509.Certificate) {
	access := c.listener.access
	if len(chains) == 0 || access.Track == nil {
		return
	}
	c.untrack.Store(new(access.Track(chains, func(err error) {
		c.Conn.Close() // its handler then closes it as well
		if access.CertificateRejected != nil {
			access.CertificateRejected(c.RemoteAddr(), err)
		}
	})))
}

// replayConn returns the bytes that were already read from a connection before the rest.
type replayConn struct {
	net.Conn
	rest []byte
}

// Read implements net.Conn.
func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.rest) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	defer c.touch()
	if c.listener.access.TLS != nil && !c.detected {
		if err := c.detectTLS(); err != nil {
			return 0, err
		}
		if c.tls.Load() == nil {
			return copy(b, c.first[:]), nil
		}
	}
	if encrypted := c.tls.Load(); encrypted != nil {
		return encrypted.Read(b)
	}
	return c.Conn.Read(b)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	defer c.touch()
	if encrypted := c.tls.Load(); encrypted != nil {
		return encrypted.Write(b)
	}
	return c.Conn.Write(b)
}

// state returns the connection's TLS state, or nil without TLS.
func (c *conn) state() *tls.ConnectionState {
	encrypted := c.tls.Load()
	if encrypted == nil {
		return nil
	}
	s := encrypted.ConnectionState()
	return &s
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.open, c)
	c.listener.mu.Unlock()
	if stop := c.untrack.Load(); stop != nil {
		(*stop)()
	}
	if encrypted := c.tls.Load(); encrypted != nil {
		return encrypted.Close()
	}
	return c.Conn.Close()
}
