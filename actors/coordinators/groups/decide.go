package groups

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// SetAhead implements host.Machine.
func (c *coordinator) SetAhead(wallMs, latestMs int64) { c.groups.SetAhead(wallMs, latestMs) }

// Busy implements host.Machine.
func (c *coordinator) Busy(group string) bool { return c.groups.Busy(group) }

// Admit implements host.Machine.
func (c *coordinator) Admit(ctx *runtime.Context, r *host.Request) {
	group, turn := groupfsm.Turn(r.Body)
	switch {
	case groupfsm.Batches(r.Body):
		c.admitBatched(ctx, group, r)
	case turn:
		c.Enqueue(ctx, group, r)
	case r.Body.Key() == kmsg.Heartbeat.Int16():
		c.Decide(ctx, r)
	default:
		c.Read(ctx, r)
	}
}

// admitBatched queues a request that can share an append, unless it is a heartbeat that changes nothing.
func (c *coordinator) admitBatched(ctx *runtime.Context, group string, r *host.Request) {
	token := c.Track(r)
	if heartbeat, ok := r.Body.(*kmsg.ConsumerGroupHeartbeatRequest); ok {
		fx, done := c.groups.Arrive(c.callOf(ctx, r, token), heartbeat)
		if c.carryOut(ctx, fx); done {
			return
		}
	}
	c.enqueueBatched(ctx, group, func() { c.decide(ctx, r, token, c.groups.Stage) })
}

func (c *coordinator) enqueueBatched(ctx *runtime.Context, group string, stage func()) {
	c.EnqueueBatched(ctx, group, stage, func() { c.carryOut(ctx, c.groups.Flush(group, c.NowMs(ctx))) })
}

// Decide implements host.Machine.
func (c *coordinator) Decide(ctx *runtime.Context, r *host.Request) {
	c.decide(ctx, r, c.Track(r), c.groups.Decide)
}

func (c *coordinator) decide(ctx *runtime.Context, r *host.Request, token uint64, decide func(groupfsm.Call, kmsg.Request) groupfsm.Effects) {
	if code := c.opts.Memory.refuses(c.groups.Growth(r.Body)); code != codeNone {
		c.Reject(token, code)
		return
	}
	call := c.callOf(ctx, r, token)
	if needsMemberID(r.Body) {
		call.Unique = newUUID(ctx)
	}
	c.carryOut(ctx, decide(call, r.Body))
	c.account() // the next request may be decided within the same message
}

func (c *coordinator) callOf(ctx *runtime.Context, r *host.Request, token uint64) groupfsm.Call {
	return groupfsm.Call{
		Token: token, NowMs: c.NowMs(ctx),
		ClientID: r.Client.ID, ClientHost: r.Client.Host, Guard: r.Client.Guard, MayDescribe: r.Client.MayDescribe,
	}
}

func needsMemberID(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		return r.MemberID == ""
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return r.MemberID == ""
	default:
		return false
	}
}

// Timeout implements host.Machine.
func (c *coordinator) Timeout(ctx *runtime.Context, t groupfsm.Timer, _ int64) {
	if t.Batches() {
		c.enqueueBatched(ctx, t.Group, func() { c.carryOut(ctx, c.groups.StageTimeout(t, c.NowMs(ctx))) })
		return
	}
	c.EnqueueFunc(ctx, t.Group, func() { c.carryOut(ctx, c.groups.Timeout(t, c.NowMs(ctx))) })
}

// carryOut executes the effects of a decision.
func (c *coordinator) carryOut(ctx *runtime.Context, fx groupfsm.Effects) {
	for i, reply := range fx.Replies {
		if reply.Confirm {
			c.ReplyConfirmed(ctx, fx.Replies[i:i+1])
		} else {
			c.Reply(fx.Replies[i : i+1])
		}
	}
	for _, t := range fx.Timers {
		c.At(t.AtMs, t)
	}
	if fx.Rebalances > 0 {
		c.opts.Metrics.rebalances.Add(float64(fx.Rebalances))
	}
	if len(fx.Records) == 0 {
		return
	}
	group, commits := fx.Group, fx.Commits
	c.Append(ctx, group, fx.Records, fx.Transaction, func(code int16) {
		if code == codeNone {
			c.opts.Metrics.commits.Add(float64(commits))
			c.carryOut(ctx, c.groups.Applied(group, c.NowMs(ctx)))
		} else {
			c.opts.Metrics.refused.Inc()
			c.carryOut(ctx, c.groups.Failed(group, code, c.NowMs(ctx)))
		}
	})
}

// newUUID returns a random (version 4) UUID, the suffix of Kafka's member IDs.
func newUUID(ctx *runtime.Context) string {
	// An actor that is spawned again under the same name draws the same numbers.
	hi, lo := ctx.Rand().Uint64()^uint64(ctx.Now().UnixNano()), ctx.Rand().Uint64() //nolint:gosec // only the bits matter
	hi = hi&^0xf000 | 0x4000
	lo = lo&^(0xc<<60) | 0x8<<60
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", hi>>32, hi>>16&0xffff, hi&0xffff, lo>>48, lo&(1<<48-1))
}
