package simulation

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/node/core"
)

// ports returns the simulated dependencies of a node.
func (n *node) ports() core.Ports {
	w := n.w
	return core.Ports{
		Work: work{n}, Peers: peers{n}, Machine: n.clock, Metrics: unread{}, Ended: n.ended,
		Logger: w.opts.Logger.With().Str("node", n.name).Logger(),
		Boot:   func() (string, time.Duration) { return n.powered.String(), w.sim.Now().Sub(n.powered) },
		Random: func(b []byte) {
			for i := range b {
				b[i] = byte(w.rng.Uint32())
			}
		},
	}
}

// unread is a metrics registry that discards everything.
type unread struct{}

func (unread) Register(prometheus.Collector) error  { return nil }
func (unread) MustRegister(...prometheus.Collector) {}
func (unread) Unregister(prometheus.Collector) bool { return true }

// work runs jobs as tasks.
type work struct{ n *node }

// Go implements runtime.Work.
func (x work) Go(name string, job func()) {
	x.n.w.begin(x.n, name, x.n.w.delay(5*time.Millisecond), func() {
		for name == "cleaner" && x.n.lagging {
			x.n.w.sleep(100 * time.Millisecond)
		}
		job()
	})
}

// Await implements runtime.Work.
func (x work) Await(ctx context.Context, done <-chan struct{}) error {
	if x.n.w.awaitSignal(ctx, done) {
		return nil
	}
	return cmp.Or(ctx.Err(), context.DeadlineExceeded)
}

// Now implements runtime.Work.
func (x work) Now() time.Time { return x.n.w.sim.Now() }

// Left implements runtime.Work.
func (x work) Left(ctx context.Context) (time.Duration, bool) { return x.n.w.left(ctx) }

func (w *world) left(ctx context.Context) (time.Duration, bool) {
	end, ok := ctx.Value(limitKey{}).(time.Time)
	if _, limit := ctx.Deadline(); !ok && limit {
		return callMost, true
	}
	return end.Sub(w.sim.Now()), ok
}

// Within implements runtime.Work.
func (x work) Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	end := x.n.w.sim.Now().Add(d)
	if outer, ok := ctx.Value(limitKey{}).(time.Time); ok && outer.Before(end) {
		end = outer
	}
	ctx, cancel := context.WithCancel(ctx)
	return limited{ctx, x.n.w, end}, cancel
}

// limited is a context that ends by the simulated clock.
type limited struct {
	context.Context //nolint:containedctx // it is one
	w               *world
	end             time.Time
}

type limitKey struct{}

// Err implements context.Context.
func (l limited) Err() error {
	if err := l.Context.Err(); err != nil || l.w.sim.Now().Before(l.end) {
		return err
	}
	return context.DeadlineExceeded
}

// Value implements context.Context. Derived contexts inherit the simulated deadline.
func (l limited) Value(key any) any {
	if key == (limitKey{}) {
		return l.end
	}
	return l.Context.Value(key)
}

// callMost is the timeout of a call, and of any context with only a real-time deadline.
const callMost = 3 * time.Second
