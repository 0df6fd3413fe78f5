package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/protocol"
)

// Options configure a [Server].
type Options struct {
	// Name is the listener's name in the cluster metadata.
	Name string
	// TLS encrypts connections. nil means plaintext.
	TLS *TLS
	// Login requires clients to authenticate with SASL; see [Conn.Admit].
	Login bool
	// FrameBytesMax is the largest request frame. A larger one closes its connection before any
	// memory is claimed, unless CutBytesMax applies. 0 means 100 MiB, as in Kafka.
	FrameBytesMax int64
	// CutBytesMax is the size up to which an oversized request is handled without its records, so
	// that the client receives an error. 0 disables that.
	CutBytesMax int64
	// Weigh returns the memory that a long request takes once decoded, and whether it carries
	// records. nil means the frame's size, and no records.
	Weigh func(key protocol.APIKey, frame int64) (bytes int64, records bool)
	// PieceTimeout is how long a client may take to send each MiB of a frame. 0 means 30 s, the
	// clients' own request timeout.
	PieceTimeout time.Duration
	// IdleTimeout closes a connection without requests. 0 means [IdleTimeout].
	IdleTimeout time.Duration
	// UnreadBytes is how many response bytes a client may leave unread before the server stops
	// reading its requests. 0 means 256 KiB.
	UnreadBytes int64
	// UnreadTimeout closes the connection of a client that reads none of its responses. 0 means 5
	// minutes.
	UnreadTimeout time.Duration
	// LastWriteTimeout is how long a client may take to read a response once its connection is
	// closing. 0 means 2 s.
	LastWriteTimeout time.Duration
	// RequestsPerConn is how many requests of a connection may be pending before the server stops
	// reading it. 0 means 128.
	RequestsPerConn int
	// ConnsMax bounds the open connections. A further one evicts the longest idle connection, if
	// that has been idle for [Options.SpareIdle], and is otherwise closed immediately. 0 means
	// 20,000.
	ConnsMax int
	// SpareIdle is how long an idle connection is safe from eviction. 0 means 10 s.
	SpareIdle time.Duration
	// Connect, if set, decides on a new connection: it is held for some time, and then served if
	// ok, or else closed. It must not block.
	Connect func(from net.Addr) (hold time.Duration, ok bool)
	// Unmuted, if set, reports whether an API is served during a [Conn.Mute].
	Unmuted func(key protocol.APIKey) bool
	// Faults injects faults for chaos tests. It may be nil.
	Faults *Faults
	Logger zerolog.Logger
}

// IdleTimeout is how long a connection may be without requests: Kafka's default of
// connections.max.idle.ms.
const IdleTimeout = 10 * time.Minute

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	o.FrameBytesMax = cmp.Or(o.FrameBytesMax, 100<<20)
	o.PieceTimeout = cmp.Or(o.PieceTimeout, 30*time.Second)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, IdleTimeout)
	o.UnreadBytes = cmp.Or(o.UnreadBytes, 256<<10)
	o.UnreadTimeout = cmp.Or(o.UnreadTimeout, 5*time.Minute)
	o.LastWriteTimeout = cmp.Or(o.LastWriteTimeout, 2*time.Second)
	o.RequestsPerConn = cmp.Or(o.RequestsPerConn, 128)
	o.SpareIdle = cmp.Or(o.SpareIdle, 10*time.Second)
	o.ConnsMax = cmp.Or(o.ConnsMax, 20_000)
	if o.TLS != nil && o.TLS.Timeout == 0 {
		o.TLS.Timeout = handshakeTimeout
	}
}

// Server accepts connections on one listener.
type Server struct {
	opts    Options
	ln      net.Listener
	handler Handler
	budget  *Budget
	metrics *Metrics
	// refusals logs only a few failed authentications per second, because clients retry.
	refusals zerolog.Logger
	frames   protocol.BufferPool // of all connections: an idle one holds none
	ctx      context.Context     //nolint:containedctx // the server's lifetime
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	spares spares // of Serve

	mu    sync.Mutex // guards the rest
	conns map[*Conn]struct{}
	// leaving holds closed connections that still have pending requests.
	leaving map[*Conn]struct{}

	held    atomic.Int64  // rejected connections that are still open; see [Server.admit]
	lent    atomic.Int64  // claimed by timed-out requests whose handlers have not finished
	crowded chan struct{} // signals that unread responses take too much memory
}

