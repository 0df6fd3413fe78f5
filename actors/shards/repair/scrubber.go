package repair

import (
	"cmp"
	"context"
	"errors"
	"time"

	"chronik/actors/runtime"
	"chronik/wal/partlog"
)

// ScrubOptions configure a [Scrubber].
type ScrubOptions struct {
	// Interval is the time from the start of one pass to the next; 0 means 7 days. If a pass takes
	// longer, the next one starts after Delay.
	Interval time.Duration
	// Delay is the time from startup to the first pass; 0 means 1% of Interval.
	Delay time.Duration
	// Partitions returns the local partitions. It is called on the actor's turn.
	Partitions func() []Target
	// Verify reads and checks a partition's files at a limited rate. It blocks and is called
	// through Run. The log itself reports any corruption.
	Verify func(ctx context.Context, t Target) (partlog.Verified, error)
	// Fatal stops the node after a failed fsync (R12).
	Fatal func(error)
	// Run runs a job outside the actor; nil means a new goroutine.
	Run     func(job func())
	Metrics *Metrics
}

type (
	passDue  struct{}
	verified struct {
		by     *Scrubber
		target Target
		found  partlog.Verified
		err    error
	}
)

// Scrubber verifies the files of all partitions, one at a time, in repeated passes. Verify controls
// the rate.
type Scrubber struct {
	opts   ScrubOptions
	self   *runtime.Ref
	timer  *runtime.Timer
	queue  []Target // left in this pass
	began  time.Time
	ctx    context.Context //nolint:containedctx // cancels the running job
	cancel context.CancelFunc
}

// NewScrubber returns a new instance of the actor.
func NewScrubber(opts ScrubOptions) *Scrubber {
	opts.Interval = cmp.Or(opts.Interval, 7*24*time.Hour)
	opts.Delay = cmp.Or(opts.Delay, opts.Interval/100)
	if opts.Run == nil {
		opts.Run = func(job func()) { go job() }
	}
	s := &Scrubber{opts: opts}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Started implements runtime.Starter.
func (s *Scrubber) Started(ctx *runtime.Context) {
	s.self = ctx.Self()
	s.timer = ctx.NewTimer(passDue{})
	s.timer.Reset(s.opts.Delay)
}

// Stopping implements runtime.Stopper.
func (s *Scrubber) Stopping(*runtime.Context) { s.cancel() }

// Abandon implements runtime.Abandoner.
func (s *Scrubber) Abandon(*runtime.Context, error) { s.cancel() }

// Receive implements runtime.Actor.
func (s *Scrubber) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case passDue:
		s.begin(ctx)
	case *verified:
		if m.by == s {
			s.done(ctx, m)
		}
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// begin starts a pass. The clock selects the first partition, so that a node that restarts often
// does not always check the same ones.
func (s *Scrubber) begin(ctx *runtime.Context) {
	s.began = ctx.Steady()
	all := s.opts.Partitions()
	if n := len(all); n > 0 {
		at := int(s.began.Unix()/3600) % n
		s.queue = append(append([]Target(nil), all[at:]...), all[:at]...)
	}
	s.next(ctx)
}

func (s *Scrubber) next(ctx *runtime.Context) {
	if len(s.queue) == 0 {
		s.opts.Metrics.lastPass.Set(float64(ctx.Now().Unix()))
		s.timer.Reset(max(s.opts.Interval-ctx.Steady().Sub(s.began), s.opts.Delay))
		return
	}
	t := s.queue[0]
	s.queue = s.queue[1:]
	self, verify, stop := s.self, s.opts.Verify, s.ctx
	s.opts.Run(func() {
		found, err := verify(stop, t)
		self.Send(&verified{by: s, target: t, found: found, err: err})
	})
}

func (s *Scrubber) done(ctx *runtime.Context, m *verified) {
	s.opts.Metrics.scrubBytes.Add(float64(m.found.Bytes))
	s.opts.Metrics.scrubIndexes.Add(float64(m.found.Indexes))
	switch {
	case errors.Is(m.err, partlog.ErrSync):
		s.opts.Fatal(m.err)
		return
	case errors.Is(m.err, partlog.ErrClosed), errors.Is(m.err, partlog.ErrDropped), errors.Is(m.err, context.Canceled):
	case m.err != nil:
		s.opts.Metrics.scrubErrors.Inc()
		ctx.Logger().Warn().Err(m.err).Uint64("shard", m.target.Shard).Uint64("partition_id", m.target.Partition).
			Msg("partition scrub failed; retrying in the next pass")
	default:
		s.opts.Metrics.scrubbed.Inc()
		if m.found.Damage != nil {
			s.opts.Metrics.scrubDamage.Inc()
		}
	}
	s.next(ctx)
}
