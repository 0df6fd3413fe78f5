package chaos

import (
	"context"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/runtime"
)

// Client sends requests to the agent. Its methods are goroutine-safe and must not be called from an
// actor.
type Client struct {
	ref  *runtime.Ref
	show atomic.Pointer[board]
	last atomic.Uint64
}

// Start spawns the node's agent.
func Start(system *runtime.System, parts Parts, reg prometheus.Registerer) (*Client, error) {
	return start(system, parts.injectors(system), reg)
}

func start(system *runtime.System, injectors map[kind]injector, reg prometheus.Registerer) (*Client, error) {
	c := new(Client)
	var err error
	c.ref, err = system.Spawn(runtime.Props{Name: Name, New: func() runtime.Actor {
		return &Agent{injectors: injectors, show: &c.show, last: &c.last}
	}})
	if err != nil {
		return nil, err
	}
	if reg != nil {
		err = reg.Register(newCollector(&c.show))
	}
	return c, err
}

// Inject starts a fault. The error is a [*Refusal] if retrying would not help.
func (c *Client) Inject(ctx context.Context, r Request) (Fault, error) {
	reply := make(chan outcome, 1)
	c.ref.Send(&inject{req: r, reply: reply})
	o, err := await(ctx, reply)
	return o.fault, err
}

// Clear ends a fault immediately. It returns [ErrNotFound] if the fault is not active.
func (c *Client) Clear(ctx context.Context, id uint64) error {
	if id == 0 {
		return ErrNotFound
	}
	reply := make(chan outcome, 1)
	c.ref.Send(&end{id: id, reply: reply})
	_, err := await(ctx, reply)
	return err
}

// ClearAll ends all faults immediately and returns their number.
func (c *Client) ClearAll(ctx context.Context) (int, error) {
	reply := make(chan outcome, 1)
	c.ref.Send(&end{reply: reply})
	o, err := await(ctx, reply)
	return o.ended, err
}

// Status returns the active and recently ended faults.
func (c *Client) Status() Status { return c.show.Load().status() }

func await(ctx context.Context, reply <-chan outcome) (outcome, error) {
	select {
	case o := <-reply:
		return o, o.err
	case <-ctx.Done():
		return outcome{}, context.Cause(ctx)
	}
}

// collector exports the fault counters as metrics.
type collector struct {
	show             *atomic.Pointer[board]
	active, injected *prometheus.Desc
}

func newCollector(show *atomic.Pointer[board]) *collector {
	return &collector{
		show:     show,
		active:   prometheus.NewDesc("chronik_chaos_faults_active", "Injected faults that are currently active on this node.", nil, nil),
		injected: prometheus.NewDesc("chronik_chaos_injected_total", "Times an injected fault was triggered, by target kind and fault.", []string{"target", "fault"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.active
	ch <- c.injected
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	b := c.show.Load()
	n := 0
	if b != nil {
		n = len(b.active)
	}
	ch <- prometheus.MustNewConstMetric(c.active, prometheus.GaugeValue, float64(n))
	for k, n := range b.counts() {
		ch <- prometheus.MustNewConstMetric(c.injected, prometheus.CounterValue, float64(n), k.target, k.fault)
	}
}
