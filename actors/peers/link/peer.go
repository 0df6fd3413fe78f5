package link

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
)

// peer is the part of a link that others than its actor touch: what Post and
// Call need, published by the actor.
type peer struct {
	n       *Network
	name    string
	ref     *runtime.Ref
	lanes   [raft.Lanes]atomic.Pointer[outgoing]
	wanted  [raft.Lanes]atomic.Bool // a caller needs a lane that is not connected
	up      atomic.Bool
	rtt     atomic.Int64 // ns
	metrics *peerMetrics

	mu       sync.Mutex // guards the rest
	changed  chan struct{}
	attempts uint64 // dials of any lane that came to an end
	last     error  // why the last one failed
}

// Post implements raft.Wire. It never blocks and may be called from any
// goroutine.
func (n *Network) Post(name string, f raft.Frame) bool {
	p := n.peer(name)
	if p == nil || f.Lane >= raft.Lanes {
		return false
	}
	m := &p.metrics.lanes[f.Lane]
	s := p.session(f.Lane)
	if s == nil {
		m.dropped(dropNoConnection).Inc()
		return false
	}
	if !s.clustered {
		m.dropped(dropUnclustered).Inc()
		return false
	}
	it := newItem(kindData, nil, f.Bufs...)
	if it.size-4 > n.opts.Limits.frameMax(f.Lane) {
		m.dropped(dropTooLarge).Inc()
		return false
	}
	return s.send(it)
}

// session returns a lane's connection. If there is none, it notifies the link that one is needed.
func (p *peer) session(lane raft.Lane) *outgoing {
	s := p.lanes[lane].Load()
	if s == nil && p.wanted[lane].CompareAndSwap(false, true) {
		p.ref.Send(wake{})
	}
	return s
}

// note notifies waiting callers that a dial has succeeded or failed.
func (p *peer) note(err error) {
	p.mu.Lock()
	p.attempts++
	p.last = err
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	p.mu.Unlock()
}

// watch returns the number of ended dials, what is closed at the next, and the
// last one's error.
func (p *peer) watch() (attempts uint64, changed <-chan struct{}, last error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.attempts, p.changed, p.last
}

// await returns a lane's connection, waiting for the dial in progress if there
// is none.
func (p *peer) await(ctx context.Context, lane raft.Lane) (*outgoing, error) {
	first, changed, _ := p.watch()
	for {
		if s := p.session(lane); s != nil {
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-p.n.ctx.Done():
			return nil, ErrClosed
		}
		var attempts uint64
		var err error
		attempts, changed, err = p.watch()
		if err != nil && attempts > first {
			return nil, err
		}
	}
}

// Call invokes the peer's OnCall over the urgent lane and waits for the response. It is for control
// requests with small responses. Errors are [ErrUnreachable], [ErrUnknownOutcome] and
// [*RemoteError]. If ctx has no deadline, Timing.Call applies. req must not be modified until the
// call has completed.
func (n *Network) Call(ctx context.Context, name, method string, req []byte) ([]byte, error) {
	return n.callOn(ctx, raft.LaneUrgent, name, method, req)
}

// CallBulk is Call over the snapshot lane, for responses up to FrameBytesMax.
func (n *Network) CallBulk(ctx context.Context, name, method string, req []byte) ([]byte, error) {
	return n.callOn(ctx, raft.LaneSnapshot, name, method, req)
}

func (n *Network) callOn(ctx context.Context, lane raft.Lane, name, method string, req []byte) ([]byte, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		var cancel context.CancelFunc
		deadline = time.Now().Add(n.opts.Timing.Call)
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	p := n.peer(name)
	if p == nil {
		return nil, n.noPeer(name)
	}
	s, err := p.await(ctx, lane)
	if err != nil {
		return nil, &callError{ErrUnreachable, err}
	}
	type result struct {
		res []byte
		err error
	}
	ended := make(chan result, 1)
	for {
		room := s.out.waitRoom()
		cancel := s.ask(method, req, time.Until(deadline), func(res []byte, err error) { ended <- result{res, err} })
		select {
		case r := <-ended:
			if !errors.Is(r.err, errWindowFull) {
				return r.res, r.err
			}
		case <-ctx.Done():
			cancel(ctx.Err())
			r := <-ended // the answer, if it came first
			return r.res, r.err
		}
		select {
		case <-room:
		case <-ctx.Done():
			return nil, &callError{ErrUnreachable, errWindowFull}
		}
	}
}

func (n *Network) noPeer(name string) error {
	if n.ctx.Err() != nil {
		return &callError{ErrUnreachable, ErrClosed}
	}
	return &callError{ErrUnreachable, fmt.Errorf("no address of %q is known", name)}
}

// ask sends a call. done is called exactly once, possibly before ask returns; cancel makes that
// happen immediately.
func (s *outgoing) ask(method string, req []byte, ttl time.Duration, done func([]byte, error)) (cancel func(error)) {
	n := s.p.n
	c := &call{id: n.callIDs.Add(1), method: method, done: done}
	it := newCall(c.id, ttl, method, req)
	it.call = c
	fail := func(cause error) {
		if s.calls.remove(c.id) != nil {
			c.lost(cause)
		}
	}
	switch {
	case method == "" || len(method) > nameBytesMax:
		c.lost(errors.New("a method name must be 1 to 255 bytes long"))
	case it.size-4 > n.opts.Limits.frameMax(s.lane):
		c.lost(fmt.Errorf("request of %d bytes is too large", len(req)))
	case !s.clustered && !n.opts.Unclustered(method):
		c.lost(fmt.Errorf("%s requires both nodes to be members of the same cluster", method))
	default:
		if err := s.calls.add(c); err != nil {
			c.lost(err)
		} else if !s.send(it) {
			fail(errWindowFull)
		}
	}
	return fail
}
