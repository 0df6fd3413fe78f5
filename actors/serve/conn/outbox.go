package conn

import (
	"slices"
	"sync"
	"time"
)

// outbox holds a connection's requests in the order in which their responses
// must leave, and wakes the writer when the first of them is answered.
//
//	reader: add ──▶ [ r1 done | r2 | r3 done | … ] ──▶ writer: take r1
//
// It is the only structure of a connection that several goroutines touch.
// Requests are answered under its lock, which covers a few assignments.
type outbox struct {
	mu     sync.Mutex
	ready  sync.Cond // the head is done, or the outbox is closed
	room   sync.Cond // the queue has space, or the outbox is closed
	queue  []*Request
	free   []*Request
	limit  int // of the queue
	closed bool
	gone   bool // the client has disconnected, so order does not matter
	// unread is the bytes of all unwritten responses. It exceeds unreadMax by at most one response.
	unread, unreadMax int64
	all               *unread // of the node
	// taken sums the claims and response bytes of the requests that the writer holds.
	taken struct{ claimed, answers int64 }
	since time.Time // when the queue's head became the head
}

// freeRequests is how many requests a connection keeps for reuse, each with some memory.
const freeRequests = 16

func newOutbox(limit int, unreadMax int64, all *unread) *outbox {
	o := &outbox{limit: limit, unreadMax: unreadMax, all: all, since: time.Now()}
	o.ready.L = &o.mu
	o.room.L = &o.mu
	return o
}

// get returns a recycled or new request. It blocks while the connection has too many pending
// requests or unread responses, and returns nil once the outbox is closed.
func (o *outbox) get() *Request {
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.queue) >= o.limit || o.unread > o.unreadMax) && !o.closed {
		o.room.Wait()
	}
	if o.closed {
		return nil
	}
	if n := len(o.free); n > 0 {
		r := o.free[n-1]
		o.free = o.free[:n-1]
		return r
	}
	return &Request{}
}

// add queues a request. It reports false when the outbox is closed.
func (o *outbox) add(r *Request) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	if len(o.queue) == 0 {
		o.since = time.Now()
	}
	o.queue = append(o.queue, r)
	return true
}

// finish marks a request as answered.
func (o *outbox) finish(r *Request) {
	answer := r.answer // r is the writer's once it is done
	o.mu.Lock()
	r.done = true
	o.unread += r.answer
	head := len(o.queue) > 0 && o.queue[0] == r
	closed := o.closed || o.gone
	o.mu.Unlock()
	o.all.add(answer)
	if closed {
		o.ready.Broadcast()
		return
	}
	if head {
		o.ready.Signal()
	}
}

// take waits for completed requests at the head and moves them to dst. It returns false once the
// outbox is closed and empty. A closed outbox still waits for pending responses.
func (o *outbox) take(dst []*Request) ([]*Request, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		if o.gone {
			slices.SortStableFunc(o.queue, doneFirst)
		}
		n := 0
		for n < len(o.queue) && o.queue[n].done {
			n++
		}
		if n > 0 {
			dst = append(dst, o.queue[:n]...)
			for _, r := range o.queue[:n] {
				o.taken.claimed += r.claim.bytes
				o.taken.answers += r.answer
			}
			rest := copy(o.queue, o.queue[n:])
			clear(o.queue[rest:])
			o.queue = o.queue[:rest]
			if rest > 0 {
				o.since = time.Now()
			}
			o.room.Signal()
			return dst, true
		}
		if o.closed && len(o.queue) == 0 {
			return dst, false
		}
		o.ready.Wait()
	}
}

func doneFirst(a, b *Request) int {
	switch {
	case a.done == b.done:
		return 0
	case a.done:
		return -1
	default:
		return 1
	}
}

// leave records that the client has disconnected. Completed requests are then released in any
// order.
func (o *outbox) leave() {
	o.mu.Lock()
	o.gone = true
	o.mu.Unlock()
	o.ready.Broadcast()
}

// recycle returns written and released requests for reuse.
func (o *outbox) recycle(rs []*Request) {
	o.mu.Lock()
	answers := o.taken.answers
	o.unread -= answers
	o.taken.claimed, o.taken.answers = 0, 0
	for _, r := range rs {
		if len(o.free) == freeRequests {
			break
		}
		o.free = append(o.free, r)
	}
	o.mu.Unlock()
	o.all.taken(answers)
	o.room.Signal()
}

// close refuses further requests and wakes both sides.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.ready.Broadcast()
	o.room.Broadcast()
}

// len returns the number of unanswered or unwritten requests.
func (o *outbox) len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue)
}

// state is a snapshot of an outbox.
type state struct {
	claimed int64     // by all requests that are queued or being written
	unread  int64     // bytes of responses
	writing bool      // the writer holds responses that the client has not read
	since   time.Time // see outbox.since
	// waits is set if the head of the queue has no response yet.
	waits bool
	first Unanswered
}

func (o *outbox) snapshot() state {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := state{claimed: o.taken.claimed, unread: o.unread, writing: o.taken.answers > 0, since: o.since}
	for _, r := range o.queue {
		s.claimed += r.claim.bytes
	}
	if len(o.queue) > 0 && !o.queue[0].done {
		r := o.queue[0]
		s.waits, s.first = true, Unanswered{API: r.Header.Key, Since: o.since, ClientID: string(r.Header.ClientID)}
	}
	return s
}
