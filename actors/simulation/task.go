package simulation

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"time"
)

// task is code that blocks, such as jobs of actors, on a stack of its own. It runs while
// nothing else does, from one wait to the next, so that a seed gives the same run.
type task struct {
	w      *world
	n      *node // on which it runs; nil for one of the clients
	life   int
	name   string
	writes bool // files
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// errAbandoned unwinds the stack of a task whose node has lost its power.
var errAbandoned = errors.New("abandoned")

// begin has a job that blocks run after a delay.
func (w *world) begin(n *node, name string, delay time.Duration, job func()) {
	t := &task{w: w, n: n, name: name, writes: name == "checkpoint" || name == "cleaner"}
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
	case t.writes:
		t.n.writing(func() { w.guarded(t.n, run) })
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

// endTasks lets go of tasks that have not come to their end.
func (w *world) endTasks() {
	for _, t := range w.tasks {
		t.stop()
	}
}
