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
	"chronik/cluster/topicconfig"
)

// Options configure an [Actor].
type Options struct {
	// Interval is the time between two passes; 0 means 30 s.
	Interval time.Duration
	Image    func() *metafsm.Image
	Table    *partition.Table
	Metrics  *Metrics
	// ProducerExpiration is how long an idempotent producer may be idle before its state expires
	// (producer.id.expiration.ms); 0 means one day.
	ProducerExpiration time.Duration
	// ProducerInterval is the time between two checks for expired producers; 0 means ten minutes.
	ProducerInterval time.Duration
	// IdleLimit reports whether a local shard has producers to expire, and returns the cutoff time.
	// Producers expire if they last wrote before beforeMs (Unix milliseconds), or before latestMs
	// if producer state exceeds its memory limit. If nil, producers never expire.
	IdleLimit func(shardID uint64, beforeMs, latestMs int64) (int64, bool)
	// ForgetAborted is the number of a partition's aborted transactions whose records compaction
	// must have removed before an entry is proposed to drop their state; 0 means 1,024.
	ForgetAborted int
	// Dynamic returns the node's dynamic settings, which take precedence; nil means none. Send
	// [Reconfigured] when they change.
	Dynamic func() topicconfig.Dynamic
	// Settled reports whether the wall clock is reliable enough for time-based deletion; nil means
	// always.
	Settled func() bool
	// Go runs a pass; nil starts a goroutine. Simulations run it themselves.
	Go func(pass func())
}

// minProducerIdle is the minimum time for which a producer's state is kept. By default, clients
// retry a batch for two minutes.
const minProducerIdle = 15 * time.Minute

// clockPollInterval is the time between two checks whether the wall clock has become reliable.
const clockPollInterval = time.Second

type (
	tick         struct{}
	finished     struct{}
	producerTick struct{}
	expired      struct{}
)

// Actor runs retention passes, one at a time. It uses its own goroutine, because finding a
// segment's age may read its index.
type Actor struct {
	opts   Options
	passes schedule
	expiry *runtime.Timer
	// settled records whether the wall clock was reliable at the last producer check.
	settled bool
	ctx     context.Context //nolint:containedctx // cancels the running pass
	cancel  context.CancelFunc
}

// New returns a new instance of the actor.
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
	if opts.Dynamic == nil {
		opts.Dynamic = noSettings
	}
	a := &Actor{opts: opts}
	a.passes.interval = func() time.Duration { return opts.Dynamic().RetentionCheck.Or(opts.Interval) }
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.passes.timer = ctx.NewTimer(tick{})
	a.passes.wait(unlimited)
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
			a.passes.timer.Reset(clockPollInterval)
			return
		}
		a.passes.begin()
		now, self := ctx.Now().UnixMilli(), ctx.Self()
		a.opts.Go(func() {
			a.pass(now)
			self.Send(finished{})
		})
	case finished:
		a.passes.wait(unlimited)
	case Reconfigured:
		a.passes.reconfigured()
	case producerTick:
		// A producer that wrote while the clock was unreliable appears to have been idle since
		// before then, but may still retry a batch.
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

// enforce proposes the removal of a partition's expired records and aborted-transaction state, if
// this node leads it.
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

// expire proposes the expiry of idle producers to each shard that this node leads (R5). A shard
// without idle producers gets no entry.
func (a *Actor) expire(now time.Time) {
	before := now.Add(-a.opts.Dynamic().ProducerExpiration.Or(a.opts.ProducerExpiration)).UnixMilli()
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

// outcomes counts the results of one kind of proposal.
type outcomes struct{ applied, refused prometheus.Counter }

// OpDone implements commit.Completer.
func (o *outcomes) OpDone(op *commit.Op) {
	if op.Result.Err == nil && op.Result.Code.Success() {
		o.applied.Inc()
		return
	}
	o.refused.Inc()
}
