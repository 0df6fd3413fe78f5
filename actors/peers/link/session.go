package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
)

// dialer abstracts the network below the links.
type dialer interface {
	// dial opens a connection, performs the handshakes, and calls done exactly once from another
	// turn or goroutine. cancel aborts the attempt.
	dial(req dialRequest, done func(c conn, a answer, err error)) (cancel func())
}

type dialRequest struct {
	addr  string
	hello hello
}

// conn is an open connection after its handshake.
type conn interface {
	// start starts moving frames between the connection and e.
	start(e end)
	// notify signals that the outbox has frames or was closed.
	notify()
	// close closes the connection. It is idempotent and does not wait.
	close()
}

// end is the owner of a connection: an [outgoing] or an [inbound].
type end interface {
	box() *outbox
	// received handles a frame, whose body it owns. An error is a violation
	// of the protocol and closes the connection.
	received(k kind, body []byte) error
	// closed reports why the connection ended. Only the first call has an effect.
	closed(err error)
}

var (
	errSilent     = errors.New("the peer did not respond in time")
	errStopped    = errors.New("link was closed")
	errReclassed  = errors.New("the node has joined a cluster")
	errMoved      = errors.New("the peer's address has changed")
	errPeerLost   = errors.New("the urgent lane was lost")
	errWindowFull = errors.New("the lane's window is full")
	errReplaced   = errors.New("replaced by a newer connection")
)

// outgoing is a connection that this node dialed.
type outgoing struct {
	p         *peer
	ref       *runtime.Ref // the link
	lane      raft.Lane
	gen       uint64
	clustered bool
	conn      conn
	out       *outbox
	calls     callTable
	heard     atomic.Int64  // Network.now of the last answer, ns
	pinged    time.Duration // Network.now of the last ping; used only by the link actor
	ended     atomic.Bool
}

func newOutgoing(p *peer, ref *runtime.Ref, h hello, a answer, c conn) *outgoing {
	s := &outgoing{
		p: p, ref: ref, lane: h.lane, gen: h.generation, conn: c,
		clustered: h.cluster != "" && a.cluster != "",
		out:       newOutbox(p.n.opts.Limits.Windows[h.lane], c.notify),
	}
	s.heard.Store(int64(p.n.now()))
	return s
}

func (s *outgoing) box() *outbox { return s.out }

// send queues a frame, subject to fault injection. It returns false if the frame was dropped.
func (s *outgoing) send(it item) bool {
	if f := s.p.n.opts.Faults; f.unused() {
		return s.push(it)
	} else if f.holds(faultKey{s.p.name, s.lane, Out}, it, s.p.n, func(it item) { s.push(it) }) {
		return true // taken by fault injection
	}
	return s.push(it)
}

func (s *outgoing) push(it item) bool {
	m := &s.p.metrics.lanes[s.lane]
	switch s.out.push(it) {
	case pushOK:
		m.sentFrames.Inc()
		m.sentBytes.Add(float64(it.size))
		return true
	case pushFull:
		m.dropped(dropFull).Inc()
	case pushClosed:
		m.dropped(dropNoConnection).Inc()
	}
	return false
}

func (s *outgoing) received(k kind, body []byte) error {
	if f := s.p.n.opts.Faults; !f.unused() {
		if f.holds(faultKey{s.p.name, s.lane, In}, item{kind: k, bufs: [][]byte{body}}, s.p.n, func(it item) {
			if err := s.handle(it.kind, it.bufs[0]); err != nil {
				s.shut(err)
			}
		}) {
			return nil
		}
	}
	return s.handle(k, body)
}

func (s *outgoing) handle(k kind, body []byte) error {
	s.p.metrics.lanes[s.lane].received(len(body))
	switch k {
	case kindPong:
		clock, _, err := pingClock(body)
		if err != nil {
			return err
		}
		now := int64(s.p.n.now())
		s.heard.Store(now)
		if s.lane == raft.LaneUrgent {
			if rtt := now - int64(binary.BigEndian.Uint64(clock)); rtt >= 0 {
				s.p.rtt.Store(rtt)
				s.p.metrics.rtt.Observe(time.Duration(rtt).Seconds())
			}
		}
		return nil
	case kindReply:
		r, err := decodeReply(body)
		if err != nil {
			return err
		}
		if c := s.calls.remove(r.id); c != nil {
			s.answered(c, r)
		}
		return nil
	default:
		return fmt.Errorf("%w: unexpected %s on a response connection", errFrame, k)
	}
}

func (s *outgoing) answered(c *call, r replyBody) {
	switch r.status {
	case statusOK:
		c.done(r.body, nil)
	case statusBusy:
		c.done(nil, &callError{ErrUnreachable, errors.New(string(r.body))})
	default:
		c.done(nil, &RemoteError{Peer: s.p.name, Method: c.method, Text: string(r.body)})
	}
}

// ping sends a ping. Bulk lanes are pinged less often, because pings may queue there for long and
// each causes wake-ups on both nodes.
func (s *outgoing) ping(now time.Duration) {
	if s.lane == raft.LaneUrgent {
		payload := s.p.n.opts.Heartbeat()
		s.send(newPing(now, payload[:min(len(payload), HeartbeatBytesMax)]))
		return
	}
	if s.pinged == 0 || now-s.pinged >= s.p.n.opts.Timing.BulkSilenceMax/8 {
		s.pinged = now
		s.send(newPing(now, nil))
	}
}

