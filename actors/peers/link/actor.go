package link

import (
	"errors"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
)

// Messages of a link.
type (
	// wake signals that a lane is needed, that addresses have changed, or that the peer is alive.
	wake struct{ alive bool }
	// beat is the timer of pings and timeouts.
	beat struct{}
	// laneDue is a lane's timer: the backoff has elapsed or the dial has timed out.
	laneDue struct{ lane raft.Lane }
	// dialed is the result of a dial.
	dialed struct {
		hello  hello
		conn   conn
		answer answer
		err    error
	}
	// laneLost reports that a connection has closed.
	laneLost struct {
		lane raft.Lane
		gen  uint64
		err  error
	}
)

// MessageClass implements runtime.Classed.
func (*dialed) MessageClass() runtime.Class { return runtime.Reliable }

// Fail implements runtime.Failer. It closes the connection, which has no owner.
func (d *dialed) Fail(error) {
	if d.conn != nil {
		d.conn.close()
	}
}

// MessageClass implements runtime.Classed.
func (*laneLost) MessageClass() runtime.Class { return runtime.Reliable }

// refusedError is a handshake rejection, by the peer or by this node.
type refusedError struct{ sentence string }

func (e *refusedError) Error() string { return "refused: " + e.sentence }

var errUnresolved = errors.New("no address is known")

// laneState is the connection state of a lane.
type laneState uint8

const (
	laneIdle laneState = iota
	laneDialing
	laneUp
	laneWaiting // for its timer, to dial again
)

// laneLink is one lane of a link.
type laneLink struct {
	id       raft.Lane
	state    laneState
	gen      uint64 // of the pending dial or the connection
	hello    hello
	addr     string // that was dialed last
	cancel   func()
	session  *outgoing
	failures int
	refusals int
	timer    *runtime.Timer
}

// link is the actor that owns the connections to one peer.
type link struct {
	p        *peer
	n        *Network
	self     *runtime.Ref
	lanes    [raft.Lanes]laneLink
	beat     *runtime.Timer
	gone     time.Duration // Network.now since when the peer has no address; zero if it has
	sentence string        // what was logged last
}

func newLink(p *peer) *link { return &link{p: p, n: p.n} }

// Started implements runtime.Starter. After a restart it closes the previous instance's
// connections, whose events it could not interpret.
func (l *link) Started(ctx *runtime.Context) {
	l.self = ctx.Self()
	for i := range l.lanes {
		ll := &l.lanes[i]
		ll.id = raft.Lane(i)
		ll.timer = ctx.NewTimer(laneDue{ll.id})
		if s := l.p.lanes[i].Load(); s != nil {
			s.shut(errStopped)
		}
	}
	l.setUp(false)
	l.beat = ctx.NewTimer(beat{})
	l.beat.Reset(l.n.opts.Timing.Heartbeat)
	l.dial(ctx, raft.LaneUrgent)
}

// Stopping implements runtime.Stopper.
func (l *link) Stopping(*runtime.Context) {
	for i := range l.lanes {
		l.drop(&l.lanes[i], errStopped)
	}
	l.setUp(false)
	l.p.note(errStopped)
}

// Abandon implements runtime.Abandoner. It cancels pending dials.
func (l *link) Abandon(*runtime.Context, error) {
	for i := range l.lanes {
		if cancel := l.lanes[i].cancel; cancel != nil {
			cancel()
		}
	}
}

// Receive implements runtime.Actor.
func (l *link) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case beat:
		l.tick(ctx)
	case wake:
		l.woken(ctx, m.alive)
	case laneDue:
		l.due(ctx, &l.lanes[m.lane])
	case *dialed:
		l.dialed(ctx, m)
	case *laneLost:
		l.lost(ctx, m)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (l *link) up() bool { return l.lanes[raft.LaneUrgent].state == laneUp }

