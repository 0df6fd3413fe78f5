package simulation

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"
)

// task runs blocking code, such as an actor's job, as a coroutine. It runs exclusively, from one
// wait to the next, which keeps a run deterministic.
type task struct {
	w      *world
	n      *node // the node that runs it; nil for a client
	life   int
	name   string
	writes writes
	done   bool
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// errAbandoned unwinds the stack of a task whose node has lost its power.
var errAbandoned = errors.New("abandoned")

// begin starts a blocking job after a delay.
func (w *world) begin(n *node, name string, delay time.Duration, job func()) {
	t := &task{w: w, n: n, name: name, writes: writers[name]}
	if n != nil {
		t.life, t.name = n.life, n.name+"/"+name
	}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			if r := recover(); r != nil && r != errAbandoned { //nolint:errorlint // it is this very value
				panic(fmt.Errorf("%v\n%s", r, debug.Stack())) // the task's stack matters, not the resumer's
			}
		}()
		job()
		t.done = true
	})
	w.tasks = append(w.tasks, t)
	w.sim.After(delay, t.name, t.resume)
}

// resume runs a task up to its next wait.
func (t *task) resume() {
	w := t.w
	if w.err != nil || t.n != nil && t.n.life != t.life {
		t.stop()
		return
	}
	run := func() {
		w.running = t
		t.next()
		w.running = nil
	}
	switch {
	case t.n == nil:
		run()
	case t.writes == mayBeRefused:
		t.n.writing(func() { w.guarded(t.n, run) })
	case t.writes == mustBeTaken:
		t.n.powerMayFail(run)
	default:
		w.guarded(t.n, run)
	}
}

// sleep suspends the running task for d.
func (w *world) sleep(d time.Duration) {
	t := w.running
	w.sim.After(d, t.name, t.resume)
	if !t.yield(struct{}{}) {
		panic(errAbandoned)
	}
}

// await suspends the running task until cond holds. It returns false on timeout or cancellation.
// Real-time deadlines of ctx are ignored.
func (w *world) await(ctx context.Context, most time.Duration, cond func() bool) bool {
	end := w.sim.Now().Add(most)
	if limit, ok := ctx.Value(limitKey{}).(time.Time); ok && limit.Before(end) {
		end = limit
	}
	for pause := time.Millisecond; !cond(); pause = min(2*pause, 50*time.Millisecond) {
		if !w.sim.Now().Before(end) || errors.Is(ctx.Err(), context.Canceled) {
			return false
		}
		w.sleep(min(pause, end.Sub(w.sim.Now())))
	}
	return true
}

// waiter is a task that waits for a signal.
type waiter struct {
	t      *task
	ctx    context.Context //nolint:containedctx // ends the wait
	signal <-chan struct{}
	came   bool
	over   bool
}

// awaitSignal suspends the running task until the signal arrives. It returns false if ctx ends
// first.
func (w *world) awaitSignal(ctx context.Context, signal <-chan struct{}) bool {
	x := &waiter{t: w.running, ctx: ctx, signal: signal}
	if x.look() {
		return x.came
	}
	if left, limited := w.left(ctx); limited {
		w.sim.After(left, x.t.name, func() {
			if !x.over {
				x.over = true
				x.t.resume()
			}
		})
	}
	w.waiters = append(w.waiters, x)
	if !x.t.yield(struct{}{}) {
		panic(errAbandoned)
	}
	return x.came
}

// look reports whether the signal has arrived or the wait was canceled.
func (x *waiter) look() bool {
	select {
	case <-x.signal:
		x.came, x.over = true, true
	default:
		select {
		case <-x.ctx.Done():
			x.over = true
		default:
		}
	}
	return x.over
}

// wake resumes the tasks whose waits are over. It is called after each step and checks every
// eighth.
func (w *world) wake() {
	if w.sim.Steps()%8 != 0 {
		return
	}
	w.waiters = slices.DeleteFunc(w.waiters, func(x *waiter) bool {
		if x.over || x.t.n != nil && x.t.n.life != x.t.life {
			return true
		}
		if x.look() {
			w.sim.After(w.delay(time.Millisecond), x.t.name, x.t.resume)
		}
		return x.over
	})
}

// endTasks stops all unfinished tasks.
func (w *world) endTasks() {
	for _, t := range w.tasks {
		t.stop()
	}
}
