package chaos

import (
	"path"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
)

// connections injects into client connections.
type connections struct{ faults *conn.Faults }

type connInjection struct{ rule *conn.InjectedFault }

func (c connections) inject(r *Request, rest string) (injection, error) {
	f := conn.Fault{Probability: r.Probability, Count: r.Count, Seed: r.Seed, Match: func(client string) bool {
		ok, _ := path.Match(rest, client)
		return ok || rest == "" || rest == client
	}}
	switch r.Fault {
	case Kill:
		f.Kill = true
	case Stall:
		f.Delay = time.Duration(r.For)
	case Slow:
		f.Delay = time.Duration(r.Delay)
	}
	return connInjection{c.faults.Inject(f)}, nil
}

func (i connInjection) struck() uint64 { return i.rule.Struck() }
func (i connInjection) hits() []string { return i.rule.Clients() }
func (i connInjection) end()           { i.rule.Remove() }

// credits squeezes credits.
type credits struct{ all func() []*runtime.Credits }

type squeeze struct {
	names   []string
	restore []func()
}

func (c credits) inject(r *Request, rest string) (injection, error) {
	s := new(squeeze)
	var known []string
	for _, one := range c.all() {
		known = append(known, one.Name())
		ok, _ := path.Match(rest, one.Name())
		if ok || rest == "" || rest == one.Name() {
			s.names = append(s.names, "credits/"+one.Name())
			s.restore = append(s.restore, one.Squeeze(one.Capacity()/100*int64(r.Percent)))
		}
	}
	if len(s.names) == 0 {
		return nil, refuse("there are no credits named %q; valid names are %q", rest, known)
	}
	return s, nil
}

func (s *squeeze) struck() uint64 { return uint64(len(s.names)) }
func (s *squeeze) hits() []string { return s.names }

func (s *squeeze) end() {
	for _, f := range s.restore {
		f()
	}
}

// Process injects faults into the process itself. Its methods may block.
type Process interface {
	// Kill terminates the process immediately, like SIGKILL.
	Kill() error
	// Pause suspends all threads for d and returns when they resume.
	Pause(d time.Duration) error
}

// process injects into the process and its clock.
type process struct {
	port  Process
	clock *Clock
}

type processInjection struct {
	done  atomic.Uint64
	undo  func()
	timer *time.Timer
}

func (p process) inject(r *Request, _ string) (injection, error) {
	i := new(processInjection)
	switch r.Fault {
	case ClockJump:
		if p.clock == nil {
			return nil, refuse("this node's clock does not support clock-jump")
		}
		i.undo = p.clock.Jump(time.Duration(r.By))
		i.done.Store(1)
	case Kill:
		i.run(r, p.port.Kill)
	case Pause:
		i.run(r, func() error { return p.port.Pause(time.Duration(r.For)) })
	}
	return i, nil
}

// run delays f so that the response can be sent first. The trigger is counted before f runs,
// because the fault may have expired when the process resumes.
func (i *processInjection) run(r *Request, f func() error) {
	i.timer = time.AfterFunc(min(answerTime, time.Duration(r.For)/2), func() {
		i.done.Store(1)
		if f() != nil {
			i.done.Store(0)
		}
	})
}

// answerTime is the time allowed for the response before a process fault takes effect.
const answerTime = 100 * time.Millisecond

func (i *processInjection) struck() uint64 { return i.done.Load() }
func (i *processInjection) hits() []string { return []string{"process"} }

func (i *processInjection) end() {
	if i.timer != nil {
		i.timer.Stop()
	}
	if i.undo != nil {
		i.undo()
	}
}

// Clock is the system clock with an injectable offset. It implements [runtime.Clock] and
// [runtime.Monotonic]: timers are not affected by jumps. All methods are goroutine-safe.
type Clock struct {
	base   time.Time
	offset atomic.Int64
}

// NewClock returns a clock without an offset.
func NewClock() *Clock { return &Clock{base: time.Now()} }

// Now returns the current time plus the offset.
func (c *Clock) Now() time.Time {
	now := time.Now()
	if by := c.offset.Load(); by != 0 {
		return now.Round(0).Add(time.Duration(by)) // strips the monotonic reading
	}
	return now
}

// Elapsed implements [runtime.Monotonic].
func (c *Clock) Elapsed() time.Duration { return time.Since(c.base) }

// AfterFunc implements [runtime.Clock].
func (c *Clock) AfterFunc(d time.Duration, f func()) runtime.ClockTimer { return time.AfterFunc(d, f) }

// Jump moves the clock by d. The returned function moves it back, once.
func (c *Clock) Jump(d time.Duration) (back func()) {
	c.offset.Add(int64(d))
	return sync.OnceFunc(func() { c.offset.Add(-int64(d)) })
}