func (l *link) setUp(up bool) {
	if l.p.up.CompareAndSwap(!up, up) {
		if up {
			l.p.metrics.up.Set(1)
		} else {
			l.p.metrics.up.Set(0)
		}
		l.n.opts.OnPeer(l.p.name, up)
	}
}

// dial opens a lane's connection, unless one is open or on its way.
func (l *link) dial(ctx *runtime.Context, lane raft.Lane) {
	ll := &l.lanes[lane]
	if ll.state == laneDialing || ll.state == laneUp || (lane != raft.LaneUrgent && !l.up()) {
		return
	}
	addr, ok := l.n.opts.Resolve(l.p.name)
	if !ok {
		l.failed(ctx, ll, errUnresolved)
		return
	}
	ll.hello, ll.addr = l.n.greet(l.p.name, lane), addr
	ll.state, ll.gen = laneDialing, ll.hello.generation
	ll.timer.Reset(l.n.opts.Timing.Connect)
	self, h := l.self, ll.hello
	ll.cancel = l.n.dialer.dial(dialRequest{addr: addr, hello: h}, func(c conn, a answer, err error) {
		self.Send(&dialed{hello: h, conn: c, answer: a, err: err})
	})
}

func (l *link) dialed(ctx *runtime.Context, m *dialed) {
	ll := &l.lanes[m.hello.lane]
	if ll.state != laneDialing || ll.gen != m.hello.generation {
		m.Fail(nil) // the dial was cancelled in the meantime
		return
	}
	ll.timer.Stop()
	err := m.err
	if err == nil {
		if err = l.n.judge(l.p.name, m.answer); err != nil {
			m.conn.close()
		}
	}
	if err != nil {
		l.failed(ctx, ll, err)
		return
	}
	s := newOutgoing(l.p, l.self, m.hello, m.answer, m.conn)
	ll.state, ll.session, ll.cancel = laneUp, s, nil
	ll.failures, ll.refusals = 0, 0
	l.p.lanes[ll.id].Store(s)
	l.p.wanted[ll.id].Store(false)
	l.p.metrics.lanes[ll.id].connects.Inc()
	m.conn.start(s)
	s.ping(l.n.now())
	if ll.id == raft.LaneUrgent {
		l.sentence = ""
		ctx.Logger().Info().Str("peer", l.p.name).Uint64("generation", ll.gen).Msg("peer is reachable")
		l.setUp(true)
		l.dial(ctx, raft.LaneLog)
		if l.p.wanted[raft.LaneSnapshot].Load() {
			l.dial(ctx, raft.LaneSnapshot)
		}
	}
	l.p.note(nil)
}

// failed schedules the next dial of a lane.
func (l *link) failed(ctx *runtime.Context, ll *laneLink, err error) {
	t := &l.n.opts.Timing
	var refused *refusedError
	pause, most := t.RetryMin, t.RetryMax
	ll.failures++
	doublings := ll.failures - 1
	if errors.As(err, &refused) {
		ll.refusals++
		pause, most, doublings = t.RefusedMin, t.RefusedMax, ll.refusals-1
	}
	for ; doublings > 0 && pause < most; doublings-- {
		pause *= 2
	}
	pause = min(pause, most)
	pause += time.Duration(float64(pause) * ctx.Rand().Float64() / 4)
	ll.state, ll.session, ll.cancel = laneWaiting, nil, nil
	ll.timer.Reset(pause)
	l.p.wanted[ll.id].Store(false)
	l.p.note(fmt.Errorf("%s lane: %w", ll.id, err))
	if s := err.Error(); s != l.sentence {
		l.sentence = s
		level := zerolog.InfoLevel
		if refused != nil {
			level = zerolog.WarnLevel
		}
		ctx.Logger().WithLevel(level).Str("peer", l.p.name).Stringer("lane", ll.id).Err(err).Msg("peer is unreachable")
	}
}

