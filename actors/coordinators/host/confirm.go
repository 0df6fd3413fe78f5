package host

import (
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// confirmations holds responses that no append backs. A deposed leader may not know it yet, so the
// log must confirm the leadership first (R7). One confirmation is in flight at a time; whatever
// arrives meanwhile shares the next.
type confirmations struct {
	current, next round
	token         uint64              // of the confirmation in flight, or 0
	result        *statelog.Confirmed // kept until the state has caught up with it
}

// round is what waits for one confirmation.
type round struct {
	reads   []*Request       // to be decided
	replies []groupfsm.Reply // already decided
}

// Read calls Machine.Decide for a read-only request once the leadership is confirmed and the state
// includes everything that was committed by then.
func (c *Coordinator[T]) Read(ctx *runtime.Context, r *Request) {
	next := &c.lead.confirms.next
	next.reads = append(next.reads, r)
	c.confirmNext(ctx)
}

// ReplyConfirmed is Reply, delayed until the leadership is confirmed.
func (c *Coordinator[T]) ReplyConfirmed(ctx *runtime.Context, replies []groupfsm.Reply) {
	next := &c.lead.confirms.next
	next.replies = append(next.replies, replies...)
	c.confirmNext(ctx)
}

func (c *Coordinator[T]) confirmNext(ctx *runtime.Context) {
	f := &c.lead.confirms
	if f.token != 0 || len(f.next.reads)+len(f.next.replies) == 0 {
		return
	}
	c.tokens++
	*f = confirmations{current: f.next, token: c.tokens}
	c.opts.Log.Confirm(ctx.Self(), c.opts.Partition, c.lead.Epoch, f.token)
}

func (c *Coordinator[T]) confirmed(ctx *runtime.Context, m *statelog.Confirmed) {
	if c.lead != nil && c.lead.confirms.token == m.Token {
		c.lead.confirms.result = m
		c.finishRound(ctx)
	}
}

// finishRound serves the current round if its result is known and, for reads, replayed.
func (c *Coordinator[T]) finishRound(ctx *runtime.Context) {
	f := &c.lead.confirms
	result, done := f.result, f.current
	if result == nil || result.Code == codeNone && len(done.reads) > 0 && c.state.NextOffset() < result.NextOffset {
		return
	}
	*f = confirmations{next: f.next}
	if result.Code == codeNone {
		c.Reply(done.replies)
		for _, r := range done.reads {
			c.machine.Decide(ctx, r)
		}
	} else {
		for _, reply := range done.replies {
			c.Reject(reply.Token, result.Code)
		}
		for _, r := range done.reads {
			r.Reject(result.Code)
		}
	}
	c.confirmNext(ctx)
}
