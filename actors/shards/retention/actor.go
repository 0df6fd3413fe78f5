package retention

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
)

// Options configure an [Actor].
type Options struct {
	// Interval is the time between two passes; 0 means 30 s.
	Interval time.Duration
	Image    func() *metafsm.Image
	Table    *partition.Table
	Metrics  *Metrics
	// ProducerExpiration is how long an idempotent producer may be silent
	// before it is forgotten (producer.id.expiration.ms); 0 means one day.
	ProducerExpiration time.Duration
	// ProducerInterval is the time between two looks for such producers; 0
	// means ten minutes.
	ProducerInterval time.Duration
	// IdleLimit tells if a local shard has producers to forget: those that wrote last
	// before beforeMs, in ms since 1970, or even before latestMs if they take more memory
	// than they should. It returns the time before which they did. nil: no producer is
	// ever forgotten.
	IdleLimit func(shardID uint64, beforeMs, latestMs int64) (int64, bool)
	// ForgetAborted is for how many aborted transactions of a partition, whose records
	// compaction has removed, it is worth an entry to have them forgotten; 0 means 1,024.
	ForgetAborted int
	// Settled tells if the time of day is known well enough to delete for it; nil: always.
	Settled func() bool
	// Go runs a pass; nil starts a goroutine. Simulations run it themselves.
	Go func(pass func())
}

// minProducerIdle is how long a producer is remembered in any case. Clients repeat a batch
// for two minutes unless they are told otherwise.
const minProducerIdle = 15 * time.Minute

// clockPollInterval is the time between two looks whether the time of day is known.
const clockPollInterval = time.Second

type (
	tick         struct{}
	finished     struct{}
	producerTick struct{}
	expired      struct{}
)

// Actor runs retention passes, one at a time, on a goroutine that it owns:
// looking for the age of a segment may read its index.
type Actor struct {
	opts   Options
	timer  *runtime.Timer
	expiry *runtime.Timer
	// settled tells if the time was known when producers were looked at last.
	settled bool
	ctx     context.Context //nolint:containedctx // ends the pass under way
	cancel  context.CancelFunc
}

// New creates the actor; it is the actor's producer.
func New(opts Options) *Actor {
	opts.Interval = cmp.Or(opts.Interval, 30*time.Second)
	opts.ProducerExpiration = cmp.Or(opts.ProducerExpiration, 24*time.Hour)
	opts.ProducerInterval = cmp.Or(opts.ProducerInterval, 10*time.Minute)
	opts.ForgetAborted = cmp.Or(opts.ForgetAborted, 1024)
	if opts.Go == nil {
		opts.Go = func(pass func()) { go pass() }
	}
	if opts.Settled == nil {
		opts.Settled = func() bool { return true }
	}
	a := &Actor{opts: opts}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.timer = ctx.NewTimer(tick{})
	a.timer.Reset(a.opts.Interval)
	a.expiry = ctx.NewTimer(producerTick{})
	a.settled = a.opts.Settled()
	if a.opts.IdleLimit != nil {
		a.expiry.Reset(a.opts.ProducerInterval)
	}
}

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) { a.cancel() }

// Abandon implements runtime.Abandoner: the next instance begins a pass of its own.
func (a *Actor) Abandon(*runtime.Context, error) { a.cancel() }

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case tick:
		if !a.opts.Settled() {
			a.timer.Reset(clockPollInterval)
			return
		}
		now, self := ctx.Now().UnixMilli(), ctx.Self()
		a.opts.Go(func() {
			a.pass(now)
			self.Send(finished{})
		})
	case finished:
		a.timer.Reset(a.opts.Interval)
	case producerTick:
		// Who wrote while the time was not known seems to have been silent since before
		// then, and may still send something again.
		known := a.settled
		if a.settled = a.opts.Settled(); !known || !a.settled {
			a.expiry.Reset(a.opts.ProducerInterval)
			return
		}
		now, self := ctx.Now(), ctx.Self()
		a.opts.Go(func() {
			a.expire(now)
			self.Send(expired{})
		})
	case expired:
		a.expiry.Reset(a.opts.ProducerInterval)
	default:
		ctx.Logger().Error().Type("message", m).Msg("bug: unknown message")
	}
}

func (a *Actor) pass(nowMs int64) {
	for t := range a.opts.Image().Topics() {
		for i := range t.Partitions {
			if a.ctx.Err() != nil {
				return
			}
			a.enforce(t, &t.Partitions[i], nowMs)
		}
	}
}

// enforce proposes what may go of a partition, if this node leads it.
func (a *Actor) enforce(t *metafsm.Topic, p *metafsm.Partition, nowMs int64) {
	h := a.opts.Table.Get(p.ID)
	if h == nil || !h.Role.Load().Ready {
		return
	}
	l := h.Log()
	if l == nil {
		return
	}
	v := l.View()
	if n, below := v.Forgettable(); n >= a.opts.ForgetAborted {
		h.Queue.Send(&commit.Op{Partition: p.ID, Control: entry.ForgetAborted{Partition: p.ID, Below: below}, Done: &a.opts.Metrics.forgot})
	}
	if !t.Config.Deletes() {
		return
	}
	start := v.RetentionStart(nowMs, t.Config.RetentionMs, t.Config.RetentionBytes)
	if start <= v.LogStart() {
		return
	}
	h.Queue.Send(&commit.Op{
		Partition: p.ID, Control: entry.AdvanceLogStart{Partition: p.ID, Offset: start}, Done: &a.opts.Metrics.advanced,
	})
}

// expire proposes that the shards that this node leads forget the producers
// that were silent for long (R5). A shard without any gets no entry.
func (a *Actor) expire(now time.Time) {
	before := now.Add(-a.opts.ProducerExpiration).UnixMilli()
	latest := max(before, now.Add(-minProducerIdle).UnixMilli())
	asked := make(map[uint64]bool)
	for t := range a.opts.Image().Topics() {
		for i := range t.Partitions {
			h := a.opts.Table.Get(t.Partitions[i].ID)
			if h == nil || asked[h.Shard] || !h.Role.Load().Ready {
				continue
			}
			asked[h.Shard] = true
			if a.ctx.Err() != nil {
				return
			}
			if limit, any := a.opts.IdleLimit(h.Shard, before, latest); any {
				h.Queue.Send(&commit.Op{Control: entry.ExpireProducers{BeforeMs: limit}, Done: &a.opts.Metrics.expired})
			}
		}
	}
}

// Metrics of retention.
type Metrics struct{ advanced, expired, forgot outcomes }

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "retention", Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	refused := counter("refused_total", "Retention and expiry proposals that were not applied. A later pass retries them.")
	return &Metrics{
		advanced: outcomes{counter("advanced_total", "Times retention advanced a partition's log start offset."), refused},
		expired:  outcomes{counter("producer_expiries_total", "Times a shard expired the state of idle producers."), refused},
		forgot:   outcomes{counter("aborted_expiries_total", "Times a compacted partition dropped the state of aborted transactions whose records were removed."), refused},
	}
}

// outcomes counts what became of one kind of proposals.
type outcomes struct{ applied, refused prometheus.Counter }

// OpDone implements commit.Completer.
func (o *outcomes) OpDone(op *commit.Op) {
	if op.Result.Err == nil && op.Result.Code.Success() {
		o.applied.Inc()
		return
	}
	o.refused.Inc()
}
