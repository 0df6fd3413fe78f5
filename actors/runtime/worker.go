package runtime

import (
	"bytes"
	goruntime "runtime"
	"strconv"
	"sync"
	"sync/atomic"
)

// worker is a run queue and the goroutine that serves it.
type worker struct {
	pool    *pool
	id      int
	wake    chan struct{}
	seat    atomic.Pointer[seat]
	backlog atomic.Int32 // queue.n, to be read without the lock

	mu     sync.Mutex
	queue  runQueue
	parked atomic.Bool // written under mu
}

// seat is one goroutine that serves a worker. If it blocks, a new seat takes over the worker, and
// the old goroutine exits after its turn.
type seat struct {
	worker    *worker
	goroutine string // "goroutine 7 ", as a stack dump begins; set before the first turn
	// running is the mailbox whose turn it is, nil between turns. The seat and the
	// monitor take it out with a compare-and-swap: either the turn ends and the
	// seat keeps its worker, or the worker gets a new seat, never both. Two seats
	// that park on one worker would share its wake-ups.
	running atomic.Pointer[mailbox]
	since   atomic.Int64 // dispatcher time at which the turn began
}

// seatNew puts a new goroutine on the worker.
func (w *worker) seatNew() {
	s := &seat{worker: w}
	w.seat.Store(s)
	w.pool.done.Add(1)
	go s.serve()
}

// serve runs mailboxes until the pool closes or the seat is lost.
func (s *seat) serve() {
	w, p := s.worker, s.worker.pool
	defer p.done.Done()
	s.goroutine = goroutineID()
	now, woken, lost := realNanos(), false, false
	for {
		m := w.pop()
		if m == nil {
			m = p.steal(w)
		}
		if m == nil {
			if lost || !w.park() {
				return
			}
			now, woken = realNanos(), true
			continue
		}
		if woken {
			woken = false
			p.thieves.Store(false)
		}
		s.since.Store(now)
		s.running.Store(m)
		p.refresh(now)
		again, end := m.run(w.id, now)
		now = end
		if again {
			w.requeue(m)
		}
		if !s.running.CompareAndSwap(m, nil) {
			lost = true
			p.lostMu.Lock()
			delete(p.lost, s)
			p.lostMu.Unlock()
			if !p.closing.Load() {
				return
			} // otherwise the successor may have exited: run what was just requeued
		}
	}
}

// pop takes the first mailbox of the queue.
func (w *worker) pop() *mailbox {
	if w.backlog.Load() == 0 {
		return nil
	}
	w.mu.Lock()
	m := w.queue.pop()
	w.backlog.Store(int32(w.queue.n))
	w.mu.Unlock()
	return m
}

// take moves up to half of the queue, at least one, into loot.
func (w *worker) take(loot []*mailbox) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := min((w.queue.n+1)/2, len(loot))
	for i := range n {
		loot[i] = w.queue.pop()
	}
	w.backlog.Store(int32(w.queue.n))
	return n
}

// give appends to the queue of the worker that calls it.
func (w *worker) give(ms []*mailbox) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range ms {
		w.queue.push(m)
	}
	w.backlog.Store(int32(w.queue.n))
}

// requeue appends a mailbox that needs another turn. The worker may be parked if the caller is a
// goroutine that was replaced by another seat.
func (w *worker) requeue(m *mailbox) {
	m.home.Store(w)
	w.pool.pushTo(w, m)
}

// push appends to the queue. It returns the length and whether the worker was parked, in which case
// the caller must wake it.
func (w *worker) push(m *mailbox) (n int, parked bool) {
	w.mu.Lock()
	w.queue.push(m)
	n, parked = w.queue.n, w.parked.Load()
	if parked {
		w.parked.Store(false)
	}
	w.backlog.Store(int32(n))
	w.mu.Unlock()
	return n, parked
}

// pushAwake appends to the queue unless the worker is parked.
func (w *worker) pushAwake(m *mailbox) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.parked.Load() {
		return false
	}
	w.queue.push(m)
	w.backlog.Store(int32(w.queue.n))
	return true
}

// park waits for work. It returns false if the pool is closing.
func (w *worker) park() bool {
	p := w.pool
	w.mu.Lock()
	if w.queue.n > 0 {
		w.mu.Unlock()
		return true
	}
	w.parked.Store(true)
	w.mu.Unlock()
	p.thieves.Store(false)
	p.idle.Add(1)
	// A sender that queued work before it could see this worker as parked did not wake it, so check
	// again.
	if p.anyBacklog() || p.closing.Load() {
		w.unpark()
	}
	<-w.wake
	return !p.closing.Load() || p.anyBacklog()
}

// unpark wakes the worker if it is parked.
func (w *worker) unpark() bool {
	w.mu.Lock()
	parked := w.parked.Load()
	if parked {
		w.parked.Store(false)
	}
	w.mu.Unlock()
	if parked {
		w.pool.idle.Add(-1)
		w.wake <- struct{}{}
	}
	return parked
}

// inLongTurn reports whether the worker's current turn has exceeded longTurn.
func (w *worker) inLongTurn() bool {
	s := w.seat.Load()
	return s.running.Load() != nil && realNanos()-s.since.Load() > int64(longTurn)
}

// runQueue is a ring of mailboxes that grows.
type runQueue struct {
	ring []*mailbox
	head int
	n    int
}

func (q *runQueue) push(m *mailbox) {
	if q.n == len(q.ring) {
		q.grow()
	}
	q.ring[(q.head+q.n)&(len(q.ring)-1)] = m
	q.n++
}

func (q *runQueue) grow() {
	ring := make([]*mailbox, max(64, 2*len(q.ring)))
	for i := range q.n {
		ring[i] = q.ring[(q.head+i)&(len(q.ring)-1)]
	}
	q.ring, q.head = ring, 0
}

func (q *runQueue) pop() *mailbox {
	if q.n == 0 {
		return nil
	}
	m := q.ring[q.head]
	q.ring[q.head] = nil
	q.head = (q.head + 1) & (len(q.ring) - 1)
	q.n--
	return m
}

// goroutineID returns how the calling goroutine is named in a stack dump.
func goroutineID() string {
	buf := make([]byte, 64)
	line := buf[:goruntime.Stack(buf, false)]
	fields := bytes.Fields(line)
	if len(fields) < 2 {
		return ""
	}
	if _, err := strconv.ParseUint(string(fields[1]), 10, 64); err != nil {
		return ""
	}
	return "goroutine " + string(fields[1]) + " "
}
