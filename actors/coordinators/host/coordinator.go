package host

import (
	"maps"
	"slices"
	"time"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/protocol/batch"
)

// State is the replicated state of one partition. It changes only by replaying the log.
type State interface {
	// Replay applies a record. producer is groupfsm.NoProducer outside transactions. A record that
	// returns an error is skipped.
	Replay(offset, producer int64, key, value []byte) error
	// ReplayMarker applies a transaction marker.
	ReplayMarker(offset, producer int64, commit bool)
	// Advance records that everything below next is replayed, and NextOffset returns that offset.
	Advance(next int64)
	NextOffset() int64
}

// Machine is the part of a coordinator that a kind implements. T is the type of its deadlines.
// All methods run on the actor.
type Machine[T any] interface {
	// Reset replaces the state with an empty one and returns it.
	Reset() State
	// Lead starts serving from the state, which is replayed up to the start of the leadership.
	Lead(ctx *runtime.Context)
	// Resign ends a leadership, which may not have reached Lead. The host then fails all requests
	// that are still waiting.
	Resign()
	// Handle processes a message of the kind's own. It returns false for an unknown one.
	Handle(ctx *runtime.Context, msg any) bool

	// The remaining methods are called only between Lead and Resign.

	// SetAhead is called before each message with how far the wall clock and [Options.Latest] are
	// ahead of [Coordinator.NowMs].
	SetAhead(wallMs, latestMs int64)
	// Admit schedules a new request with [Coordinator.Enqueue] or [Coordinator.Read], or decides
	// it immediately.
	Admit(ctx *runtime.Context, r *Request)
	// Decide serves a request whose turn has come.
	Decide(ctx *runtime.Context, r *Request)
	// Busy reports whether queued work for a key must wait. It must be true while the key has an
	// append in flight (R21).
	Busy(key string) bool
	// Timeout handles a deadline that was set with [Coordinator.At].
	Timeout(ctx *runtime.Context, deadline T, nowMs int64)
}

// Coordinator is the actor of one partition. A kind embeds it in the type that implements
// [Machine]. Methods that serve requests may be called only between Lead and Resign.
type Coordinator[T any] struct {
	// OnSkip, if set, is called for each record that cannot be replayed.
	OnSkip func()

	opts    Options
	machine Machine[T]
	state   State          // nil until the first Restart
	broken  bool           // the log had a gap, so the state cannot be trusted
	epoch   int32          // highest leader epoch seen
	lead    *leadership[T] // nil on a follower
	builder *batch.Builder
	tokens  uint64
	wake    *runtime.Timer // fires at the earliest deadline
}

// leadership is the state that exists only while this replica leads.
type leadership[T any] struct {
	statelog.BecomeLeader

	serving   bool                // the log is replayed up to Start
	zeroMs    int64               // wall clock when the actor system's elapsed time was 0
	waiting   map[uint64]*Request // by token; decided, but without a response yet
	queues    map[string][]work   // by key; never empty
	queued    int                 // work in queues, except batched work, whose requests are in waiting
	appends   map[uint64]inFlight // by token
	confirms  confirmations
	deadlines deadlines[T]
}

// NewCoordinator returns a follower that calls machine.
func NewCoordinator[T any](opts Options, machine Machine[T]) *Coordinator[T] {
	return &Coordinator[T]{opts: opts, machine: machine, epoch: -1, builder: batch.NewBuilder(batch.Options{})}
}

// Started implements runtime.Starter. It asks the log for the state, also after a restart.
func (c *Coordinator[T]) Started(ctx *runtime.Context) {
	c.wake = ctx.NewTimer(wake{})
	c.opts.Log.Attach(ctx.Self(), c.opts.Partition)
}

// Stopping implements runtime.Stopper. Pending requests receive a response.
func (c *Coordinator[T]) Stopping(*runtime.Context) { c.endLeadership() }

// Abandon implements runtime.Abandoner.
func (c *Coordinator[T]) Abandon(*runtime.Context, error) { c.endLeadership() }

type wake struct{}

// Receive implements runtime.Actor.
func (c *Coordinator[T]) Receive(ctx *runtime.Context, msg any) {
	if c.serving() {
		wall := ctx.Now()
		latest := wall
		if c.opts.Latest != nil {
			latest = c.opts.Latest()
		}
		nowMs := c.NowMs(ctx)
		c.machine.SetAhead(wall.UnixMilli()-nowMs, latest.UnixMilli()-nowMs)
	}
	switch m := msg.(type) {
	case *Request:
		c.request(ctx, m)
	case *statelog.Applied:
		c.applied(ctx, m)
	case *statelog.Appended:
		c.appended(ctx, m)
	case *statelog.Confirmed:
		c.confirmed(ctx, m)
	case *statelog.BecomeLeader:
		c.becomeLeader(ctx, m)
	case *statelog.Resign:
		if c.lead != nil && m.Epoch >= c.lead.Epoch {
			c.endLeadership()
		}
		c.epoch = max(c.epoch, m.Epoch)
	case *statelog.Restart:
		c.restart(ctx, m)
	case wake:
		c.fireDeadlines(ctx)
	default:
		if !c.machine.Handle(ctx, msg) {
			ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
		}
	}
}

