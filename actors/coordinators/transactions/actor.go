package transactions

import (
	"errors"
	"maps"
	"slices"
	"time"

	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

// actor coordinates the transactional ids of one partition. lead is nil on a follower.
type actor struct {
	opts    Options
	state   *txnfsm.State // nil until restored
	broken  bool          // a gap in the log: the state cannot be trusted
	epoch   int32         // highest seen
	lead    *leadership
	builder *batch.Builder
	tokens  uint64

	wake, census *runtime.Timer
}

const (
	// censusInterval is how often transactions are looked at, and the settings.
	censusInterval = 10 * time.Second
	// stuckAfter is how long partitions may take to write a marker until that is told.
	stuckAfter = 30 * time.Second
)

// leadership is what exists only while this replica leads.
type leadership struct {
	epoch   int32
	number  uint64              // BecomeLeader's
	start   int64               // serve once this much is replayed
	txns    *txnfsm.Coordinator // nil until then
	cfg     txnfsm.Config       // as last seen
	sweptMs int64               // when ids were last looked for that nobody uses
	zeroMs  int64               // time of day when the node's even time was 0
	waiting map[uint64]*request // given to txns and not answered yet
	turns   map[string][]*request
	queued  int // requests in turns
	appends map[uint64]*inFlight
	timers  groups.Deadlines[txnfsm.Timer]
	proofs  proofs
}

// inFlight is an append whose outcome, or whose records, are not known yet.
type inFlight struct {
	id      string
	outcome *groups.Appended
}

type (
	wakeDue   struct{}
	censusDue struct{}
	// marked tells that partitions have a transaction's marker.
	marked struct {
		leadership uint64
		markers    txnfsm.Markers
		partitions []txnfsm.TopicPartition
	}
)

// MessageClass implements runtime.Classed: a completion.
func (*marked) MessageClass() runtime.Class { return runtime.Reliable }

func newActor(opts Options) *actor {
	return &actor{opts: opts, epoch: -1, builder: batch.NewBuilder(batch.Options{})}
}

// Started implements runtime.Starter.
func (a *actor) Started(ctx *runtime.Context) {
	a.wake, a.census = ctx.NewTimer(wakeDue{}), ctx.NewTimer(censusDue{})
	a.opts.Log.Attach(ctx.Self(), a.opts.Partition)
}

// Stopping implements runtime.Stopper: nobody is left without an answer.
func (a *actor) Stopping(*runtime.Context) { a.endLeadership() }

// Abandon implements runtime.Abandoner.
func (a *actor) Abandon(*runtime.Context, error) { a.endLeadership() }

// Receive implements runtime.Actor.
func (a *actor) Receive(ctx *runtime.Context, msg any) {
	if l := a.lead; l != nil && l.txns != nil {
		day := ctx.Now()
		stamp := day
		if a.opts.Latest != nil {
			stamp = a.opts.Latest()
		}
		nowMs := l.nowMs(ctx)
		l.txns.SetAhead(day.UnixMilli()-nowMs, stamp.UnixMilli()-nowMs)
	}
	switch m := msg.(type) {
	case *request:
		a.request(ctx, m)
	case *groups.Applied:
		a.applied(ctx, m)
	case *groups.Appended:
		if a.lead != nil && a.lead.appends[m.Token] != nil {
			a.lead.appends[m.Token].outcome = m
			a.settle(ctx)
		}
	case *groups.Confirmed:
		a.confirmed(ctx, m)
	case *marked:
		a.marked(ctx, m)
	case *groups.BecomeLeader:
		a.becomeLeader(ctx, m)
	case *groups.Resign:
		if a.lead != nil && m.Epoch >= a.lead.epoch {
			a.endLeadership()
		}
		a.epoch = max(a.epoch, m.Epoch)
	case *groups.Restart:
		a.restart(ctx, m)
	case wakeDue:
		a.fireDue(ctx)
	case censusDue:
		a.takeCensus(ctx)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer: the timer is set once per batch.
func (a *actor) Drained(ctx *runtime.Context) {
	if a.lead == nil {
		return
	}
	if at, ok := a.lead.timers.Next(); ok {
		a.wake.Reset(max(time.Duration(at-a.lead.nowMs(ctx))*time.Millisecond, 0))
	}
}

// nowMs is the time that transactions go by: it runs on evenly, though somebody may set the
// machine's clock.
func (l *leadership) nowMs(ctx *runtime.Context) int64 {
	return l.zeroMs + ctx.Elapsed().Milliseconds()
}

func (a *actor) becomeLeader(ctx *runtime.Context, m *groups.BecomeLeader) {
	if m.Epoch < a.epoch || a.lead != nil && m.Epoch == a.epoch && m.Leadership <= a.lead.number {
		return
	}
	a.endLeadership()
	a.epoch = m.Epoch
	a.begin(ctx, m.Epoch, m.Leadership, m.Start)
}

func (a *actor) begin(ctx *runtime.Context, epoch int32, number uint64, start int64) {
	a.lead = &leadership{
		epoch: epoch, number: number, start: start, zeroMs: ctx.Now().UnixMilli() - ctx.Elapsed().Milliseconds(),
		waiting: map[uint64]*request{}, turns: map[string][]*request{}, appends: map[uint64]*inFlight{},
	}
	a.serveIfReady(ctx)
}

// serveIfReady starts to answer once the log is replayed up to the start of the leadership
// (R7), and carries on what was decided before.
func (a *actor) serveIfReady(ctx *runtime.Context) {
	l := a.lead
	if l == nil || l.txns != nil || a.state == nil || a.broken || a.state.NextOffset() < l.start {
		return
	}
	l.cfg, l.sweptMs = a.config(), l.nowMs(ctx)
	txns, fx := txnfsm.NewCoordinator(l.cfg, l.epoch, a.state, a.opts.Topics, l.nowMs(ctx))
	l.txns = txns
	a.carryOut(ctx, fx)
	a.census.Reset(censusInterval)
}

func (a *actor) config() txnfsm.Config {
	cfg := a.opts.Config()
	cfg.EnsureDefaults()
	return cfg
}

// endLeadership answers everything that waits with NOT_COORDINATOR.
func (a *actor) endLeadership() {
	l := a.lead
	if l == nil {
		return
	}
	a.lead = nil
	for _, token := range slices.Sorted(maps.Keys(l.waiting)) {
		l.waiting[token].fail(codeNotCoordinator)
	}
	for _, id := range slices.Sorted(maps.Keys(l.turns)) {
		for _, r := range l.turns[id] {
			r.fail(codeNotCoordinator)
		}
	}
	a.wake.Stop()
	a.census.Stop()
	a.opts.OnStanding(a.opts.Partition, txnfsm.Standing{})
}

// restart begins with an empty state. What a leadership has decided on is gone, so it begins
// again in its epoch.
func (a *actor) restart(ctx *runtime.Context, m *groups.Restart) {
	old := a.lead
	a.endLeadership()
	a.state, a.broken = txnfsm.NewState(), false
	a.state.Advance(m.Start)
	if old != nil {
		a.begin(ctx, old.epoch, old.number, old.start)
	}
}

// applied replays a batch and finishes what waited for it.
func (a *actor) applied(ctx *runtime.Context, m *groups.Applied) {
	end := m.BaseOffset + int64(m.Batch.LastOffsetDelta()) + 1
	if a.state == nil || a.broken || end <= a.state.NextOffset() {
		return
	}
	if m.BaseOffset-m.Removed > a.state.NextOffset() {
		a.broken = true
		ctx.Logger().Error().Int32("partition", a.opts.Partition).
			Int64("offset", m.BaseOffset).Int64("expected", a.state.NextOffset()).Msg("gap in the applied log of transactions")
		a.endLeadership()
		return
	}
	if !m.Batch.IsControl() {
		a.replay(ctx, m)
	}
	a.state.Advance(end)
	a.serveIfReady(ctx)
	a.settle(ctx)
}

// replay gives a batch's records to the state. What cannot be read is skipped, on every
// replica alike.
func (a *actor) replay(ctx *runtime.Context, m *groups.Applied) {
	for r, err := range batch.Records(m.Batch) {
		if err == nil {
			err = a.state.Replay(m.BaseOffset+r.Offset-m.Batch.BaseOffset(), r.Key, r.Value)
		}
		if err != nil && !errors.Is(err, groupfsm.ErrUnknownRecord) {
			ctx.Logger().Error().Err(err).Int32("partition", a.opts.Partition).Int64("offset", m.BaseOffset).Msg("record of a transaction skipped")
		}
	}
}
