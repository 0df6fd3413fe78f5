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

// task is code that blocks, such as jobs of actors, on a stack of its own. It runs while
// nothing else does, from one wait to the next, so that a seed gives the same run.
type task struct {
	w      *world
	n      *node // on which it runs; nil for one of the clients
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

// begin has a job that blocks run after a delay.
func (w *world) begin(n *node, name string, delay time.Duration, job func()) {
	t := &task{w: w, n: n, name: name, writes: writers[name]}
	if n != nil {
		t.life, t.name = n.life, n.name+"/"+name
	}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			if r := recover(); r != nil && r != errAbandoned { //nolint:errorlint // it is this very value
				panic(fmt.Errorf("%v\n%s", r, debug.Stack())) // who resumes it is of no interest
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

// sleep has the running task wait.
func (w *world) sleep(d time.Duration) {
	t := w.running
	w.sim.After(d, t.name, t.resume)
	if !t.yield(struct{}{}) {
		panic(errAbandoned)
	}
}

// await has the running task wait until cond holds; false if the time is up or ctx was
// cancelled before. A deadline by the machine's clock means nothing.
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

// awaitSignal has the running task wait for a signal; false if ctx ends before.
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

// look tells if the signal has come or the wait was cancelled.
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

// wake has the tasks go on whose waits are over. It is called after each step, and looks after some.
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

// endTasks lets go of tasks that have not come to their end.
func (w *world) endTasks() {
	for _, t := range w.tasks {
		t.stop()
	}
}
