package conn

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
)

// Handler serves requests. Serve runs on the connection's reader goroutine, one request at a time.
// It must ensure exactly one response, now or later, or else return an error without responding. An
// error closes the connection.
type Handler interface {
	Serve(r *Request) error
}

// Byte counts of a connection's fixed parts.
const (
	readBufferBytes = 16 << 10
	// minRequestBytes is the shortest request header: key, version and
	// correlation id.
	minRequestBytes = 8
	// keptResponseBytes is the largest response memory that a request keeps.
	keptResponseBytes = 4 << 10
)

// Conn is one client connection.
type Conn struct {
	srv    *Server
	nc     net.Conn
	socket net.Conn  // underneath nc, if that is TLS
	sealed *tls.Conn // nc, if it is encrypted
	out    io.Writer // to nc
	user   string
	host   string
	opened time.Time
	log    zerolog.Logger
	outbox *outbox
	ctx    context.Context //nolint:containedctx // the connection's lifetime
	cancel context.CancelFunc
	failed atomic.Pointer[error]
	br     *bufio.Reader
	prefix [4]byte // of the frame that is being read
	paused time.Duration

	muted      bool         // mutedUntil may be in the future; belongs to the reader
	mutedUntil atomic.Int64 // nanoseconds since opened; see [Conn.Mute]
	lingers    atomic.Bool  // see [Conn.Linger]

	reading atomic.Int64 // claimed for a request that is not in the outbox yet
	short   atomic.Int64 // claimed of Budget.short
	away    atomic.Bool  // the reader is waiting for something other than the client
	waited  bool         // the reader has waited since it last checked for a disconnect
	written atomic.Int64 // response chunks written to the socket
	leaving sync.Once
	seen    progress

	admitted atomic.Pointer[admission]
	bare     bool
	refused  error // set while a request is handled

	tokenBytes int64 // see [Conn.ExpectToken]
	failing    error // see [Conn.Failing]

	// Session is the authentication state. It belongs to package sasl.
	Session any
	// Local is the handler's per-connection state. Only the reader goroutine
	// may touch it.
	Local any
}

func newConn(srv *Server, nc net.Conn) *Conn {
	c := &Conn{
		srv:    srv,
		nc:     nc,
		socket: nc,
		out:    nc,
		user:   Anonymous,
		opened: time.Now(),
		log:    srv.opts.Logger.With().Stringer("client", nc.RemoteAddr()).Logger(),
		outbox: newOutbox(srv.opts.RequestsPerConn, srv.opts.UnreadBytes, &srv.budget.unread),
		br:     bufio.NewReaderSize(nc, readBufferBytes),
		seen:   progress{since: time.Now()},
	}
	c.host = nc.RemoteAddr().String()
	if name, _, err := net.SplitHostPort(c.host); err == nil {
		c.host = name
	}
	c.host = "/" + c.host
	c.ctx, c.cancel = context.WithCancel(srv.ctx)
	if srv.opts.TLS != nil {
		c.encrypt(srv.opts.TLS.Config)
	}
	return c
}

// Context is done when the connection closes. Handlers that wait on the reader goroutine must
// return then.
func (c *Conn) Context() context.Context { return c.ctx }

// Listener returns the name of the listener that accepted the connection.
func (c *Conn) Listener() string { return c.srv.opts.Name }

// User returns the client's SASL or certificate principal, or [Anonymous].
func (c *Conn) User() string { return c.user }

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// Host returns the client's address without the port, after a slash, as Kafka shows it.
func (c *Conn) Host() string { return c.host }

// LocalAddr returns the address the client connected to.
func (c *Conn) LocalAddr() net.Addr { return c.nc.LocalAddr() }

// Logger returns the connection's logger.
func (c *Conn) Logger() *zerolog.Logger { return &c.log }

// Fail closes the connection with a reason, which is logged once. Any goroutine may call it.
func (c *Conn) Fail(reason error) {
	if c.failed.CompareAndSwap(nil, &reason) {
		c.cancel()
		// Wakes the reader. The writer continues until it has drained.
		c.nc.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // a closed socket needs no deadline
		c.limitWrite()
	}
}

// limitWrite sets a deadline on the current or next write, so that a closing connection does not
// wait for a client that does not read.
func (c *Conn) limitWrite() {
	c.nc.SetWriteDeadline(time.Now().Add(c.srv.opts.LastWriteTimeout)) //nolint:errcheck // a closed socket needs no deadline
}

// run serves the connection until it is closed and all its requests are released.
func (c *Conn) run() {
	var wg sync.WaitGroup
	wg.Go(c.writeLoop)
	err := c.readLoop()
	c.cancel()
	c.outbox.close()
	if p := c.failed.Load(); p != nil {
		err = *p
	} else if !isProtocolError(err) && !isRefusal(err) {
		c.leave() // as in Kafka, a client that closes its side gets no more responses
	}
	c.logEnd(err)
	wg.Wait()
	if c.sealed != nil {
		c.sealed.CloseWrite() //nolint:errcheck // a client that is gone needs no farewell
	}
	c.leave()
}

// leave closes the socket. Pending responses are still awaited, and then discarded.
func (c *Conn) leave() {
	c.leaving.Do(func() {
		c.socket.Close()
		c.outbox.leave()
		c.srv.left(c)
	})
}

// lost closes the connection without sending pending responses. Any goroutine may call it.
func (c *Conn) lost(reason error) {
	c.Fail(reason)
	c.leave()
}

func (c *Conn) logEnd(err error) {
	switch {
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, context.Canceled), errors.Is(err, net.ErrClosed):
	case isProtocolError(err):
		c.srv.metrics.violations.Inc()
		if unsupported, ok := errors.AsType[*unsupportedError](err); ok {
			unsupported.log(&c.log)
			return
		}
		c.log.Warn().Err(err).Msg("connection closed: protocol violation")
	case isRefusal(err):
		c.srv.metrics.unwanted.Inc()
		c.srv.refusals.Warn().Stringer("client", c.RemoteAddr()).Err(err).Msg("connection closed: authentication failed")
	default:
		c.log.Debug().Err(err).Msg("connection closed")
	}
}

// ProtocolError is a client's protocol violation. It closes the connection.
type ProtocolError struct{ Err error }

func (e *ProtocolError) Error() string { return e.Err.Error() }
func (e *ProtocolError) Unwrap() error { return e.Err }

func isProtocolError(err error) bool {
	var p *ProtocolError
	return errors.As(err, &p)
}

func isRefusal(err error) bool {
	var r *RefusalError
	return errors.As(err, &r)
}

func (c *Conn) readLoop() (err error) {
	defer func() {
		// Network input must never crash the process. A panic closes only this connection.
		if p := recover(); p != nil {
			c.srv.metrics.panics.Inc()
			err = &ProtocolError{fmt.Errorf("request handling panicked: %v", p)}
			c.log.Error().Err(err).Bytes("stack", stack()).Msg("bug: request handling panicked")
		}
	}()
	if err := c.pause(); err != nil { // see [Server.admit]
		return err
	}
	if c.sealed != nil {
		if err := c.handshake(); err != nil {
			return err
		}
	}
	for {
		if err := c.readRequest(); err != nil {
			return err
		}
	}
}
