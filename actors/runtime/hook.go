package runtime

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// hook is what a mailbox consults while faults are armed on it. It is immutable
// and replaced as a whole; a mailbox without faults has none.
type hook struct {
	faults []*armed
	sim    *Sim // in a simulation, always
}

// posted offers a message to the armed faults and reports if one of them took it.
func (h *hook) posted(m *mailbox, msg any) bool {
	if h.sim != nil && h.sim.posted(m, msg) {
		return true
	}
	for _, a := range h.faults {
		if a.fault.Kind <= FaultDelay && classOf(msg) == a.fault.Class && a.onMessage(m, msg) {
			return true
		}
	}
	return false
}

// running is called before a delivery; false skips the delivery in this turn.
func (h *hook) running(m *mailbox) bool {
	if h.sim != nil && !h.sim.running(m) {
		return false
	}
	for _, a := range h.faults {
		if a.fault.Kind > FaultDelay && !a.onTurn(m) {
			return false
		}
	}
	return true
}

// errKilled and errRestarted are what an instance is abandoned with.
var (
	errKilled    = errors.New("killed by an injected fault")
	errRestarted = errors.New("restarted by an injected fault")
)

// armed is one fault on some mailboxes.
type armed struct {
	faults   *Faults
	id       uint64
	pattern  string
	match    func(name string) bool
	fault    Fault
	until    time.Time
	end      ClockTimer
	refs     []*Ref // guarded by Faults.mu
	injected atomic.Uint64
	refused  atomic.Uint64

	done chan struct{} // closed when it is cleared

	mu      sync.Mutex
	rng     *rand.Rand
	held    []*heldMessage
	holds   map[*mailbox]ClockTimer // mailboxes that it keeps waiting
	cleared bool
}

// heldMessage is a message delayed by a fault. The goroutine that removes it from held must post
// it.
type heldMessage struct {
	box   *mailbox
	msg   any
	timer ClockTimer
}

func (a *armed) matches(name string) bool {
	exempt := a.faults.exempt.Load()
	return (exempt == nil || *exempt != name) && a.match(name)
}

// attach and detach are called under Faults.mu.
func (a *armed) attach(r *Ref) {
	a.refs = append(a.refs, r)
	h := &hook{}
	if old := r.box.hook.Load(); old != nil {
		h.sim, h.faults = old.sim, slices.Clone(old.faults)
	}
	h.faults = append(h.faults, a)
	r.box.hook.Store(h)
}

func (a *armed) detach(r *Ref) {
	old := r.box.hook.Load()
	if old == nil {
		return
	}
	h := &hook{
		sim:    old.sim,
		faults: slices.DeleteFunc(slices.Clone(old.faults), func(b *armed) bool { return b == a }),
	}
	if len(h.faults) == 0 && h.sim == nil {
		h = nil
	}
	r.box.hook.Store(h)
}

func (a *armed) status() FaultStatus {
	s := FaultStatus{
		ID: a.id, Pattern: a.pattern, Fault: a.fault, Until: a.until,
		Injected: a.injected.Load(), Refused: a.refused.Load(),
	}
	for _, r := range a.refs {
		if !r.hasStopped() {
			s.Actors = append(s.Actors, r.name)
		}
	}
	return s
}

// faultLogAll is how many injections of one fault are all logged. After that, only those numbered
// with a power of two are, so that a per-message fault cannot fill the disk.
const faultLogAll = 8

// chosen draws whether to act now, and counts and logs it if so.
func (a *armed) chosen(m *mailbox, msg any) bool {
	a.mu.Lock()
	hit := !a.cleared && a.rng.Float64() < a.fault.Probability
	if hit && a.fault.Count > 0 && a.injected.Load() >= a.fault.Count {
		hit = false
	}
	n := uint64(0)
	if hit {
		n = a.injected.Add(1)
	}
	a.mu.Unlock()
	if !hit {
		return false
	}
	sys := a.faults.sys
	sys.metrics.faults[a.fault.Kind].Add(1)
	if n > faultLogAll && n&(n-1) != 0 {
		return true // only counted
	}
	e := sys.log.Warn().Uint64("fault", a.id).Stringer("kind", a.fault.Kind).Str("actor", m.ref.name).Uint64("seed", a.fault.Seed).Uint64("injected", n)
	if msg != nil {
		e = e.Str("message", fmt.Sprintf("%T", msg))
	}
	e.Msg("fault injected")
	return true
}

