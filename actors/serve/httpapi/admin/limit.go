package admin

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
	// idleTimeout is how long a connection may wait for its next request. Scrapes come more
	// often.
	idleTimeout = 3 * time.Minute
	// quiet is how long a connection must have been idle before it is closed for a new one.
	quiet = time.Second
)

// limited is a listener with a limit on open connections. At the limit it closes the connection
// that has been idle the longest, so that leaked connections do not block new clients.
type limited struct {
	net.Listener
	most   int
	access *Access

	mu   sync.Mutex
	open map[*conn]struct{}
}

func limit(ln net.Listener, most int, access *Access) *limited {
	return &limited{Listener: ln, most: most, access: access, open: make(map[*conn]struct{})}
}

// conn records the time of its last I/O. Its first byte determines whether it uses TLS.
type conn struct {
	net.Conn
	in    *limited
	moved atomic.Int64 // nanoseconds since 1970

	first  [1]byte
	looked bool                     // at the first byte; only the first reader sets it, before all others
	inside atomic.Pointer[tls.Conn] // nil: not encrypted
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
		c := &conn{Conn: nc, in: l}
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
	if len(l.open) >= l.most {
		oldest := c
		for o := range l.open {
			if o.moved.Load() < oldest.moved.Load() {
				oldest = o
			}
		}
		if c.moved.Load()-oldest.moved.Load() < int64(quiet) {
			return false
		}
		delete(l.open, oldest)
		oldest.Conn.Close() // its handler then closes it as well
	}
	l.open[c] = struct{}{}
	return true
}

func (c *conn) touch() { c.moved.Store(time.Now().UnixNano()) }

// tlsByte begins each TLS connection, and no request.
const tlsByte = 0x16

// begin detects whether the connection uses TLS, and if so runs the handshake.
func (c *conn) begin() error {
	c.looked = true
	if _, err := io.ReadFull(c.Conn, c.first[:]); err != nil {
		return err
	}
	if c.first[0] != tlsByte {
		return nil
	}
	inside := tls.Server(&begun{Conn: c.Conn, rest: c.first[:]}, c.in.access.TLS)
	c.inside.Store(inside)
	err := inside.Handshake() //nolint:noctx // the server's read deadline bounds it
	if report := c.in.access.CertificateRejected; err != nil && report != nil {
		// A certificate that verifies can still fail a later check, such as revocation.
		if _, invalid := errors.AsType[*tls.CertificateVerificationError](err); invalid || len(inside.ConnectionState().PeerCertificates) > 0 {
			report(c.RemoteAddr(), err)
		}
	}
	if err != nil {
		return err
	}
	c.track(inside.ConnectionState().VerifiedChains)
	return nil
}

// track closes the connection when its client certificate is no longer accepted.
func (c *conn) track(chains [][]*x509.Certificate) {
	access := c.in.access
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

// begun is a connection of which a part was read.
type begun struct {
	net.Conn
	rest []byte
}

// Read implements net.Conn.
func (c *begun) Read(b []byte) (int, error) {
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
	if c.in.access.TLS != nil && !c.looked {
		if err := c.begin(); err != nil {
			return 0, err
		}
		if c.inside.Load() == nil {
			return copy(b, c.first[:]), nil
		}
	}
	if inside := c.inside.Load(); inside != nil {
		return inside.Read(b)
	}
	return c.Conn.Read(b)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	defer c.touch()
	if inside := c.inside.Load(); inside != nil {
		return inside.Write(b)
	}
	return c.Conn.Write(b)
}

// state returns the connection's TLS state, or nil without TLS.
func (c *conn) state() *tls.ConnectionState {
	inside := c.inside.Load()
	if inside == nil {
		return nil
	}
	s := inside.ConnectionState()
	return &s
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.in.mu.Lock()
	delete(c.in.open, c)
	c.in.mu.Unlock()
	if stop := c.untrack.Load(); stop != nil {
		(*stop)()
	}
	if inside := c.inside.Load(); inside != nil {
		return inside.Close()
	}
	return c.Conn.Close()
}
