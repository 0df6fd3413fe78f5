package runtime

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"github.com/rs/zerolog"
)

// Policy says how a simulation picks what runs next.
type Policy uint8

// The policies.
const (
	// Uniform picks any runnable actor or event with equal chance.
	Uniform Policy = iota
	// Priorities gives each actor a random priority and always runs the highest, which occasionally
	// drops to the lowest. It finds bugs that need one actor to lag by many steps.
	Priorities
	// FIFO runs what became runnable first, as on an idle machine.
	FIFO
)

// SimOptions configure a simulation. The zero value is usable.
type SimOptions struct {
	// Await is how [System.Drain] and [System.Shutdown] wait when called from inside the
	// simulation; it returns false if done was not closed. By default they run the simulation
	// themselves.
	Await func(ctx context.Context, done <-chan struct{}) bool
	// Policy picks what runs next. Default Uniform.
	Policy Policy
	// Start is what the virtual clock shows first. Default 2026-01-01 UTC.
	Start time.Time
	// Faults are drawn from the seed. Default: none.
	Faults SimFaults
	// TimerRace is the chance per step that the next timer fires although actors
	// are runnable, as on a slow machine. Default 1/64; negative: never.
	TimerRace float64
	// MaxBatch bounds the batches, whose sizes are drawn too. Default 4.
	MaxBatch int
	// Supervision is the default of the systems. Here MaxFailures defaults to
	// 1000, so that injected kills do not add up to a give-up.
	Supervision Supervision
	// OnGiveUp is called for every actor that is stopped permanently.
	OnGiveUp func(ref *Ref, err error)
	// Logger is that of the systems. Default: none.
	Logger zerolog.Logger
	// Trace receives one line per decision, to read a failing seed. Default: none.
	Trace io.Writer
}

// Sim runs actors on one goroutine. A seed determines which actor runs next, how many messages it
// receives, when timers fire and which faults trigger. The same seed gives the same run, which
// TraceHash verifies.
//
// This holds only for actors that use their Context and injected dependencies instead of the real
// clock, their own random source, goroutines or map order. A Sim and everything in it belongs to
// the goroutine that calls its methods.
type Sim struct {
	opts     SimOptions
	seed     uint64
	rng      *rand.Rand // decisions
	user     *rand.Rand // the scenario's
	clock    *VirtualClock
	start    time.Time
	systems  []*System
	runnable []runnable
	current  string // the running actor or event: the sender of posted messages
	flows    map[pair]*flow
	priority map[*mailbox]uint64
	counts   SimCounts
	steps    int
	hash     uint64
}

// runnable is a mailbox or an external event.
type runnable struct {
	box  *mailbox
	name string
	call func()
}

