package sasl

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
)

// oldestEvery is the share of turns that go to the oldest waiter, so that none starves.
const oldestEvery = 4

// scheduler decides whose password is hashed next.
//
// Sources take turns, and within a source user names do. A source or name without attempts in
// progress goes first, and within a name the newest attempt does. A new client is therefore not
// queued behind a backlog, even one from its own address and for its own name. The order never
// depends on whether a user exists.
type scheduler struct {
	mu      sync.Mutex
	free    int // idle workers
	turns   uint64
	sources flow
	arrived list.List // of *waiter, oldest first
}

// flow is a node of the tree of waiters: the root, a source, or a user name of a source.
type flow struct {
	parent   *flow
	key      string
	place    *list.Element // in parent.order
	children map[string]*flow
	order    list.List // of *flow, or of *waiter for a name; the front is next

	waiting int
	active  int // waiting or running; the flow is removed at 0
}

// waiter is an attempt that waits for a worker or has one.
type waiter struct {
	name           *flow
	place, arrival *list.Element // in name.order and in arrived; nil once granted
	granted        chan struct{}
}

// sourceOf returns the source of a host:port: the IPv4 address, or the /64 of an IPv6 address,
// all of which one host can usually use.
func sourceOf(from string) string {
	addrPort, err := netip.ParseAddrPort(from)
	if err != nil {
		return ""
	}
	addr := addrPort.Addr().Unmap()
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().String()
	}
	return addr.String()
}

// acquire waits for a worker. Unless it fails, the caller must call release.
func (s *scheduler) acquire(ctx context.Context, source, user string) (*waiter, error) {
	w := s.enqueue(source, user)
	select {
	case <-w.granted:
		return w, nil
	case <-ctx.Done():
		s.release(w)
		return nil, ctx.Err()
	}
}

func (s *scheduler) enqueue(source, user string) *waiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &waiter{name: s.sources.child(source).child(user), granted: make(chan struct{})}
	w.place, w.arrival = w.name.order.PushFront(w), s.arrived.PushBack(w)
	for f := w.name; f != nil; f = f.parent {
		f.waiting++
		f.active++
	}
	s.dispatch()
	return w
}

// release returns the waiter's worker, or withdraws the waiter if it has none yet.
func (s *scheduler) release(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.place != nil {
		s.dequeue(w)
	} else {
		s.free++
	}
	for f := w.name; f != nil; f = f.parent {
		if f.active--; f.active == 0 && f.parent != nil {
			f.parent.order.Remove(f.place)
			delete(f.parent.children, f.key)
		}
	}
	s.dispatch()
}

// dispatch hands idle workers to waiters.
func (s *scheduler) dispatch() {
	for ; s.free > 0 && s.arrived.Len() > 0; s.free-- {
		w := s.arrived.Front().Value.(*waiter)
		if s.turns++; s.turns%oldestEvery != 0 {
			w = s.sources.rotate().rotate().order.Front().Value.(*waiter)
		}
		s.dequeue(w)
		close(w.granted)
	}
}

func (s *scheduler) dequeue(w *waiter) {
	w.name.order.Remove(w.place)
	s.arrived.Remove(w.arrival)
	w.place, w.arrival = nil, nil
	for f := w.name; f != nil; f = f.parent {
		f.waiting--
	}
}

// child returns the child with this key. A new one is next in turn.
func (f *flow) child(key string) *flow {
	c := f.children[key]
	if c == nil {
		if f.children == nil {
			f.children = make(map[string]*flow)
		}
		c = &flow{parent: f, key: key}
		c.place, f.children[key] = f.order.PushFront(c), c
	}
	return c
}

// rotate returns the first child that has waiters, and moves it to the back. f must have waiters.
func (f *flow) rotate() *flow {
	e := f.order.Front()
	for e.Value.(*flow).waiting == 0 {
		e = e.Next()
	}
	f.order.MoveToBack(e)
	return e.Value.(*flow)
}
