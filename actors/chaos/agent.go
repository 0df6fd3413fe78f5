package chaos

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
)

// Name is the agent's actor name. The agent is exempt from faults.
const Name = "chaos"

// endedMax bounds the faults that are remembered once they have ended.
const endedMax = 64

// injector carries out the faults of one kind of target.
type injector interface {
	// inject starts the fault of a validated request; rest is the target without its kind prefix.
	// It does not block.
	inject(r *Request, rest string) (injection, error)
}

// injection is an active fault. Its methods are goroutine-safe.
type injection interface {
	// struck returns how often the fault has triggered.
	struck() uint64
	// hits returns the names of the affected objects.
	hits() []string
	// end removes the fault immediately. It is called once and does not block.
	end()
}

// Fault is an active or ended fault.
type Fault struct {
	ID uint64 `json:"id"` // unique on the node
	Request
	// Hits lists the affected objects, such as actors, links or directories.
	Hits []string `json:"hits"`
	// Injected is how often the fault has triggered.
	Injected uint64    `json:"injected"`
	Began    time.Time `json:"began"` // start of the fault
	// Until is when the fault expires, or when it ended.
	Until time.Time `json:"until"`
	// Ended is why the fault ended: over (expired) or cleared. It is empty while the fault is
	// active.
	Ended string `json:"ended,omitempty"`
}

// Status lists a node's active and recently ended faults.
type Status struct {
	Active []Fault `json:"active"` // active faults, oldest first
	Ended  []Fault `json:"ended"`  // up to 64 most recently ended faults, oldest first
	// Injected is how often any fault has triggered since the node started.
	Injected uint64 `json:"injected"`
}

// entry is a fault of the agent.
type entry struct {
	fault Fault
	kind  kind
	run   injection
	timer *runtime.Timer
}

// now returns the fault with its current counters.
func (e *entry) now() Fault {
	f := e.fault
	f.Hits, f.Injected = orEmpty(e.run.hits()), e.run.struck()
	return f
}

func orEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// board is the agent's published state. It is replaced as a whole.
type board struct {
	active []*entry
	ended  []Fault
	past   map[strikes]uint64 // of ended faults
}

// strikes is the key under which triggers are counted: target kind and fault.
type strikes struct{ target, fault string }

// Agent is the actor that injects faults.
type Agent struct {
	injectors map[kind]injector
	show      *atomic.Pointer[board]
	last      *atomic.Uint64 // last fault ID; never reused, even after an actor restart
	entries   []*entry
	ended     []Fault
	past      map[strikes]uint64
}

// Messages.
type (
	// inject requests a fault.
	inject struct {
		req   Request
		reply chan<- outcome // of size 1
		done  atomic.Bool
	}
	// end requests the end of one fault, or of all if id is 0.
	end struct {
		id    uint64
		reply chan<- outcome // of size 1
		done  atomic.Bool
	}
	// over is the timer message for an expired fault.
	over struct{ id uint64 }
)

// outcome answers a request.
type outcome struct {
	fault Fault
	ended int
	err   error
}

// Fail implements runtime.Failer.
func (m *inject) Fail(err error) { m.answer(outcome{err: err}) }

func (m *inject) answer(o outcome) {
	if m.done.CompareAndSwap(false, true) {
		m.reply <- o
	}
}

// Fail implements runtime.Failer.
func (m *end) Fail(err error) { m.answer(outcome{err: err}) }

func (m *end) answer(o outcome) {
	if m.done.CompareAndSwap(false, true) {
		m.reply <- o
	}
}

// Receive implements runtime.Actor.
func (a *Agent) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case *inject:
		f, err := a.inject(ctx, m.req)
		m.answer(outcome{fault: f, err: err})
	case *end:
		n := a.clear(ctx, m.id)
		if n == 0 && m.id != 0 {
			m.answer(outcome{err: ErrNotFound})
			return
		}
		m.answer(outcome{ended: n})
	case over:
		a.end(ctx, m.id, "over")
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Started implements runtime.Starter.
func (a *Agent) Started(ctx *runtime.Context) {
	ctx.System().Faults().Exempt(ctx.Self().Name())
	if b := a.show.Load(); b != nil { // keep the history of the previous instance
		a.ended, a.past = slices.Clone(b.ended), b.past
	}
	a.publish()
}

