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

// FaultKind is a kind of fault that can be injected into a mailbox of a live node.
type FaultKind uint8

// The kinds of faults.
const (
	// FaultDrop loses messages; they fail with ErrInjected. Net only.
	FaultDrop FaultKind = iota
	// FaultDuplicate delivers messages twice, if they are Cloners. Net only.
	FaultDuplicate
	// FaultReorder keeps a message back until the next one has passed, or Delay is over. Net only.
	FaultReorder
	// FaultDelay delays by Delay: a Net message alone; for the other classes, whose
	// order must hold, the whole mailbox waits.
	FaultDelay
	// FaultKill panics the actor between two messages. Supervision restarts it.
	FaultKill
	// FaultStall keeps the mailbox waiting for Delay without occupying a worker.
	FaultStall
	// FaultSlow makes each message cost Delay, without occupying a worker.
	FaultSlow
	// FaultWorkerStall blocks the worker in the actor's turn for Delay.
	FaultWorkerStall
	// FaultRestart replaces the actor's instance between two messages. Unlike a kill
	// it is no failure: there is no backoff, and it never leads to a give-up.
	FaultRestart
	faultKinds = iota
)

var faultNames = [faultKinds]string{
	"drop", "duplicate", "reorder", "delay", "kill", "stall", "slow", "worker_stall", "restart",
}

// String returns the name used in metrics.
func (k FaultKind) String() string {
	if int(k) < len(faultNames) {
		return faultNames[k]
	}
	return fmt.Sprintf("fault(%d)", uint8(k))
}

// Limits of an armed fault.
const (
	faultDurationDefault = time.Minute
	faultDurationMax     = time.Hour
	faultDelayMax        = time.Minute
	faultsArmedMax       = 256
)

// Fault says what to do, to which messages, how often and for how long.
type Fault struct {
	Kind FaultKind
	// Class is the message class that a drop, duplicate, reorder or delay affects. For kinds that
	// apply only to Net, the zero value (Local) means Net.
	Class Class
	// Probability per message or, for kill and the stalls, per turn, in (0, 1]. Default 1.
	Probability float64
	// Delay is the length of a delay, a stall or a slow message. Default 10 ms, at most 1 minute.
	Delay time.Duration
	// Count ends the fault after that many injections. 0 means no limit.
	Count uint64
	// Duration ends the fault. Default 1 minute, at most 1 hour.
	Duration time.Duration
	// Seed makes the choices repeatable, given the same messages. 0 is a seed like any other.
	Seed uint64
}

// ErrForbidden rejects a fault that the message class does not allow.
var ErrForbidden = errors.New("fault forbidden for the message class")

// check validates the fault and fills in defaults.
func (f *Fault) check() error {
	if int(f.Kind) >= faultKinds {
		return fmt.Errorf("%v: unknown kind", f.Kind)
	}
	if f.Class > Reliable {
		return fmt.Errorf("%v: unknown message class", f.Class)
	}
	if f.Kind <= FaultReorder {
		switch f.Class {
		case Reliable:
			return fmt.Errorf("%v of reliable messages: timers and completions are never lost, "+
				"repeated or reordered in a working node: %w", f.Kind, ErrForbidden)
		case Local, Net:
			f.Class = Net
		}
	}
	if f.Probability < 0 || f.Probability > 1 {
		return fmt.Errorf("%v: probability %v outside [0, 1]", f.Kind, f.Probability)
	}
	if f.Delay < 0 || f.Delay > faultDelayMax {
		return fmt.Errorf("%v: delay %v outside [0, %v]", f.Kind, f.Delay, faultDelayMax)
	}
	if f.Duration < 0 || f.Duration > faultDurationMax {
		return fmt.Errorf("%v: duration %v outside [0, %v]", f.Kind, f.Duration, faultDurationMax)
	}
	if f.Probability == 0 {
		f.Probability = 1
	}
	if f.Delay == 0 {
		f.Delay = 10 * time.Millisecond
	}
	if f.Duration == 0 {
		f.Duration = faultDurationDefault
	}
	return nil
}