// drop cancels a lane's dial or closes its connection, and leaves it idle.
func (l *link) drop(ll *laneLink, err error) {
	ll.timer.Stop()
	if ll.cancel != nil {
		ll.cancel()
	}
	s := ll.session
	ll.state, ll.session, ll.cancel, ll.gen = laneIdle, nil, nil, 0
	if s != nil {
		s.shut(err)
	}
}

// due is a lane's timer.
func (l *link) due(ctx *runtime.Context, ll *laneLink) {
	switch ll.state {
	case laneDialing:
		ll.cancel()
		l.failed(ctx, ll, fmt.Errorf("no connection within %v", l.n.opts.Timing.Connect))
	case laneWaiting:
		ll.state = laneIdle
		l.dial(ctx, ll.id)
	case laneIdle, laneUp:
	}
}

func (l *link) lost(ctx *runtime.Context, m *laneLost) {
	ll := &l.lanes[m.lane]
	if ll.state == laneUp && ll.gen == m.gen {
		l.broken(ctx, ll, m.err)
	}
}

// broken handles a closed connection. Losing the urgent lane means losing the peer, and resets all
// lanes.
func (l *link) broken(ctx *runtime.Context, ll *laneLink, err error) {
	l.drop(ll, err)
	if ll.id != raft.LaneUrgent {
		l.failed(ctx, ll, err)
		return
	}
	ctx.Logger().Info().Str("peer", l.p.name).Err(err).Msg("connection to peer lost")
	l.sentence = err.Error()
	for i := range l.lanes {
		l.drop(&l.lanes[i], errPeerLost)
	}
	l.setUp(false)
	l.failed(ctx, ll, err)
}

// woken dials the lanes that are needed. It skips the backoff if the peer has connected to this
// node or has a new address, since failures at the old address say nothing about the new one.
func (l *link) woken(ctx *runtime.Context, alive bool) {
	ll := &l.lanes[raft.LaneUrgent]
	addr, known := l.n.opts.Resolve(l.p.name)
	moved := known && addr != ll.addr
	if ll.state == laneWaiting && (alive || moved) || ll.state == laneDialing && moved {
		l.drop(ll, errMoved)
		l.dial(ctx, ll.id)
	}
	for i := range l.lanes {
		if ll := &l.lanes[i]; ll.state == laneIdle && l.p.wanted[i].Load() {
			l.dial(ctx, ll.id)
		}
	}
}

// tick sends pings and detects silent lanes.
func (l *link) tick(ctx *runtime.Context) {
	now := l.n.now()
	l.beat.Reset(l.n.opts.Timing.Heartbeat)
	if l.forgotten(now) {
		l.n.forget(l.p)
		l.self.Stop()
		return
	}
	id := l.n.opts.Self.ClusterID()
	for i := range l.lanes {
		ll := &l.lanes[i]
		if ll.state != laneUp {
			continue
		}
		limit := l.n.opts.Timing.BulkSilenceMax
		if ll.id == raft.LaneUrgent {
			limit = l.n.opts.Timing.SilenceMax
		}
		s := ll.session
		if ll.id != raft.LaneUrgent && s.out.asking() {
			// A large frame takes long on a slow network. Its writer detects a stall.
			s.heard.Store(int64(now))
		}
		switch {
		case ll.hello.cluster != id:
			l.broken(ctx, ll, errReclassed)
		case now-time.Duration(s.heard.Load()) > limit:
			l.broken(ctx, ll, fmt.Errorf("%w: %v", errSilent, limit))
		default:
			s.ping(now)
		}
	}
}

// forgotten reports whether the peer has had no address for GoneAfter.
func (l *link) forgotten(now time.Duration) bool {
	if _, ok := l.n.opts.Resolve(l.p.name); ok {
		l.gone = 0
		return false
	}
	if l.gone == 0 {
		l.gone = now
	}
	return now-l.gone >= l.n.opts.Timing.GoneAfter
}
