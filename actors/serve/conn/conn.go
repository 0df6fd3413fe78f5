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

// Handler serves requests. Serve is called on the connection's reader
// goroutine, one request at a time per connection; it must see to it that the
// request is answered exactly once, then or later. An error ends the
// connection; the request must then not have been answered.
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
	socket net.Conn  // below nc, if that is encrypted
	sealed *tls.Conn // nc, if it is encrypted
	out    io.Writer // to nc
	user   string
	opened time.Time
	log    zerolog.Logger
	outbox *outbox
	ctx    context.Context //nolint:containedctx // the connection's lifetime
	cancel context.CancelFunc
	failed atomic.Pointer[error]
	br     *bufio.Reader
	prefix [4]byte // of the frame that is being read
	paused time.Duration

	reading atomic.Int64 // claimed for a request that is not in the outbox yet
	short   atomic.Int64 // claimed of Budget.short
	away    atomic.Bool  // the reader waits for something else than the client
	waited  bool         // the reader has, since it last looked if the client is there
	written atomic.Int64 // pieces of answers that the socket has taken
	leaving sync.Once
	seen    progress

	admitted atomic.Pointer[admission]
	bare     bool
	refused  error // set while a request is handled

	tokenBytes int64 // see [Conn.ExpectToken]
	failing    error // see [Conn.Failing]

	// Session is the state of who lets clients in, and for him alone.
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
	c.ctx, c.cancel = context.WithCancel(srv.ctx)
	if srv.opts.TLS != nil {
		c.encrypt(srv.opts.TLS.Config)
	}
	return c
}

// Context ends when the connection does. Handlers that wait on the reader
// goroutine must give up then.
func (c *Conn) Context() context.Context { return c.ctx }

// Listener returns the name of the listener that accepted the connection.
func (c *Conn) Listener() string { return c.srv.opts.Name }

// User returns who the client is by its login or its certificate, [Anonymous] without.
func (c *Conn) User() string { return c.user }

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// LocalAddr returns the address the client connected to.
func (c *Conn) LocalAddr() net.Addr { return c.nc.LocalAddr() }

// Logger returns the connection's logger.
func (c *Conn) Logger() *zerolog.Logger { return &c.log }

// Fail ends the connection with a reason, which is logged once. It may be
// called from any goroutine.
func (c *Conn) Fail(reason error) {
	if c.failed.CompareAndSwap(nil, &reason) {
		c.cancel()
		// Wakes the reader. The writer goes on until it has drained.
		c.nc.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // a closed socket needs no deadline
		c.hurryWrite()
	}
}

// hurryWrite bounds the write under way, or the next one: nobody waits for a client that
// does not read once its connection is to end.
func (c *Conn) hurryWrite() {
	c.nc.SetWriteDeadline(time.Now().Add(c.srv.opts.LastWriteTimeout)) //nolint:errcheck // a closed socket needs no deadline
}

// run serves the connection until it ends and nothing of it is left.
func (c *Conn) run() {
	var wg sync.WaitGroup
	wg.Go(c.writeLoop)
	err := c.readLoop()
	c.cancel()
	c.outbox.close()
	if p := c.failed.Load(); p != nil {
		err = *p
	} else if !isProtocolError(err) && !isRefusal(err) {
		c.leave() // as Kafka does: a client that closes its side wants no more answers
	}
	c.logEnd(err)
	wg.Wait()
	if c.sealed != nil {
		c.sealed.CloseWrite() //nolint:errcheck // a client that is gone needs no farewell
	}
	c.leave()
}

// leave lets go of the socket. What the client was promised is still awaited, and then
// thrown away.
func (c *Conn) leave() {
	c.leaving.Do(func() {
		c.socket.Close()
		c.outbox.leave()
		c.srv.left(c)
	})
}

// lost ends the connection of a client that is gone or has to go. It may be called from
// any goroutine.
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
		c.srv.refusals.Warn().Stringer("client", c.RemoteAddr()).Err(err).Msg("client was not let in")
	default:
		c.log.Debug().Err(err).Msg("connection ended")
	}
}

// ProtocolError is a client's violation of the protocol. It ends the
// connection.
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
		// Nothing from the network may end the process: what slipped through
		// the checks costs the client its connection.
		if p := recover(); p != nil {
			c.srv.metrics.panics.Inc()
			err = &ProtocolError{fmt.Errorf("request handling panicked: %v", p)}
			c.log.Error().Err(err).Bytes("stack", stack()).Msg("bug: request handling panicked")
		}
	}()
	if c.sealed != nil {
		if err := c.shakeHands(); err != nil {
			return err
		}
	}
	for {
		if err := c.readRequest(); err != nil {
			return err
		}
	}
}