// Stopping implements runtime.Stopper. It clears all faults.
func (a *Agent) Stopping(ctx *runtime.Context) { a.clear(ctx, 0) }

// Abandon implements runtime.Abandoner.
func (a *Agent) Abandon(ctx *runtime.Context, _ error) { a.clear(ctx, 0) }

func (a *Agent) inject(ctx *runtime.Context, r Request) (Fault, error) {
	if err := r.check(); err != nil {
		return Fault{}, err
	}
	if len(a.entries) >= activeMax {
		return Fault{}, refuse("%d faults are active already, which is the limit; clear one first", len(a.entries))
	}
	for r.Seed == 0 {
		r.Seed = ctx.Rand().Uint64()
	}
	k, rest := r.kindOf()
	by := a.injectors[k]
	if by == nil {
		return Fault{}, refuse("this node has no %s target for fault injection", k)
	}
	run, err := by.inject(&r, rest)
	if err != nil {
		return Fault{}, err
	}
	now := ctx.Now()
	e := &entry{kind: k, run: run, fault: Fault{
		ID: a.last.Add(1), Request: r, Began: now, Until: now.Add(time.Duration(r.For)),
	}}
	e.timer = ctx.NewTimer(over{e.fault.ID})
	e.timer.Reset(time.Duration(r.For))
	a.entries = append(a.entries, e)
	a.publish()
	f := e.now()
	ctx.Logger().Warn().Uint64("fault", f.ID).Str("target", r.Target).Str("kind", r.Fault).Dur("duration", time.Duration(r.For)).
		Uint64("seed", r.Seed).Int("hits", len(f.Hits)).Msg("chaos fault started")
	return f, nil
}

// clear ends one fault, or all if id is 0, and returns how many.
func (a *Agent) clear(ctx *runtime.Context, id uint64) int {
	n := 0
	for _, e := range slices.Clone(a.entries) {
		if id == 0 || e.fault.ID == id {
			a.end(ctx, e.fault.ID, "cleared")
			n++
		}
	}
	return n
}

func (a *Agent) end(ctx *runtime.Context, id uint64, why string) {
	i := slices.IndexFunc(a.entries, func(e *entry) bool { return e.fault.ID == id })
	if i < 0 {
		return
	}
	e := a.entries[i]
	a.entries = slices.Delete(a.entries, i, i+1)
	e.timer.Stop()
	hits := orEmpty(e.run.hits())
	e.run.end()
	f := e.fault
	f.Hits, f.Injected, f.Ended, f.Until = hits, e.run.struck(), why, ctx.Now()
	a.ended = append(a.ended, f)
	a.ended = a.ended[max(0, len(a.ended)-endedMax):]
	past := make(map[strikes]uint64, len(a.past)+1)
	maps.Copy(past, a.past)
	past[strikes{e.kind.String(), f.Fault}] += f.Injected
	a.past = past
	a.publish()
	ctx.Logger().Warn().Uint64("fault", f.ID).Str("target", f.Target).Str("kind", f.Fault).Str("why", why).
		Uint64("seed", f.Seed).Uint64("injected", f.Injected).Msg("chaos fault ended")
}

func (a *Agent) publish() {
	a.show.Store(&board{active: slices.Clone(a.entries), ended: slices.Clone(a.ended), past: a.past})
}

// status describes the board.
func (b *board) status() Status {
	s := Status{Active: []Fault{}, Ended: []Fault{}}
	if b == nil {
		return s
	}
	for _, e := range b.active {
		s.Active = append(s.Active, e.now())
	}
	s.Ended = append(s.Ended, b.ended...)
	for _, n := range b.counts() {
		s.Injected += n
	}
	slices.SortFunc(s.Active, func(x, y Fault) int { return cmp.Compare(x.ID, y.ID) })
	return s
}

// counts returns the trigger counts of all faults, active or ended.
func (b *board) counts() map[strikes]uint64 {
	out := make(map[strikes]uint64)
	if b == nil {
		return out
	}
	maps.Copy(out, b.past)
	for _, e := range b.active {
		out[strikes{e.kind.String(), e.fault.Fault}] += e.run.struck()
	}
	return out
}