func (s *outgoing) closed(err error) {
	if !s.ended.CompareAndSwap(false, true) {
		return
	}
	s.p.lanes[s.lane].CompareAndSwap(s, nil)
	s.p.metrics.lanes[s.lane].dropped(dropLost).Add(float64(s.out.close()))
	s.calls.close(err)
	s.ref.Send(&laneLost{lane: s.lane, gen: s.gen, err: err})
}

// shut ends the connection from this side.
func (s *outgoing) shut(err error) {
	s.closed(err)
	s.conn.close()
}

// inbound is a connection that a peer dialed.
type inbound struct {
	n         *Network
	peer      string
	hello     hello
	alone     bool // this node had no cluster when the peer connected
	clustered bool
	conn      conn
	out       *outbox
	metrics   *laneMetrics
	ctx       context.Context //nolint:containedctx // the connection's lifetime
	cancel    context.CancelCauseFunc
	working   atomic.Int32
	ended     atomic.Bool
}

func newInbound(n *Network, h hello, a answer, c conn) *inbound {
	b := &inbound{
		n: n, peer: h.name, hello: h, conn: c, alone: a.cluster == "", clustered: h.cluster != "" && a.cluster != "",
		out:     newOutbox(n.opts.Limits.ReplyWindow, c.notify),
		metrics: &n.metrics.peer(h.name).lanes[h.lane],
	}
	b.ctx, b.cancel = context.WithCancelCause(n.ctx)
	return b
}

func (b *inbound) box() *outbox { return b.out }

func (b *inbound) received(k kind, body []byte) error {
	if f := b.n.opts.Faults; !f.unused() {
		if f.holds(faultKey{b.peer, b.hello.lane, In}, item{kind: k, bufs: [][]byte{body}}, b.n, func(it item) {
			if err := b.handle(it.kind, it.bufs[0]); err != nil {
				b.shut(err)
			}
		}) {
			return nil
		}
	}
	return b.handle(k, body)
}

func (b *inbound) handle(k kind, body []byte) error {
	b.metrics.received(len(body))
	switch k {
	case kindData:
		if !b.clustered {
			return fmt.Errorf("%w: frame from a node that is not a member of this cluster", errFrame)
		}
		return b.n.opts.OnFrame(b.peer, body)
	case kindPing:
		clock, payload, err := pingClock(body)
		if err != nil {
			return err
		}
		if b.alone && b.n.opts.Self.ClusterID() != "" {
			return errReclassed // the peer redials and learns the cluster ID
		}
		b.push(newItem(kindPong, clock))
		if b.clustered && b.hello.lane == raft.LaneUrgent {
			b.n.opts.OnHeartbeat(b.peer, payload)
		}
		return nil
	case kindCall:
		c, err := decodeCall(body)
		if err != nil {
			return err
		}
		b.call(c)
		return nil
	default:
		return fmt.Errorf("%w: unexpected %s on a request connection", errFrame, k)
	}
}

// call starts a call, or replies that it was not executed.
func (b *inbound) call(c callBody) {
	switch {
	case !b.clustered && !b.n.opts.Unclustered(c.method):
		b.push(newReply(c.id, statusBusy, []byte(c.method+" requires both nodes to be members of the same cluster")))
	case b.working.Add(1) > int32(b.n.opts.Limits.Calls):
		b.working.Add(-1)
		b.push(newReply(c.id, statusBusy, []byte(b.n.opts.Self.Name+" has too many calls in flight")))
	default:
		b.n.spawn(func() { b.work(c) })
	}
}

func (b *inbound) work(c callBody) {
	defer b.working.Add(-1)
	ctx, cancel := context.WithTimeout(b.ctx, c.ttl)
	defer cancel()
	status := byte(statusOK)
	res, err := b.ask(ctx, c)
	if limit := b.n.opts.Limits.frameMax(b.hello.lane) - replyHeadBytes - 1; err == nil && int64(len(res)) > limit {
		err = fmt.Errorf("response of %d bytes exceeds the limit of %d", len(res), limit)
	}
	if err != nil {
		text := err.Error()
		status, res = statusFailed, []byte(text[:min(len(text), sentenceBytesMax)])
	}
	it := newReply(c.id, status, res)
	for {
		room := b.out.waitRoom()
		if b.push(it) != pushFull {
			return
		}
		select {
		case <-room:
		case <-b.ctx.Done():
			return
		}
	}
}

// ask calls OnCall. A panic there is a bug; it is logged and returned as an internal error.
func (b *inbound) ask(ctx context.Context, c callBody) (res []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			b.n.log.Error().Str("peer", b.peer).Str("method", c.method).Interface("panic", p).
				Bytes("stack", debug.Stack()).Msg("bug: a call panicked")
			err = errors.New("internal error")
		}
	}()
	return b.n.opts.OnCall(ctx, b.peer, c.method, c.req)
}

// push sends a response, subject to fault injection.
func (b *inbound) push(it item) pushed {
	f := b.n.opts.Faults
	if !f.unused() && f.holds(faultKey{b.peer, b.hello.lane, Out}, it, b.n, func(it item) { b.out.push(it) }) {
		return pushOK
	}
	b.metrics.sentFrames.Inc()
	b.metrics.sentBytes.Add(float64(it.size))
	return b.out.push(it)
}

func (b *inbound) closed(err error) {
	if !b.ended.CompareAndSwap(false, true) {
		return
	}
	b.out.close() // first, so that a canceled call's result is not sent as a response
	b.cancel(err)
	b.n.left(b, err)
}

func (b *inbound) shut(err error) {
	b.closed(err)
	b.conn.close()
}
