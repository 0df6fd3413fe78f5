package mover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// Options configure an [Actor].
type Options struct {
	Source Source
	Target Target
	// Propose proposes a metadata command and waits for its result. A rejection is an error.
	Propose func(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error)
	// BytesPerSecond limits the combined import rate of all unsealed moves to this node's shards; 0
	// means 64 MiB.
	BytesPerSecond int64
	// ChunkBytes is the size of one pull and import; 0 means a quarter of BytesPerSecond, clamped
	// to between 64 KiB and 1 MiB.
	ChunkBytes int
	// Concurrency is the number of moves that run at the same time; 0 means 2.
	Concurrency int
	// Progress receives the status of the moves; nil discards it.
	Progress *Progress
	// Run runs a job outside the actor; nil means a new goroutine.
	Run func(job func())
	// Resume is called when an instance starts and must send it the current state, because a
	// restarted instance has missed earlier events.
	Resume func(self *runtime.Ref)
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	o.BytesPerSecond = cmp.Or(o.BytesPerSecond, 64<<20)
	if o.ChunkBytes == 0 {
		o.ChunkBytes = chunkBytes(o.BytesPerSecond)
	}
	o.Concurrency = cmp.Or(o.Concurrency, 2)
	if o.Progress == nil {
		o.Progress = new(Progress)
	}
	if o.Run == nil {
		o.Run = func(job func()) { go job() }
	}
}

func chunkBytes(perSecond int64) int { return int(min(max(perSecond/4, 64<<10), 1<<20)) }

type (
	stepDone struct {
		id  uint64 // the partition's new id
		out outcome
		err error
	}
	wakeDue struct{}
)

// MessageClass implements runtime.Classed: a completion.
func (*stepDone) MessageClass() runtime.Class { return runtime.Reliable }

const (
	// stepTimeout bounds one step.
	stepTimeout = 30 * time.Second
	// retryPause is the delay after a failed step.
	retryPause = 250 * time.Millisecond
)

// Actor moves partitions to the shards that this node leads.
type Actor struct {
	opts  Options
	self  *runtime.Ref
	timer *runtime.Timer
	image *metafsm.Image
	leads map[uint64]bool
	busy  map[uint64]bool      // new IDs with a running step
	pause map[uint64]time.Time // earliest next step, by new ID
	// copies are the origins of the imports, by new id.
	copies map[uint64]*copying
	free   clock // paces all imports
	// slowed holds the rates of throttled moves, and slow paces them.
	slowed map[uint64]int64
	slow   clock

	ctx    context.Context //nolint:containedctx // cancels the running steps
	cancel context.CancelFunc
}

// New returns a new instance of the actor.
func New(opts Options) *Actor {
	opts.EnsureDefaults()
	a := &Actor{opts: opts, leads: make(map[uint64]bool), busy: make(map[uint64]bool), pause: make(map[uint64]time.Time), copies: make(map[uint64]*copying)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.timer = ctx.NewTimer(wakeDue{})
	a.opts.Resume(a.self)
}

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) { a.cancel() }

// Abandon implements runtime.Abandoner.
func (a *Actor) Abandon(*runtime.Context, error) { a.cancel() }

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case events.ImageChanged:
		if a.image == nil || m.Image.Version() >= a.image.Version() {
			a.image = m.Image
			if slowed := throttles(m.Image); !maps.Equal(slowed, a.slowed) {
				a.slowed, a.slow = slowed, clock{} // a new rate takes effect immediately
			}
			a.forget()
		}
	case events.RoleChanged:
		a.leads[m.ShardID] = m.Serves
	case *stepDone:
		a.done(ctx, m)
	case wakeDue:
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(ctx *runtime.Context) {
	if a.image == nil {
		return
	}
	now := ctx.Steady()
	var wake time.Time
	for _, m := range a.image.Moves() {
		if !a.leads[m.To] || a.busy[m.NewID] {
			continue
		}
		due := a.pause[m.NewID]
		if m.Phase == metafsm.MovePulling { // a sealed move is never throttled
			due = later(due, a.free.free)
			if _, slowed := a.slowed[m.NewID]; slowed {
				due = later(due, a.slow.free)
			}
		}
		switch {
		case due.After(now):
			if wake.IsZero() || due.Before(wake) {
				wake = due
			}
		case len(a.busy) < a.opts.Concurrency:
			a.start(m, now)
		}
	}
	if !wake.IsZero() {
		a.timer.Reset(wake.Sub(now))
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// start runs one step of a move outside the actor.
func (a *Actor) start(m *metafsm.Move, now time.Time) {
	a.busy[m.NewID] = true
	a.opts.Progress.begin(m.NewID, now)
	self, opts, parent := a.self, &a.opts, a.ctx
	chunk := opts.ChunkBytes
	if rate, slowed := a.slowed[m.NewID]; slowed {
		chunk = min(chunk, chunkBytes(rate))
	}
	if a.copies[m.NewID] == nil {
		a.copies[m.NewID] = &copying{next: -1}
	}
	s := step{opts: opts, m: m, level: a.image.Level(), copy: a.copies[m.NewID], chunk: chunk}
	a.opts.Run(func() {
		ctx, cancel := context.WithTimeout(parent, stepTimeout)
		defer cancel()
		err := s.run(ctx)
		self.Send(&stepDone{id: m.NewID, out: s.out, err: err})
	})
}

func (a *Actor) done(ctx *runtime.Context, m *stepDone) {
	delete(a.busy, m.id)
	delete(a.pause, m.id)
	now := ctx.Steady()
	before, _ := a.opts.Progress.Of(m.id)
	a.opts.Progress.note(m.id, &m.out, m.err, now)
	if m.out.paced {
		a.free.spend(now, m.out.bytes, a.opts.BytesPerSecond)
		if rate, slowed := a.slowed[m.id]; slowed {
			a.slow.spend(now, m.out.bytes, rate)
		}
	}
	switch {
	case m.out.done:
		ctx.Logger().Info().Uint64("partition_id", m.id).Msg("partition moved")
		a.pause[m.id] = now.Add(retryPause) // until the image shows the move as finished
	case m.err != nil:
		a.pause[m.id] = now.Add(retryPause)
		if !errors.Is(m.err, context.Canceled) && m.err.Error() != before.Problem {
			ctx.Logger().Info().Err(m.err).Uint64("partition_id", m.id).Msg("partition move step failed; retrying")
		}
	}
}

// forget drops the state of finished moves.
func (a *Actor) forget() {
	live := make(map[uint64]bool)
	for _, m := range a.image.Moves() {
		live[m.NewID] = true
	}
	for id := range a.pause {
		if !live[id] {
			delete(a.pause, id)
		}
	}
	maps.DeleteFunc(a.copies, func(id uint64, _ *copying) bool { return !live[id] })
	a.opts.Progress.keep(live)
}
