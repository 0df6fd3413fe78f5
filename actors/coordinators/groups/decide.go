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
	if group, ok := groupfsm.Turn(r.Body); ok {
		c.Enqueue(ctx, group, r)
	} else if _, ok := r.Body.(*kmsg.HeartbeatRequest); ok {
		c.Decide(ctx, r)
	} else {
		c.Read(ctx, r)
	}
}

// Decide implements host.Machine.
func (c *coordinator) Decide(ctx *runtime.Context, r *host.Request) {
	call := groupfsm.Call{NowMs: c.NowMs(ctx), ClientID: r.Client.ID, ClientHost: r.Client.Host, Guard: r.Client.Guard}
	if join, ok := r.Body.(*kmsg.JoinGroupRequest); ok {
		if code := c.opts.Memory.refuses(c.groups.Growth(join)); code != codeNone {
			r.Reject(code)
			return
		}
		if join.MemberID == "" {
			call.Unique = newUUID(ctx)
		}
	}
	call.Token = c.Track(r)
	c.carryOut(ctx, c.groups.Decide(call, r.Body))
}

// Timeout implements host.Machine.
func (c *coordinator) Timeout(ctx *runtime.Context, t groupfsm.Timer, _ int64) {
	c.EnqueueFunc(ctx, t.Group, func() { c.carryOut(ctx, c.groups.Timeout(t, c.NowMs(ctx))) })
}

// carryOut executes the effects of a decision.
func (c *coordinator) carryOut(ctx *runtime.Context, fx groupfsm.Effects) {
	c.Reply(fx.Replies)
	for _, t := range fx.Timers {
		c.At(t.AtMs, t)
	}
	c.opts.Metrics.rebalances.Add(float64(fx.Rebalances))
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
	hi, lo := ctx.Rand().Uint64(), ctx.Rand().Uint64()
	hi = hi&^0xf000 | 0x4000
	lo = lo&^(0xc<<60) | 0x8<<60
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", hi>>32, hi>>16&0xffff, hi&0xffff, lo>>48, lo&(1<<48-1))
}