// onMessage applies a fault to one message and reports if it took the message.
func (a *armed) onMessage(m *mailbox, msg any) bool {
	switch a.fault.Kind {
	case FaultDrop:
		if !a.chosen(m, msg) {
			return false
		}
		m.ref.failMessage(msg, ErrInjected)
		return true
	case FaultDuplicate:
		return a.duplicate(m, msg)
	case FaultReorder:
		if a.passed(m, msg) {
			return true
		}
		if !a.chosen(m, msg) {
			return false
		}
		return a.hold(m, msg)
	default: // FaultDelay
		if a.fault.Class != Net && a.keeps(m) {
			return false // it waits with those before it
		}
		if !a.chosen(m, msg) {
			return false
		}
		if a.fault.Class != Net {
			a.stall(m)
			return false
		}
		return a.hold(m, msg)
	}
}

// keeps reports whether the fault currently holds the mailbox.
func (a *armed) keeps(m *mailbox) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.holds[m] != nil
}

// stall keeps a mailbox waiting for Delay, or until the fault is cleared.
func (a *armed) stall(m *mailbox) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cleared || a.holds[m] != nil {
		return
	}
	if a.holds == nil {
		a.holds = make(map[*mailbox]ClockTimer)
	}
	m.hold()
	a.holds[m] = a.faults.sys.clock.AfterFunc(a.fault.Delay, func() {
		a.mu.Lock()
		_, mine := a.holds[m]
		delete(a.holds, m)
		a.mu.Unlock()
		if mine {
			m.release()
		}
	})
}

// duplicate posts a copy in addition to the message.
func (a *armed) duplicate(m *mailbox, msg any) bool {
	c, ok := msg.(Cloner)
	if !ok {
		a.refused.Add(1)
		return false
	}
	if a.chosen(m, msg) {
		m.enqueue(c.CloneMessage())
	}
	return false
}

// hold keeps a message back for Delay; false if the fault was cleared meanwhile.
func (a *armed) hold(m *mailbox, msg any) bool {
	h := &heldMessage{box: m, msg: msg}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cleared {
		return false
	}
	a.held = append(a.held, h)
	h.timer = a.faults.sys.clock.AfterFunc(a.fault.Delay, func() {
		if a.letGo(h) {
			m.enqueue(h.msg)
		}
	})
	return true
}

// passed lets the newer message go first if one is held back for the mailbox.
func (a *armed) passed(m *mailbox, msg any) bool {
	a.mu.Lock()
	i := slices.IndexFunc(a.held, func(h *heldMessage) bool { return h.box == m })
	if i < 0 {
		a.mu.Unlock()
		return false
	}
	h := a.held[i]
	a.held = slices.Delete(a.held, i, i+1)
	h.timer.Stop()
	a.mu.Unlock()
	m.enqueue(msg)
	m.enqueue(h.msg)
	return true
}

func (a *armed) letGo(h *heldMessage) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.Index(a.held, h)
	if i < 0 {
		return false
	}
	a.held = slices.Delete(a.held, i, i+1)
	return true
}

// flush releases what the fault holds back, in order, and holds nothing more.
func (a *armed) flush() {
	a.mu.Lock()
	a.cleared = true
	close(a.done)
	held, holds := a.held, a.holds
	a.held, a.holds = nil, nil
	for _, timer := range holds {
		timer.Stop()
	}
	for _, h := range held {
		h.timer.Stop()
	}
	a.mu.Unlock()
	for _, h := range held {
		h.box.enqueue(h.msg)
	}
	for box := range holds {
		box.release()
	}
}

// onTurn applies a fault before a delivery; false means there is none in this turn.
func (a *armed) onTurn(m *mailbox) bool {
	if !m.deliverable() {
		return true // nothing to disturb
	}
	if !a.chosen(m, nil) {
		return true
	}
	switch a.fault.Kind {
	case FaultKill:
		m.kill(errKilled)
		return false
	case FaultStall:
		a.stall(m)
		return false
	case FaultRestart:
		m.restart(errRestarted)
		return false
	case FaultSlow:
		a.stall(m)
		m.pace()
		return true
	default: // FaultWorkerStall
		over := time.NewTimer(a.fault.Delay)
		defer over.Stop()
		select {
		case <-over.C:
		case <-a.done:
		}
		return true
	}
}
