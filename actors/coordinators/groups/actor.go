package groups

import (
	"maps"
	"slices"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

const (
	// censusInterval is how often the groups are counted and looked at.
	censusInterval = 10 * time.Second
	// quietAfter is how long an offset has not been committed before the census
	// names it.
	quietAfter = time.Minute
)

// coordinator is the actor of one partition of __consumer_offsets. The parts
// of its state that belong to a leadership are in lead, nil on a follower.
type coordinator struct {
	opts    Options
	state   *groupfsm.State // nil until restored
	broken  bool            // a gap in the log: the state cannot be trusted
	epoch   int32           // highest seen
	lead    *leadership
	builder *batch.Builder
	tokens  uint64
	held    int64 // of Options.Memory
	counted map[groupfsm.GroupState]int

	wake, sweep, census *runtime.Timer
}

// leadership is what exists only while this replica leads.
type leadership struct {
	epoch   int32
	number  uint64                // BecomeLeader's, for Append
	start   int64                 // serve once this much is replayed
	groups  *groupfsm.Coordinator // nil until then
	waiting map[uint64]*Request   // given to groups and not answered yet
	turns   map[string]*turn
	appends map[uint64]*inFlight
	reads   reads
	timers  Deadlines[groupfsm.Timer]
	queued  int   // requests in turns
	zeroMs  int64 // see nowMs
}

func newLeadership(ctx *runtime.Context, epoch int32, number uint64, start int64) *leadership {
	return &leadership{
		epoch: epoch, number: number, start: start,
		zeroMs:  ctx.Now().UnixMilli() - ctx.Elapsed().Milliseconds(),
		waiting: map[uint64]*Request{}, turns: map[string]*turn{}, appends: map[uint64]*inFlight{},
	}
}

// nowMs is the time that the groups go by, in milliseconds since 1970. Through a
// leadership it runs on evenly, though somebody may set the machine's clock: the
// sessions of members must neither end at once nor outlast them by hours. What is
// written goes by the time of day, see groupfsm's SetAhead.
func (l *leadership) nowMs(ctx *runtime.Context) int64 {
	return l.zeroMs + ctx.Elapsed().Milliseconds()
}

func newCoordinator(opts Options) *coordinator {
	return &coordinator{
		opts: opts, epoch: -1,
		builder: batch.NewBuilder(batch.Options{}),
		counted: map[groupfsm.GroupState]int{},
	}
}

// Started implements runtime.Starter. After a restart the state is gone, so
// the log is asked for it again.
func (c *coordinator) Started(ctx *runtime.Context) {
	c.wake, c.sweep, c.census = ctx.NewTimer(wake{}), ctx.NewTimer(sweep{}), ctx.NewTimer(census{})
	c.opts.Log.Attach(ctx.Self(), c.opts.Partition)
}

// Stopping implements runtime.Stopper: nobody is left without an answer.
func (c *coordinator) Stopping(*runtime.Context) {
	c.endLeadership()
	c.account()
}

// Abandon implements runtime.Abandoner. groupfsm may be the one that failed,
// so only the requests are let go of.
func (c *coordinator) Abandon(*runtime.Context, error) {
	c.recount(nil)
	c.opts.OnStandings(c.opts.Partition, nil)
	if c.lead != nil {
		c.lead.failAll(codeNotCoordinator)
		c.lead = nil
	}
	c.account()
}

// Receive implements runtime.Actor.
func (c *coordinator) Receive(ctx *runtime.Context, msg any) {
	defer c.account()
	if l := c.lead; l != nil && l.groups != nil {
		day := ctx.Now()
		stamp := day
		if c.opts.Latest != nil {
			stamp = c.opts.Latest()
		}
		nowMs := l.nowMs(ctx)
		l.groups.SetAhead(day.UnixMilli()-nowMs, stamp.UnixMilli()-nowMs)
	}
	switch m := msg.(type) {
	case *Request:
		c.request(ctx, m)
	case *Applied:
		c.applied(ctx, m)
	case *Appended:
		c.appended(ctx, m)
	case *Confirmed:
		c.confirmed(ctx, m)
	case *BecomeLeader:
		c.becomeLeader(ctx, m)
	case *Resign:
		c.resign(m)
	case *Restart:
		c.restart(ctx, m)
	case *TopicsDeleted:
		c.topicsDeleted(ctx, m)
	case topicsKnown:
		c.topicsKnown(ctx, m)
	case *PositionsAsked:
		var all []groupfsm.Position
		if c.lead != nil && c.lead.groups != nil {
			all = c.lead.groups.Positions()
		}
		m.Reply(all)
	case wake:
		c.fireDue(ctx)
	case sweep:
		c.sweepOffsets(ctx)
	case census:
		c.countGroups(ctx)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("unknown message")
	}
}

// Drained implements runtime.Drainer: the timer is set once per batch.
func (c *coordinator) Drained(ctx *runtime.Context) {
	if c.lead == nil {
		return
	}
	if at, ok := c.lead.timers.Next(); ok {
		c.wake.Reset(max(time.Duration(at-c.lead.nowMs(ctx))*time.Millisecond, 0))
	}
}

// becomeLeader starts a leadership, ending an earlier one of this node. An
// older or repeated message is ignored. After a Resign the same epoch may begin
// again: the shard's commit queue was made anew within its term.
func (c *coordinator) becomeLeader(ctx *runtime.Context, m *BecomeLeader) {
	if m.Epoch < c.epoch || (c.lead != nil && m.Epoch == c.epoch && m.Leadership <= c.lead.number) {
		return
	}
	c.endLeadership()
	c.epoch = m.Epoch
	c.lead = newLeadership(ctx, m.Epoch, m.Leadership, m.Start)
	ctx.Logger().Debug().Int32("partition", c.opts.Partition).Int32("leader_epoch", m.Epoch).Msg("group coordinator elected")
	c.serveIfReady(ctx)
}

// serveIfReady starts to answer once the log is replayed up to the start of
// the leadership (R7).
func (c *coordinator) serveIfReady(ctx *runtime.Context) {
	l := c.lead
	if l == nil || l.groups != nil || c.state == nil || c.broken || c.state.NextOffset() < l.start {
		return
	}
	groups, fx := groupfsm.NewCoordinator(c.opts.Groups, c.state, c.opts.Topics, l.nowMs(ctx))
	l.groups = groups
	c.carryOut(ctx, fx)
	c.sweep.Reset(c.opts.SweepInterval)
	c.countGroups(ctx)
	self, known := ctx.Self(), topicsKnown{l.number}
	c.opts.ConfirmTopics(func() { self.Send(known) })
}

// topicsKnown removes what nobody has removed when topics were deleted: there may have
// been no leader then.
func (c *coordinator) topicsKnown(ctx *runtime.Context, m topicsKnown) {
	if c.lead == nil || c.lead.groups == nil || c.lead.number != m.leadership {
		return
	}
	c.lead.groups.TopicsKnown()
	c.sweepOffsets(ctx)
}

func (c *coordinator) resign(m *Resign) {
	if c.lead != nil && m.Epoch >= c.lead.epoch {
		c.endLeadership()
	}
	c.epoch = max(c.epoch, m.Epoch)
}

// endLeadership answers everything that waits with NOT_COORDINATOR and forgets
// what was in flight (R21).
func (c *coordinator) endLeadership() {
	l := c.lead
	if l == nil {
		return
	}
	c.lead = nil
	if l.groups != nil {
		for _, r := range l.groups.Resign().Replies {
			l.answer(r)
		}
	}
	l.failAll(codeNotCoordinator)
	c.wake.Stop()
	c.sweep.Stop()
	c.census.Stop()
	c.recount(nil)
	c.opts.OnStandings(c.opts.Partition, nil)
}

// failAll answers every request the leadership holds, in the order they came.
func (l *leadership) failAll(code int16) {
	for _, token := range slices.Sorted(maps.Keys(l.waiting)) {
		l.waiting[token].fail(code)
	}
	clear(l.waiting)
	for _, id := range slices.Sorted(maps.Keys(l.turns)) {
		for _, w := range l.turns[id].queue {
			if w.request != nil {
				w.request.fail(code)
			}
		}
	}
	clear(l.turns)
	l.reads.failAll(code)
}

// restart begins with an empty state. What a leadership has decided on is gone, so
// it begins again in its epoch.
func (c *coordinator) restart(ctx *runtime.Context, m *Restart) {
	old := c.lead
	c.endLeadership()
	if old != nil {
		c.lead = newLeadership(ctx, old.epoch, old.number, old.start)
	}
	c.state, c.broken = groupfsm.NewState(), false
	c.state.Advance(m.Start)
	c.serveIfReady(ctx)
}

func (c *coordinator) countGroups(ctx *runtime.Context) {
	if c.lead == nil || c.lead.groups == nil {
		return
	}
	c.recount(c.lead.groups.States())
	c.opts.OnStandings(c.opts.Partition, c.lead.groups.Standings(ctx.Now().Add(-quietAfter).UnixMilli()))
	c.census.Reset(censusInterval)
}

func (c *coordinator) recount(now map[groupfsm.GroupState]int) {
	c.opts.Metrics.recount(c.counted, now)
	c.counted = now
}