// Drained implements runtime.Drainer. The timer is set once per batch of messages.
func (c *Coordinator[T]) Drained(ctx *runtime.Context) {
	if c.lead == nil {
		return
	}
	if at, ok := c.lead.deadlines.next(); ok {
		c.wake.Reset(max(time.Duration(at-c.NowMs(ctx))*time.Millisecond, 0))
	}
}

// NowMs returns the leader's time in Unix milliseconds. It is monotonic within a leadership, so
// setting the machine's clock neither ends sessions early nor extends them.
func (c *Coordinator[T]) NowMs(ctx *runtime.Context) int64 {
	return c.lead.zeroMs + ctx.Elapsed().Milliseconds()
}

// ClockSettled reports whether the wall clock is reliable enough to expire state.
func (c *Coordinator[T]) ClockSettled() bool { return c.opts.Settled == nil || c.opts.Settled() }

// Leadership returns the current leadership. A background job carries its number, so that a result
// that arrives under another leadership can be dropped.
func (c *Coordinator[T]) Leadership() (epoch int32, number uint64) {
	return c.lead.Epoch, c.lead.Leadership
}

// At schedules a call of Machine.Timeout. Deadlines cannot be canceled, so the machine must
// recognize obsolete ones. They end with the leadership.
func (c *Coordinator[T]) At(atMs int64, deadline T) { c.lead.deadlines.add(atMs, deadline) }

func (c *Coordinator[T]) fireDeadlines(ctx *runtime.Context) {
	if !c.serving() {
		return
	}
	for nowMs := c.NowMs(ctx); ; {
		deadline, ok := c.lead.deadlines.due(nowMs)
		if !ok {
			return
		}
		c.machine.Timeout(ctx, deadline, nowMs)
	}
}

func (c *Coordinator[T]) serving() bool { return c.lead != nil && c.lead.serving }

// becomeLeader replaces the current leadership, unless the message is old or repeated. An epoch
// may begin again after a Resign if the shard's commit queue was restarted within its term.
func (c *Coordinator[T]) becomeLeader(ctx *runtime.Context, m *statelog.BecomeLeader) {
	if m.Epoch < c.epoch || c.lead != nil && m.Epoch == c.epoch && m.Leadership <= c.lead.Leadership {
		return
	}
	c.endLeadership()
	c.epoch = m.Epoch
	ctx.Logger().Debug().Int32("partition", c.opts.Partition).Int32("leader_epoch", m.Epoch).Msg("coordinator elected")
	c.beginLeadership(ctx, *m)
}

func (c *Coordinator[T]) beginLeadership(ctx *runtime.Context, m statelog.BecomeLeader) {
	c.lead = &leadership[T]{
		BecomeLeader: m, zeroMs: ctx.Now().UnixMilli() - ctx.Elapsed().Milliseconds(),
		waiting: map[uint64]*Request{}, queues: map[string][]work{}, appends: map[uint64]inFlight{},
	}
	c.serveIfReady(ctx)
}

// serveIfReady starts serving once the log is replayed up to the start of the leadership (R7).
func (c *Coordinator[T]) serveIfReady(ctx *runtime.Context) {
	if l := c.lead; l != nil && !l.serving && c.state != nil && !c.broken && c.state.NextOffset() >= l.Start {
		l.serving = true
		c.machine.Lead(ctx)
	}
}

// endLeadership fails all waiting requests with NOT_COORDINATOR, in a deterministic order, and
// forgets the appends in flight (R21).
func (c *Coordinator[T]) endLeadership() {
	l := c.lead
	if l == nil {
		return
	}
	c.machine.Resign()
	c.lead = nil
	for _, token := range slices.Sorted(maps.Keys(l.waiting)) {
		l.waiting[token].Reject(codeNotCoordinator)
	}
	for _, key := range slices.Sorted(maps.Keys(l.queues)) {
		for _, w := range l.queues[key] {
			if w.request != nil {
				w.request.Reject(codeNotCoordinator)
			}
		}
	}
	for _, r := range slices.Concat(l.confirms.current.reads, l.confirms.next.reads) {
		r.Reject(codeNotCoordinator)
	}
	c.wake.Stop()
}

// restart resets the state. A leader loses the basis of its decisions, so its leadership begins
// again in the same epoch.
func (c *Coordinator[T]) restart(ctx *runtime.Context, m *statelog.Restart) {
	old := c.lead
	c.endLeadership()
	c.state, c.broken = c.machine.Reset(), false
	c.state.Advance(m.Start)
	if old != nil {
		c.beginLeadership(ctx, old.BecomeLeader)
	}
}
