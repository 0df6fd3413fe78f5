package runtime

import (
	"sync/atomic"
	"time"
)

// Timer delivers one message to its own actor when it fires. Only that actor may call its methods,
// from Receive, Started and similar callbacks.
//
// Every Reset and Stop starts a new generation. A firing of an older generation never reaches
// Receive, even if it is already in the mailbox. An actor restart stops all timers of the old
// instance. Reset does not allocate after the first call.
//
//	state: generation << 2 | fired | armed
//
// The owner writes the state. The clock's goroutine only changes "armed" to "fired", atomically, so
// a superseded firing has no effect.
type Timer struct {
	ref      *Ref
	msg      any
	clock    ClockTimer
	deadline atomic.Int64 // nanoseconds of the system's clock
	state    atomic.Uint64
	queued   atomic.Bool // set while it is in the mailbox: at most one entry per timer

	// Owner only.
	life       uint32 // the instance that made it
	next, prev *Timer // armed timers of the instance
	linked     bool
}

// The low bits of a timer's state; at most one of them is set.
const (
	timerArmed = 1 << iota
	timerFired
	timerGeneration // increment per generation
)

// NewTimer returns a timer, not armed, that delivers msg. The message stays
// with the timer and is delivered again at each firing: keep it immutable.
func (c *Context) NewTimer(msg any) *Timer {
	return &Timer{ref: c.self, msg: msg, life: c.self.life.incarnation}
}

// Reset arms the timer to fire once after d, replacing any earlier deadline.
func (t *Timer) Reset(d time.Duration) {
	if t.life != t.ref.life.incarnation {
		return // the timer belongs to a previous instance
	}
	d = max(d, 0)
	t.deadline.Store(t.ref.sys.clockNanos() + int64(d))
	t.begin(timerArmed)
	t.link()
	if t.clock == nil {
		t.clock = t.ref.sys.clock.AfterFunc(d, t.fire)
		return
	}
	t.clock.Reset(d)
}

// Stop disarms the timer. Afterwards its message does not arrive until the next Reset.
func (t *Timer) Stop() {
	t.begin(0)
	t.unlink()
	if t.clock != nil {
		t.clock.Stop()
	}
}

// begin starts a new generation.
func (t *Timer) begin(bits uint64) {
	t.state.Store(t.state.Load()&^(timerArmed|timerFired) + timerGeneration | bits)
}

// Armed reports whether the timer was Reset and has not been delivered or stopped since.
func (t *Timer) Armed() bool { return t.linked }

// fire runs on the clock's goroutine. A stale call from an earlier Reset is ignored, because the
// current deadline has not been reached.
func (t *Timer) fire() {
	s := t.state.Load()
	if s&timerArmed == 0 || t.ref.sys.clockNanos() < t.deadline.Load() {
		return
	}
	if !t.state.CompareAndSwap(s, s&^timerArmed|timerFired) {
		return // a concurrent Reset or Stop won
	}
	if t.queued.CompareAndSwap(false, true) {
		t.ref.box.post(t)
	}
}

// take is called on the actor's worker when the timer comes out of the mailbox;
// it reports if its message is due.
func (t *Timer) take() bool {
	t.queued.Store(false)
	s := t.state.Load()
	if s&timerFired == 0 || t.life != t.ref.life.incarnation {
		return false
	}
	t.state.Store(s &^ timerFired) // the clock never changes a state that is not armed
	t.unlink()
	return true
}

func (t *Timer) link() {
	if t.linked {
		return
	}
	head := &t.ref.life.timers
	t.next, t.prev, t.linked = *head, nil, true
	if t.next != nil {
		t.next.prev = t
	}
	*head = t
}

func (t *Timer) unlink() {
	if !t.linked {
		return
	}
	if t.prev != nil {
		t.prev.next = t.next
	} else {
		t.ref.life.timers = t.next
	}
	if t.next != nil {
		t.next.prev = t.prev
	}
	t.next, t.prev, t.linked = nil, nil, false
}