// FaultStatus is an armed fault as an operator sees it.
type FaultStatus struct {
	ID      uint64
	Pattern string
	Fault   Fault
	// Until is when the fault expires.
	Until time.Time
	// Actors it is armed on now.
	Actors []string
	// Injected counts how often it has triggered.
	Injected uint64
	// Refused counts messages that it could not affect, such as those that cannot be cloned for a
	// duplicate.
	Refused uint64
}

// Faults arms and clears faults in the mailboxes of a live node. All methods are
// safe for any goroutine.
type Faults struct {
	sys    *System
	any    atomic.Int32 // armed faults; Spawn looks at the list only if there are some
	exempt atomic.Pointer[string]
	mu     sync.Mutex
	armed  []*armed
	last   uint64
}

func newFaults(s *System) *Faults { return &Faults{sys: s} }

// Exempt excludes the named actor, which injects the faults, from all faults.
func (f *Faults) Exempt(name string) { f.exempt.Store(&name) }

// Arm arms a fault on the actors whose names match, including actors spawned while it is armed;
// pattern is for display only. It returns [ErrNotFound] if no actor matches now, and [ErrForbidden]
// if the message class does not allow the fault. match is called under a lock and must only inspect
// the name.
func (f *Faults) Arm(pattern string, match func(name string) bool, fault Fault) (FaultStatus, error) {
	if err := fault.check(); err != nil {
		return FaultStatus{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.armed) >= faultsArmedMax {
		return FaultStatus{}, fmt.Errorf("arm %q: %d faults are armed already", pattern, len(f.armed))
	}
	f.last++
	a := &armed{
		faults: f, id: f.last, pattern: pattern, match: match, fault: fault,
		until: f.sys.clock.Now().Add(fault.Duration),
		rng:   rand.New(rand.NewPCG(fault.Seed, uint64(fault.Kind))),
		done:  make(chan struct{}),
	}
	for _, r := range f.sys.Refs() {
		if a.matches(r.name) {
			a.attach(r)
		}
	}
	if len(a.refs) == 0 {
		return FaultStatus{}, fmt.Errorf("arm %q: %w", pattern, ErrNotFound)
	}
	f.armed = append(f.armed, a)
	f.any.Add(1)
	a.end = f.sys.clock.AfterFunc(fault.Duration, func() { f.Clear(a.id) })
	f.sys.log.Warn().Uint64("fault", a.id).Stringer("kind", fault.Kind).Str("pattern", pattern).
		Int("actors", len(a.refs)).Uint64("seed", fault.Seed).Dur("duration", fault.Duration).Msg("fault armed")
	return a.status(), nil
}

// Clear ends a fault immediately and releases the messages and mailboxes that it holds. It returns
// false for an unknown ID.
func (f *Faults) Clear(id uint64) bool {
	f.mu.Lock()
	i := slices.IndexFunc(f.armed, func(a *armed) bool { return a.id == id })
	if i < 0 {
		f.mu.Unlock()
		return false
	}
	a := f.armed[i]
	f.armed = slices.Delete(f.armed, i, i+1)
	f.any.Add(-1)
	a.end.Stop()
	for _, r := range a.refs {
		a.detach(r)
	}
	st := a.status()
	f.mu.Unlock()
	a.flush()
	f.sys.log.Warn().Uint64("fault", id).Stringer("kind", a.fault.Kind).Uint64("injected", st.Injected).
		Uint64("refused", st.Refused).Msg("fault cleared")
	return true
}

// ClearAll ends all faults.
func (f *Faults) ClearAll() {
	for _, s := range f.List() {
		f.Clear(s.ID)
	}
}

// List returns the armed faults, oldest first.
func (f *Faults) List() []FaultStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make([]FaultStatus, 0, len(f.armed))
	for _, a := range f.armed {
		out = append(out, a.status())
	}
	return out
}

// spawned attaches the matching faults to a new actor.
func (f *Faults) spawned(r *Ref) {
	if f.any.Load() == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.armed {
		if a.matches(r.name) && !slices.Contains(a.refs, r) {
			a.refs = slices.DeleteFunc(a.refs, (*Ref).hasStopped)
			a.attach(r)
		}
	}
}
