package repair

import (
	"context"
	"errors"
	"time"

	"chronik/actors/runtime"
)

// Target is a partition of a shard replica on this node.
type Target struct{ Shard, Partition uint64 }

// Options configure an [Actor].
type Options struct {
	// Damaged returns the partitions with known corruption. It is called on the actor's turn.
	Damaged func() []Target
	// Publish announces the result of Damaged to this node and its peers. It is called on the
	// actor's turn.
	Publish func(damaged []Target)
	// Repair rebuilds a partition from other replicas, or returns [ErrNoOtherReplica]. It blocks
	// and is called through Run.
	Repair func(ctx context.Context, t Target) error
	// Run runs a job outside the actor; nil means a new goroutine.
	Run     func(job func())
	Metrics *Metrics
}

// Found signals that corruption was detected on the node.
type Found struct{}

type (
	scanDue    struct{}
	repairDone struct {
		by     *Actor
		target Target
		err    error
	}
)

const (
	// scanInterval is the time between two scans for corrupt partitions, in case a Found message
	// was lost.
	scanInterval = 10 * time.Second
	// retryMin and retryMax bound the exponential backoff after a failed attempt.
	retryMin = time.Second
	retryMax = time.Minute
)

// attempt is the backoff state of a partition whose repair failed.
type attempt struct {
	next  time.Time
	pause time.Duration
}

// Actor repairs corrupt partitions, one at a time. It holds no essential state: each scan queries
// the corrupt partitions again.
type Actor struct {
	opts   Options
	self   *runtime.Ref
	timer  *runtime.Timer
	busy   bool
	failed map[Target]attempt
	ctx    context.Context //nolint:containedctx // cancels the running job
	cancel context.CancelFunc
}

// New returns a new instance of the actor.
func New(opts Options) *Actor {
	if opts.Run == nil {
		opts.Run = func(job func()) { go job() }
	}
	a := &Actor{opts: opts, failed: make(map[Target]attempt)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.timer = ctx.NewTimer(scanDue{})
	a.timer.Reset(0)
}

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) { a.cancel() }

// Abandon implements runtime.Abandoner.
func (a *Actor) Abandon(*runtime.Context, error) { a.cancel() }

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case Found, scanDue:
	case *repairDone:
		if m.by != a {
			return // from a previous instance
		}
		a.done(ctx, m)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer. It runs one scan for all messages of a turn.
func (a *Actor) Drained(ctx *runtime.Context) {
	damaged := a.opts.Damaged()
	a.opts.Publish(damaged)
	a.forget(damaged)
	wait := scanInterval
	for _, t := range damaged {
		if a.busy {
			break
		}
		left := a.failed[t].next.Sub(ctx.Steady())
		if left <= 0 {
			a.start(t)
			break
		}
		wait = min(wait, left)
	}
	a.timer.Reset(wait)
}

// forget drops the backoff state of partitions that are intact or no longer hosted.
func (a *Actor) forget(damaged []Target) {
	if len(a.failed) == 0 {
		return
	}
	kept := make(map[Target]attempt, len(a.failed))
	for _, t := range damaged {
		if f, ok := a.failed[t]; ok {
			kept[t] = f
		}
	}
	a.failed = kept
}

func (a *Actor) start(t Target) {
	a.busy = true
	self, mend, ctx := a.self, a.opts.Repair, a.ctx
	a.opts.Run(func() {
		self.Send(&repairDone{by: a, target: t, err: mend(ctx, t)})
	})
}

func (a *Actor) done(ctx *runtime.Context, m *repairDone) {
	a.busy = false
	log := ctx.Logger().With().Uint64("shard", m.target.Shard).Uint64("partition_id", m.target.Partition).Logger()
	if m.err == nil {
		delete(a.failed, m.target)
		a.opts.Metrics.repaired.Inc()
		log.Info().Msg("corrupt partition repaired")
		return
	}
	if errors.Is(m.err, context.Canceled) {
		return
	}
	a.opts.Metrics.failures.Inc()
	f := a.failed[m.target]
	f.pause = min(max(2*f.pause, retryMin), retryMax)
	f.next = ctx.Steady().Add(f.pause)
	a.failed[m.target] = f
	log.Warn().Err(m.err).Dur("retry_in", f.pause).Msg("partition repair failed; retrying")
}
