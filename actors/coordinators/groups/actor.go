package groups

import (
	"time"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

const (
	// reportInterval is how often the leader reports the metrics and status of its groups.
	reportInterval = 10 * time.Second
	// quietAfter is how long an offset must go without a commit before the status lists it.
	quietAfter = time.Minute
)

// GetPositions requests the committed positions of all groups. A follower reports none.
type GetPositions struct {
	Reply func([]groupfsm.Position) // must not block, and must ignore a second call
}

// Fail implements runtime.Failer.
func (m *GetPositions) Fail(error) { m.Reply(nil) }

// TopicsDeleted makes a leader remove all offsets of deleted topics. Followers ignore it.
type TopicsDeleted struct{ Names []string }

// topicsKnown reports that the node's topics are at least as recent as a leadership.
type topicsKnown struct{ leadership uint64 }

// MessageClass implements runtime.Classed: a completion.
func (topicsKnown) MessageClass() runtime.Class { return runtime.Reliable }

// Timer messages.
type (
	sweepDue  struct{}
	reportDue struct{}
)

// coordinator is the actor of one partition of __consumer_offsets.
type coordinator struct {
	*host.Coordinator[groupfsm.Timer]

	opts    Options
	state   *groupfsm.State
	groups  *groupfsm.Coordinator       // nil unless it serves as the leader
	held    int64                       // bytes charged to Options.Memory
	counted map[groupfsm.GroupState]int // its share of the groups gauge

	sweep, report *runtime.Timer
}

func newCoordinator(opts Options) *coordinator {
	c := &coordinator{opts: opts}
	c.Coordinator = host.NewCoordinator(opts.Host, c)
	c.OnSkip = opts.Metrics.skipped.Inc
	return c
}

// Started implements runtime.Starter.
func (c *coordinator) Started(ctx *runtime.Context) {
	c.Coordinator.Started(ctx)
	c.sweep, c.report = ctx.NewTimer(sweepDue{}), ctx.NewTimer(reportDue{})
}

// Abandon implements runtime.Abandoner. groupfsm may be what panicked, so it is not called again.
func (c *coordinator) Abandon(ctx *runtime.Context, err error) {
	c.groups = nil
	c.Coordinator.Abandon(ctx, err)
}

// Receive implements runtime.Actor.
func (c *coordinator) Receive(ctx *runtime.Context, msg any) {
	c.Coordinator.Receive(ctx, msg)
	c.account()
}

// Reset implements host.Machine.
func (c *coordinator) Reset() host.State {
	c.state = groupfsm.NewState()
	return c.state
}

// Lead implements host.Machine.
func (c *coordinator) Lead(ctx *runtime.Context) {
	var fx groupfsm.Effects
	c.groups, fx = groupfsm.NewCoordinator(c.opts.Groups, c.state, c.opts.Topics, c.NowMs(ctx))
	c.carryOut(ctx, fx)
	c.sweep.Reset(c.opts.SweepInterval)
	c.reportGroups(ctx)
	_, number := c.Leadership()
	self := ctx.Self()
	c.opts.ConfirmTopics(func() { self.Send(topicsKnown{number}) })
}

// Resign implements host.Machine.
func (c *coordinator) Resign() {
	if c.groups != nil {
		c.Reply(c.groups.Resign().Replies)
		c.groups = nil
	}
	c.sweep.Stop()
	c.report.Stop()
	c.recount(nil)
	c.opts.OnStatus(c.opts.Host.Partition, nil)
	c.account()
}

// Handle implements host.Machine.
func (c *coordinator) Handle(ctx *runtime.Context, msg any) bool {
	switch m := msg.(type) {
	case *GetPositions:
		var all []groupfsm.Position
		if c.groups != nil {
			all = c.groups.Positions()
		}
		m.Reply(all)
	case *inspect:
		c.inspect(ctx, m)
	case *TopicsDeleted:
		c.removeTopics(ctx, m.Names)
	case topicsKnown:
		c.topicsKnown(ctx, m)
	case sweepDue:
		c.sweepOffsets(ctx)
	case reportDue:
		c.reportGroups(ctx)
	default:
		return false
	}
	return true
}

// topicsKnown removes the offsets of topics that were deleted while the partition had no leader.
func (c *coordinator) topicsKnown(ctx *runtime.Context, m topicsKnown) {
	if c.groups == nil {
		return
	}
	if _, number := c.Leadership(); number == m.leadership {
		c.groups.TopicsKnown()
		c.sweepOffsets(ctx)
	}
}

func (c *coordinator) removeTopics(ctx *runtime.Context, names []string) {
	if c.groups == nil || len(names) == 0 {
		return
	}
	for _, group := range c.groups.Groups() {
		c.EnqueueFunc(ctx, group, func() { c.carryOut(ctx, c.groups.RemoveTopics(group, names, c.NowMs(ctx))) })
	}
}

// sweepOffsets expires offsets and removes empty groups. Only the leader decides; followers replay
// the tombstones (R5).
func (c *coordinator) sweepOffsets(ctx *runtime.Context) {
	if c.groups == nil {
		return
	}
	if !c.ClockSettled() {
		c.sweep.Reset(time.Second)
		return
	}
	nowMs := c.NowMs(ctx)
	for _, group := range c.groups.Groups() {
		if c.groups.NeedsCleanup(group, nowMs) {
			c.EnqueueFunc(ctx, group, func() { c.carryOut(ctx, c.groups.Cleanup(group, c.NowMs(ctx))) })
		}
	}
	c.sweep.Reset(c.opts.SweepInterval)
}

func (c *coordinator) reportGroups(ctx *runtime.Context) {
	if c.groups == nil {
		return
	}
	c.recount(c.groups.States())
	c.opts.OnStatus(c.opts.Host.Partition, c.groups.Statuses(ctx.Now().Add(-quietAfter).UnixMilli()))
	c.report.Reset(reportInterval)
}

func (c *coordinator) recount(now map[groupfsm.GroupState]int) {
	c.opts.Metrics.recount(c.counted, now)
	c.counted = now
}