// NewSim returns a simulation with one system, named "sim".
func NewSim(seed uint64, opts SimOptions) *Sim {
	if opts.Start.IsZero() {
		opts.Start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	opts.TimerRace = cmp.Or(opts.TimerRace, 1.0/64)
	if opts.MaxBatch <= 0 {
		opts.MaxBatch = 4
	}
	opts.Supervision.MaxFailures = cmp.Or(opts.Supervision.MaxFailures, 1000)
	opts.Faults.ensureDefaults()
	s := &Sim{
		opts: opts, seed: seed,
		rng:   rand.New(rand.NewPCG(seed, 1)),
		user:  rand.New(rand.NewPCG(seed, 2)),
		clock: NewVirtualClock(opts.Start), start: opts.Start,
		flows: make(map[pair]*flow), priority: make(map[*mailbox]uint64),
		hash: fnvOffset,
	}
	s.NewSystem("sim")
	return s
}

// System returns the first system.
func (s *Sim) System() *System { return s.systems[0] }

// NewSystem adds a system, which represents one node, to the simulation. Actors of different
// systems may send to each other; messages that model network traffic should have class Net.
func (s *Sim) NewSystem(name string) *System { return s.NewSystemOn(name, s.NewClock()) }

// NewSystemOn is like NewSystem, with a clock based on one from [Sim.NewClock].
func (s *Sim) NewSystemOn(name string, clock Clock) *System {
	opts := Options{
		Name: name, Workers: 1, Clock: clock, Seed: s.seed, Logger: s.opts.Logger,
		Supervision: s.opts.Supervision, OnGiveUp: s.opts.OnGiveUp,
		Watchdog: WatchdogOptions{Interval: -1},
	}
	opts.Seed = cmp.Or(opts.Seed, 1) // 0 would be drawn at random
	opts.ensureDefaults()
	sys := newSystem(opts)
	sys.disp = (*simDispatcher)(s)
	sys.recorder = (*simDispatcher)(s)
	s.systems = append(s.systems, sys)
	return sys
}

// SimClock is one machine's wall clock: the virtual time plus an offset. The offset does not affect
// timers.
type SimClock struct {
	*VirtualClock
	start time.Time
	Off   time.Duration // offset from the virtual time
}

// NewClock returns the clock of one more machine.
func (s *Sim) NewClock() *SimClock { return &SimClock{VirtualClock: s.clock, start: s.start} }

// Now implements [Clock].
func (c *SimClock) Now() time.Time { return c.VirtualClock.Now().Add(c.Off) }

// Elapsed implements [Monotonic].
func (c *SimClock) Elapsed() time.Duration { return c.VirtualClock.Now().Sub(c.start) }

// SetClock sets the offset of a system's wall clock.
func (s *Sim) SetClock(sys *System, off time.Duration) { sys.clock.(*SimClock).Off = off }

// Crash ends a system like a power loss: nothing is stopped, drained or failed, and queued messages
// are lost. Later messages to its actors fail. Call it from an event or between runs, not from an
// actor.
func (s *Sim) Crash(sys *System) {
	sys.mu.Lock()
	sys.closed = true
	sys.mu.Unlock()
	for _, r := range sys.Refs() {
		s.decide("crash", r.name)
		r.vanish()
	}
}

// Close releases all systems. Until then, a process-wide registry keeps their actors and everything
// they reference alive. No method may be called afterwards.
func (s *Sim) Close() {
	for _, sys := range s.systems {
		for _, r := range sys.Refs() {
			r.vanish()
		}
	}
}

// Go adds an external event: call runs once, when it is picked.
func (s *Sim) Go(name string, call func()) {
	s.runnable = append(s.runnable, runnable{name: name, call: call})
}

// After adds an external event that becomes runnable once d has passed.
func (s *Sim) After(d time.Duration, name string, call func()) {
	s.clock.AfterFunc(d, func() { s.Go(name, call) })
}

// Rand returns the generator for the scenario's own choices.
func (s *Sim) Rand() *rand.Rand { return s.user }

// Now returns the virtual time.
func (s *Sim) Now() time.Time { return s.clock.Now() }

// Steps returns how many steps have run.
func (s *Sim) Steps() int { return s.steps }

// TraceHash returns a hash over every decision so far. Equal hashes mean equal runs.
func (s *Sim) TraceHash() uint64 { return s.hash }

// Run takes up to maxSteps steps and returns how many it took. Fewer means that
// nothing is runnable and no timer is armed.
func (s *Sim) Run(maxSteps int) int {
	return s.run(maxSteps, func() bool { return false })
}

// RunUntil takes steps until cond holds; false if it did not within maxSteps.
func (s *Sim) RunUntil(maxSteps int, cond func() bool) bool {
	s.run(maxSteps, cond)
	return cond()
}

// RunFor takes steps until d of virtual time has passed, or maxSteps.
func (s *Sim) RunFor(d time.Duration, maxSteps int) int {
	passed := false
	s.clock.AfterFunc(d, func() { passed = true })
	return s.run(maxSteps, func() bool { return passed })
}

func (s *Sim) run(maxSteps int, done func() bool) int {
	for n := range maxSteps {
		if done() || !s.step() {
			return n
		}
	}
	return maxSteps
}

// step runs one actor's turn, one event or one timer; false if there is nothing to do.
func (s *Sim) step() bool {
	next, timers := s.clock.next()
	if len(s.runnable) == 0 && !timers {
		return false
	}
	s.steps++
	if len(s.runnable) == 0 || (timers && s.chance(s.opts.TimerRace)) {
		s.current = "clock"
		s.hash = (s.hash ^ uint64(next.UnixNano())) * fnvPrime
		s.decide("clock", "")
		s.clock.runNext(next)
		return true
	}
	r := s.pick()
	if r.call != nil {
		s.current = r.name
		s.decide("event", r.name)
		r.call()
		return true
	}
	s.current = r.box.ref.name
	s.decide("turn", s.current)
	if again, _ := r.box.run(0, s.nanos()); again {
		s.runnable = append(s.runnable, r)
	}
	return true
}

// pick takes what runs next out of the runnable.
func (s *Sim) pick() runnable {
	i := 0
	switch s.opts.Policy {
	case FIFO:
	case Priorities:
		i = s.highest()
	default:
		i = s.rng.IntN(len(s.runnable))
	}
	r := s.runnable[i]
	s.runnable = slices.Delete(s.runnable, i, i+1)
	return r
}

// highest returns the index of the runnable with the highest priority. Events get a new random
// priority each time. In one step of 64, the highest drops to the bottom.
func (s *Sim) highest() int {
	best, top := 0, uint64(0)
	for i, r := range s.runnable {
		p, known := s.priority[r.box]
		if !known {
			p = s.rng.Uint64() | 1<<32
			if r.box != nil {
				s.priority[r.box] = p
			}
		}
		if p > top {
			best, top = i, p
		}
	}
	if box := s.runnable[best].box; box != nil && s.rng.IntN(64) == 0 {
		s.priority[box] = uint64(s.rng.Uint32())
	}
	return best
}

// chance draws with probability p. It draws nothing for p <= 0.
func (s *Sim) chance(p float64) bool { return p > 0 && s.rng.Float64() < p }

func (s *Sim) nanos() int64 { return int64(s.clock.Now().Sub(s.start)) }

// decide puts a decision into the trace.
func (s *Sim) decide(kind, what string) {
	for _, part := range [...]string{kind, what} {
		for i := range len(part) {
			s.hash = (s.hash ^ uint64(part[i])) * fnvPrime
		}
		s.hash = (s.hash ^ 0xff) * fnvPrime
	}
	if s.opts.Trace != nil {
		_, _ = fmt.Fprintf(s.opts.Trace, "%7d %12v  %-9s %s\n", s.steps, s.clock.Now().Sub(s.start), kind, what)
	}
}

// simDispatcher is the Sim as the dispatcher of its systems.
type simDispatcher Sim

func (d *simDispatcher) Schedule(fn func()) { (*Sim)(d).Go("protoactor", fn) }

func (d *simDispatcher) Throughput() int { return 1 }

func (d *simDispatcher) adopt(m *mailbox) { m.hook.Store(&hook{sim: (*Sim)(d)}) }

func (d *simDispatcher) ready(m *mailbox) { d.runnable = append(d.runnable, runnable{box: m}) }

func (d *simDispatcher) nanos() int64 { return (*Sim)(d).nanos() }

func (d *simDispatcher) stamp() int64 { return (*Sim)(d).nanos() }

func (d *simDispatcher) batchLimit() int {
	if d.opts.Policy == FIFO {
		return d.opts.MaxBatch
	}
	return 1 + d.rng.IntN(d.opts.MaxBatch)
}

func (d *simDispatcher) turns() []turn { return nil }

// await runs the simulation until done is closed. It returns false if the simulation becomes idle
// first.
func (d *simDispatcher) await(ctx context.Context, done <-chan struct{}) bool {
	if d.opts.Await != nil {
		return d.opts.Await(ctx, done)
	}
	closed := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	return (*Sim)(d).RunUntil(1<<20, closed)
}

func (d *simDispatcher) shut() {}

// handling traces a message that is about to be received.
func (d *simDispatcher) handling(actor string, msg any) {
	(*Sim)(d).decide("receive", actor)
	(*Sim)(d).decide("message", reflect.TypeOf(msg).String())
}
