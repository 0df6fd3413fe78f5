package runtime

import (
	"errors"
	"math/rand/v2"
	"path"
	"time"
)

// SimFaults are the fault probabilities of a simulation: per message for message faults, per turn
// for Kill. A message's class determines which faults apply to it.
type SimFaults struct {
	// NetDrop loses a Net message; it fails with ErrInjected.
	NetDrop float64
	// NetDuplicate delivers a Net message that is a Cloner a second time, later.
	NetDuplicate float64
	// NetDelay delays a Net message; others overtake it.
	NetDelay float64
	// LocalDelay delays a Local message; the order per sender and receiver holds.
	LocalDelay float64
	// ReliableDelay delays a Reliable message or a timer in the same way.
	ReliableDelay float64
	// Kill panics an actor between two messages.
	Kill float64
	// KillPattern limits Kill to actors whose names match (path.Match). Default: all.
	KillPattern string
	// DelayMax bounds the delays, which are drawn from (0, DelayMax]. Default 10 ms.
	DelayMax time.Duration
	// Budget limits the total number of faults, so that a scenario can converge. Default: no limit.
	Budget int
}

func (f *SimFaults) ensureDefaults() {
	if f.DelayMax <= 0 {
		f.DelayMax = 10 * time.Millisecond
	}
}

// SwarmFaults draws a mix of faults from the seed: each kind is disabled with probability 1/2 and
// otherwise gets a random rate. Different mixes find different bugs, because a frequent fault can
// mask the effect of a rare one.
func SwarmFaults(seed uint64) SimFaults {
	rng := rand.New(rand.NewPCG(seed, 3))
	draw := func(most float64) float64 {
		if rng.IntN(2) == 0 {
			return 0
		}
		return most * rng.Float64()
	}
	return SimFaults{
		NetDrop: draw(0.2), NetDuplicate: draw(0.2), NetDelay: draw(0.5),
		LocalDelay: draw(0.3), ReliableDelay: draw(0.3), Kill: draw(0.02),
		DelayMax: time.Duration(1+rng.IntN(1000)) * time.Millisecond,
	}
}

// SimCounts counts the faults that a simulation has injected.
type SimCounts struct {
	Dropped, Duplicated, Delayed, Killed int
}

func (c SimCounts) total() int { return c.Dropped + c.Duplicated + c.Delayed + c.Killed }

// Injected returns what has been injected so far.
func (s *Sim) Injected() SimCounts { return s.counts }

// Quiesce disables all faults, so that the scenario can converge.
func (s *Sim) Quiesce() { s.opts.Faults = SimFaults{DelayMax: s.opts.Faults.DelayMax} }

// SetFaults changes the faults from here on, for example for the last part of a
// scenario that may still be slow but must lose nothing.
func (s *Sim) SetFaults(f SimFaults) {
	f.ensureDefaults()
	s.opts.Faults = f
}

// errSimKilled is what a killed actor appears to have panicked with.
var errSimKilled = errors.New("killed by the simulation")

// pair is one sender and one receiver, between which order holds.
type pair struct {
	from string
	to   *mailbox
}

// flow tracks the delayed messages between a pair. Virtual timers with equal deadlines fire in the
// order they were armed, which preserves message order.
type flow struct {
	pending int
	last    time.Time // when the last one arrives
}

// strikes draws whether a fault of probability p triggers now.
func (s *Sim) strikes(p float64) bool {
	if b := s.opts.Faults.Budget; b > 0 && s.counts.total() >= b {
		return false
	}
	return s.chance(p)
}

// posted applies faults to a message and reports whether it took over the delivery.
func (s *Sim) posted(m *mailbox, msg any) bool {
	f := &s.opts.Faults
	switch classOf(msg) {
	case Net:
		return s.postedNet(m, msg)
	case Reliable:
		return s.postedInOrder(m, msg, f.ReliableDelay)
	default:
		return s.postedInOrder(m, msg, f.LocalDelay)
	}
}

func (s *Sim) postedNet(m *mailbox, msg any) bool {
	f := &s.opts.Faults
	if s.strikes(f.NetDrop) {
		s.counts.Dropped++
		s.decide("drop", m.ref.name)
		m.ref.failMessage(msg, ErrInjected)
		return true
	}
	if c, ok := msg.(Cloner); ok && s.strikes(f.NetDuplicate) {
		s.counts.Duplicated++
		s.decide("duplicate", m.ref.name)
		twin := c.CloneMessage()
		s.clock.AfterFunc(s.delay(), func() { m.enqueue(twin) })
	}
	if !s.strikes(f.NetDelay) {
		return false
	}
	s.counts.Delayed++
	s.decide("delay", m.ref.name)
	s.clock.AfterFunc(s.delay(), func() { m.enqueue(msg) })
	return true
}

// postedInOrder may delay a message. It always does if an earlier message of the same sender is
// still delayed.
func (s *Sim) postedInOrder(m *mailbox, msg any, chance float64) bool {
	hit := s.strikes(chance)
	key := pair{s.current, m}
	f := s.flows[key]
	if !hit && f == nil {
		return false
	}
	if f == nil {
		f = &flow{}
		s.flows[key] = f
	}
	now := s.clock.Now()
	at := now
	if hit {
		s.counts.Delayed++
		s.decide("delay", m.ref.name)
		at = now.Add(s.delay())
	}
	if f.last.After(at) {
		at = f.last
	}
	f.last = at
	f.pending++
	s.clock.AfterFunc(at.Sub(now), func() {
		if f.pending--; f.pending == 0 {
			delete(s.flows, key)
		}
		m.enqueue(msg)
	})
	return true
}

func (s *Sim) delay() time.Duration {
	return 1 + time.Duration(s.rng.Int64N(int64(s.opts.Faults.DelayMax)))
}

// running may kill an actor that is about to receive; false if it did.
func (s *Sim) running(m *mailbox) bool {
	f := &s.opts.Faults
	if f.Kill <= 0 || !m.deliverable() {
		return true
	}
	if f.KillPattern != "" {
		if ok, _ := path.Match(f.KillPattern, m.ref.name); !ok {
			return true
		}
	}
	if !s.strikes(f.Kill) {
		return true
	}
	s.counts.Killed++
	s.decide("kill", m.ref.name)
	m.kill(errSimKilled)
	return false
}

// vanish removes an actor as a crash would: no callbacks run and no messages fail.
func (r *Ref) vanish() {
	m := &r.box
	m.mu.Lock()
	m.flags |= flagDead | flagStopping
	m.reason = ErrStopped
	m.queue, m.batch, m.system = nil, nil, nil
	m.pos, m.end = 0, 0
	m.oldest.Store(0)
	m.mu.Unlock()
	proto().forget(r)
	r.sys.forget(r)
	m.mu.Lock()
	defer m.mu.Unlock()
	r.life.stopped = true
	if r.life.done != nil {
		close(r.life.done)
	}
}
