package transactions

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/txnfsm"
)

// SetAhead implements host.Machine.
func (c *coordinator) SetAhead(wallMs, latestMs int64) { c.txns.SetAhead(wallMs, latestMs) }

// Busy implements host.Machine.
func (c *coordinator) Busy(id string) bool { return c.txns.Busy(id) }

// Admit implements host.Machine.
func (c *coordinator) Admit(ctx *runtime.Context, r *host.Request) {
	if id, ok := txnfsm.Turn(r.Body); ok {
		c.Enqueue(ctx, id, r)
	} else {
		c.Decide(ctx, r)
	}
}

// Decide implements host.Machine.
func (c *coordinator) Decide(ctx *runtime.Context, r *host.Request) {
	call := txnfsm.Call{Token: c.Track(r), NowMs: c.NowMs(ctx)}
	if !c.run(ctx, func() txnfsm.Effects { return c.txns.Decide(call, r.Body) }) {
		c.Reject(call.Token, kerr.CoordinatorLoadInProgress.Code) // the client retries
	}
}

// Timeout implements host.Machine.
func (c *coordinator) Timeout(ctx *runtime.Context, t txnfsm.Timer, nowMs int64) {
	if !c.run(ctx, func() txnfsm.Effects { return c.txns.Timeout(t, nowMs) }) {
		c.At(nowMs+c.cfg.Retry.Milliseconds(), t)
	}
	c.Resume(ctx, t.ID)
}

// run makes a decision and executes its effects. If the decision needs a new producer ID and none
// is available, run changes nothing and returns false.
func (c *coordinator) run(ctx *runtime.Context, decide func() txnfsm.Effects) bool {
	fx := decide()
	if fx.NeedsProducerID {
		id, ok := c.opts.ProducerID()
		if !ok {
			return false
		}
		c.txns.Grant(id)
		fx = decide()
	}
	c.carryOut(ctx, fx)
	return true
}

// carryOut executes the effects of a decision.
func (c *coordinator) carryOut(ctx *runtime.Context, fx txnfsm.Effects) {
	if fx.Confirm {
		c.ReplyConfirmed(ctx, fx.Replies)
	} else {
		c.Reply(fx.Replies)
	}
	if fx.Ended != 0 {
		c.opts.OnEnd(fx.Ended)
	}
	for _, t := range fx.Timers {
		c.At(t.AtMs, t)
	}
	_, number := c.Leadership()
	self := ctx.Self()
	for _, m := range fx.Markers {
		c.opts.Mark(m, func(partitions []txnfsm.TopicPartition) {
			self.Send(&marked{leadership: number, markers: m, partitions: partitions})
		})
	}
	if len(fx.Records) == 0 {
		return
	}
	id := fx.ID
	c.Append(ctx, id, fx.Records, nil, func(code int16) {
		if code == 0 {
			c.carryOut(ctx, c.txns.Applied(id, c.NowMs(ctx)))
		} else {
			c.carryOut(ctx, c.txns.Failed(id, code, c.NowMs(ctx)))
		}
	})
}