// NewServer creates a server for an open listener. The budget is shared between the
// servers of a node.
func NewServer(opts Options, ln net.Listener, h Handler, budget *Budget, m *Metrics) *Server {
	opts.EnsureDefaults()
	s := &Server{
		opts: opts, ln: ln, handler: h, budget: budget, metrics: m, conns: make(map[*Conn]struct{}), leaving: make(map[*Conn]struct{}),
		crowded: make(chan struct{}, 1),
	}
	budget.unread.join(s)
	s.refusals = opts.Logger.Sample(&zerolog.BurstSampler{Burst: 5, Period: time.Second})
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve accepts connections until Stop. It returns nil then.
func (s *Server) Serve() error {
	if !s.run(s.watch) {
		return nil
	}
	backoff := 5 * time.Millisecond
	for {
		nc, err := s.ln.Accept()
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil //nolint:nilerr // closed on purpose
			}
			// Most likely out of file descriptors: wait for some to be closed.
			s.opts.Logger.Error().Err(err).Msg("failed to accept a connection")
			if runtime.Sleep(s.ctx, backoff) != nil {
				return nil //nolint:nilerr // likewise
			}
			backoff = min(2*backoff, time.Second)
			continue
		}
		backoff = 5 * time.Millisecond
		s.start(nc)
	}
}

func (s *Server) start(nc net.Conn) {
	if tc, ok := nc.(*net.TCPConn); ok {
		tc.SetNoDelay(true) //nolint:errcheck // the default already
	}
	hold, ok := s.admit(nc)
	if !ok {
		return
	}
	c := newConn(s, nc)
	c.paused = hold
	s.replaceIdle()
	s.mu.Lock()
	if len(s.conns) >= s.opts.ConnsMax || s.ctx.Err() != nil {
		s.mu.Unlock()
		s.metrics.refused.Inc()
		c.cancel()
		nc.Close()
		return
	}
	s.conns[c] = struct{}{}
	s.metrics.opened.Inc()
	s.metrics.open.Inc()
	s.wg.Go(func() {
		c.run()
		s.mu.Lock()
		delete(s.leaving, c)
		s.mu.Unlock()
	})
	s.mu.Unlock() // held so far, so that wg.Go cannot race with Stop and Wait
}

// run starts a goroutine that Wait waits for, unless the server is stopped.
func (s *Server) run(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.wg.Go(f)
	return true
}

// left records that a connection's socket is closed.
func (s *Server) left(c *Conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.leaving[c] = struct{}{}
	s.mu.Unlock()
	s.metrics.open.Dec()
}

// Stop stops accepting and reading. Requests in flight are still answered.
func (s *Server) Stop() {
	s.cancel()
	s.ln.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.Fail(net.ErrClosed)
	}
}

// Wait waits, after Stop, until every connection has finished or ctx is done.
func (s *Server) Wait(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("listener %s: %d requests unanswered: %w", s.opts.Name, s.unanswered(), ctx.Err())
	}
}

func (s *Server) unanswered() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for c := range s.conns {
		n += c.outbox.len()
	}
	for c := range s.leaving {
		n += c.outbox.len()
	}
	return n
}

// Metrics of all listeners of a node.
type Metrics struct {
	opened, refused, crowdedOut, unwanted, violations, panics, bytesIn, bytesOut prometheus.Counter
	open                                                                         prometheus.Gauge
}

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "conn", Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	m := &Metrics{
		opened:     counter("opened_total", "Client connections accepted."),
		refused:    counter("refused_total", "Client connections rejected because too many were open."),
		crowdedOut: counter("crowded_out_total", "Client connections evicted to free memory or a connection slot."),
		unwanted:   counter("failed_logins_total", "Client connections closed because authentication failed."),
		violations: counter("protocol_violations_total", "Client connections closed for violating the protocol."),
		panics:     counter("panics_total", "Requests whose handling panicked; each is a bug."),
		bytesIn:    counter("received_bytes_total", "Request bytes received."),
		bytesOut:   counter("sent_bytes_total", "Response bytes sent."),
		open: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: "conn", Name: "open", Help: "Open client connections.",
		}),
	}
	reg.MustRegister(m.open)
	return m
}

func stack() []byte { return debug.Stack() }
