package transactions

import (
	"errors"
	"time"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
)

const (
	// checkInterval is how often the leader reloads its settings and reports its status.
	checkInterval = 10 * time.Second
	// stuckAfter is how long a marker may take before the status reports it.
	stuckAfter = 30 * time.Second
)

// coordinator is the actor of one partition of __transaction_state.
type coordinator struct {
	*host.Coordinator[txnfsm.Timer]

	opts    Options
	state   *txnfsm.State
	txns    *txnfsm.Coordinator // nil unless it serves as the leader
	cfg     txnfsm.Config       // as last loaded
	sweptMs int64               // when it last looked for expired transactional IDs
	check   *runtime.Timer
}

type checkDue struct{}

// marked reports that partitions have a transaction's marker.
type marked struct {
	leadership uint64
	markers    txnfsm.Markers
	partitions []txnfsm.TopicPartition
}

// MessageClass implements runtime.Classed: a completion.
func (*marked) MessageClass() runtime.Class { return runtime.Reliable }

// replayer adapts txnfsm.State to host.State. __transaction_state is not written transactionally.
type replayer struct{ *txnfsm.State }

// Replay implements host.State. Records of unknown types are skipped without a log message.
func (r replayer) Replay(offset, _ int64, key, value []byte) error {
	if err := r.State.Replay(offset, key, value); !errors.Is(err, groupfsm.ErrUnknownRecord) {
		return err
	}
	return nil
}

// ReplayMarker implements host.State.
func (replayer) ReplayMarker(int64, int64, bool) {}

// Started implements runtime.Starter.
func (c *coordinator) Started(ctx *runtime.Context) {
	c.Coordinator.Started(ctx)
	c.check = ctx.NewTimer(checkDue{})
}

// Reset implements host.Machine.
func (c *coordinator) Reset() host.State {
	c.state = txnfsm.NewState()
	return replayer{c.state}
}

// Lead implements host.Machine. It resumes the transactions that earlier leaders left unfinished.
func (c *coordinator) Lead(ctx *runtime.Context) {
	c.cfg, c.sweptMs = c.opts.Config(), c.NowMs(ctx)
	epoch, _ := c.Leadership()
	var fx txnfsm.Effects
	c.txns, fx = txnfsm.NewCoordinator(c.cfg, epoch, c.state, c.opts.Topics, c.NowMs(ctx))
	c.carryOut(ctx, fx)
	c.check.Reset(checkInterval)
}

// Resign implements host.Machine.
func (c *coordinator) Resign() {
	c.txns = nil
	c.check.Stop()
	c.opts.OnStatus(c.opts.Host.Partition, txnfsm.Status{})
}

// Handle implements host.Machine.
func (c *coordinator) Handle(ctx *runtime.Context, msg any) bool {
	switch m := msg.(type) {
	case *marked:
		c.marked(ctx, m)
	case checkDue:
		c.checkAll(ctx)
	default:
		return false
	}
	return true
}

func (c *coordinator) marked(ctx *runtime.Context, m *marked) {
	if c.txns == nil {
		return
	}
	if _, number := c.Leadership(); number == m.leadership {
		c.carryOut(ctx, c.txns.Marked(m.markers.ID, m.markers.Ordinal, m.partitions))
		c.Resume(ctx, m.markers.ID)
		c.carryOut(ctx, c.txns.Finish(m.markers.ID, c.NowMs(ctx)))
	}
}

// checkAll reloads the settings and reports the status. Once per cleanup interval it also removes
// expired transactional IDs.
func (c *coordinator) checkAll(ctx *runtime.Context) {
	if c.txns == nil {
		return
	}
	nowMs := c.NowMs(ctx)
	c.cfg = c.opts.Config()
	c.txns.Configure(c.cfg)
	c.opts.OnStatus(c.opts.Host.Partition, c.txns.Status(nowMs-stuckAfter.Milliseconds()))
	if nowMs-c.sweptMs >= c.cfg.CleanupInterval.Milliseconds() && c.ClockSettled() {
		c.sweptMs = nowMs
		for _, id := range c.state.IDs() {
			if !c.txns.Busy(id) && c.txns.NeedsCleanup(id, nowMs) {
				c.carryOut(ctx, c.txns.Cleanup(id, nowMs))
			}
		}
	}
	c.check.Reset(checkInterval)
}
