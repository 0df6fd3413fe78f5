package runtime

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// pool runs mailboxes on a fixed number of workers, each with its own run queue. protoactor starts
// a goroutine per wake-up, which also wakes an idle core each time; a run queue makes a hop between
// two actors twenty times cheaper.
//
// A mailbox with work is queued on its home worker, so two actors that exchange messages stay on
// one core and need no wake-ups. Pinning alone would leave workers idle when busy actors share a
// home, so an idle worker steals half of another's queue and becomes the home of those mailboxes.
// It is woken to steal only if the home worker has a backlog or is in a long turn, because waking a
// core costs more than a short turn.
//
// A monitor runs while any worker is awake. If a turn exceeds blockedAfter, a new goroutine takes
// over the worker's queue, and the blocked one exits after its turn. The monitor also finds
// backlogs for which no worker was woken.
type pool struct {
	sys     *System
	workers []*worker
	next    atomic.Uint32 // home of the next actor
	idle    atomic.Int32  // parked workers
	thieves atomic.Bool   // a worker was woken to steal and has not looked yet
	coarse  atomic.Int64  // dispatcher time, refreshed by runs and by the monitor
	closing atomic.Bool
	done    sync.WaitGroup

	lostMu sync.Mutex
	lost   map[*seat]*mailbox // seats that were replaced, and the turns that they are in

	stacks        stacks // the monitor's
	monitorAsleep atomic.Bool
	monitorWake   chan struct{}
	stop          chan struct{}
}

const (
	// longTurn is how long a turn must last for a single waiting mailbox to be worth waking another worker.
	longTurn = 20 * time.Microsecond
	// stealBacklog is the queue length at which another worker is woken.
	stealBacklog = 2
	// coarseStep is how old the coarse time may become while a worker runs.
	coarseStep = int64(time.Millisecond)
)

func newPool(s *System) *pool {
	p := &pool{sys: s, monitorWake: make(chan struct{}, 1), stop: make(chan struct{}), lost: make(map[*seat]*mailbox)}
	p.coarse.Store(realNanos())
	for i := range s.opts.Workers {
		w := &worker{pool: p, id: i, wake: make(chan struct{}, 1)}
		p.workers = append(p.workers, w)
	}
	for _, w := range p.workers {
		w.seatNew()
	}
	p.done.Add(1)
	go p.monitor()
	return p
}

// Schedule implements protoactor's Dispatcher; our mailboxes use ready instead.
func (p *pool) Schedule(fn func()) { go fn() }

// Throughput implements protoactor's Dispatcher.
func (p *pool) Throughput() int { return p.sys.opts.MaxBatch }

func (p *pool) batchLimit() int { return p.sys.opts.MaxBatch }

func (p *pool) stamp() int64 { return realNanos() }

// nanos returns the coarse time, after refreshing it if all workers are parked.
func (p *pool) nanos() int64 {
	if int(p.idle.Load()) == len(p.workers) {
		return p.refresh(realNanos())
	}
	return p.coarse.Load()
}

func (p *pool) refresh(now int64) int64 {
	if now-p.coarse.Load() > coarseStep {
		p.coarse.Store(now)
	}
	return now
}

func (p *pool) adopt(m *mailbox) {
	m.home.Store(p.workers[int(p.next.Add(1))%len(p.workers)])
}

// ready queues the mailbox on its home worker. If that worker is parked, an awake worker with an
// empty queue is preferred: usually it is running the sender and is about to be free.
func (p *pool) ready(m *mailbox) {
	w := m.home.Load()
	if w.parked.Load() && !p.sys.opts.pinnedForTesting {
		if near := p.awake(); near != nil && near.pushAwake(m) {
			m.home.Store(near)
			return
		}
	}
	p.pushTo(w, m)
}

// pushTo appends to the worker's queue and wakes it, or a thief if there is a backlog.
func (p *pool) pushTo(w *worker, m *mailbox) {
	n, parked := w.push(m)
	if parked {
		p.idle.Add(-1)
		w.wake <- struct{}{} // one token per parking, hence never blocks
		p.wakeMonitor()
		return
	}
	if p.idle.Load() > 0 && (n >= stealBacklog || w.inLongTurn()) {
		p.wakeThief()
	}
}

// awake returns a worker that will soon look at its queue, nil if there is none.
func (p *pool) awake() *worker {
	if int(p.idle.Load()) == len(p.workers) {
		return nil
	}
	for _, w := range p.workers {
		if !w.parked.Load() && w.backlog.Load() == 0 && !w.inLongTurn() {
			return w
		}
	}
	return nil
}

// wakeThief wakes one parked worker to steal, unless one was already woken.
func (p *pool) wakeThief() {
	if p.sys.opts.pinnedForTesting {
		return
	}
	if !p.thieves.CompareAndSwap(false, true) {
		return
	}
	for _, w := range p.workers {
		if w.unpark() {
			return
		}
	}
	p.thieves.Store(false)
}

// steal moves half of the longest queue to the worker and returns one mailbox of it.
func (p *pool) steal(thief *worker) *mailbox {
	if p.sys.opts.pinnedForTesting {
		return nil
	}
	var victim *worker
	most := int32(0)
	for _, w := range p.workers {
		if n := w.backlog.Load(); w != thief && n > most {
			victim, most = w, n
		}
	}
	if victim == nil {
		return nil
	}
	var loot [32]*mailbox
	n := victim.take(loot[:])
	if n == 0 {
		return nil
	}
	for _, m := range loot[:n] {
		m.home.Store(thief)
	}
	if n > 1 {
		thief.give(loot[1:n])
	}
	return loot[0]
}

// anyBacklog reports if some queue is not empty.
func (p *pool) anyBacklog() bool {
	if p.sys.opts.pinnedForTesting {
		return false
	}
	for _, w := range p.workers {
		if w.backlog.Load() > 0 {
			return true
		}
	}
	return false
}

func (p *pool) turns() []turn {
	var out []turn
	add := func(s *seat, m *mailbox) {
		if m != nil {
			out = append(out, turn{ref: m.ref, since: s.since.Load(), goroutine: s.goroutine})
		}
	}
	p.lostMu.Lock()
	defer p.lostMu.Unlock()
	for _, w := range p.workers {
		s := w.seat.Load()
		add(s, s.running.Load())
	}
	for s, m := range p.lost {
		add(s, m)
	}
	return out
}

func (p *pool) await(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// shut stops the workers once their queues are empty. It does not wait if any is blocked.
func (p *pool) shut() {
	if p.closing.Swap(true) {
		return
	}
	close(p.stop)
	for _, w := range p.workers {
		w.unpark()
	}
	p.lostMu.Lock()
	blocked := len(p.lost)
	p.lostMu.Unlock()
	if blocked == 0 {
		p.done.Wait()
	}
}
