package groups

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// work is one thing that changes a group and waits for the group's turn: a
// request, a deadline, a clean-up, or the removal of topics.
type work struct {
	request *Request
	timer   *groupfsm.Timer
	topics  []string // nil and no request, no timer: clean up
}

// turn is the queue of one group; it exists while there is something in it or
// an append in flight.
type turn struct {
	queue []work
}

// request takes in one request.
func (c *coordinator) request(ctx *runtime.Context, r *Request) {
	switch {
	case c.lead == nil:
		r.fail(codeNotCoordinator)
		return
	case c.lead.groups == nil:
		r.fail(codeCoordinatorLoading)
		return
	case c.lead.held() >= c.opts.MaxWaiting:
		r.fail(codeCoordinatorNotAvailable)
		return
	}
	if parts := groupfsm.Split(r.Body); len(parts) != 1 {
		g := NewGather(len(parts), ReplyFunc(r.reply), func(parts []kmsg.Response) kmsg.Response { return groupfsm.Merge(r.Body, parts) })
		for i, part := range parts {
			c.admit(ctx, NewRequest(part, r.ClientID, r.ClientHost, g.Slot(i)))
		}
		return
	}
	c.admit(ctx, r)
}

// admit gives a request of at most one group its way: reads wait for the
// leadership to be confirmed, heartbeats are decided at once, the rest waits
// for the group's turn.
func (c *coordinator) admit(ctx *runtime.Context, r *Request) {
	group, ok := groupfsm.GroupOf(r.Body)
	if ok && groupfsm.PartitionFor(group, c.opts.Partitions) != c.opts.Partition {
		r.fail(codeNotCoordinator)
		return
	}
	if _, ok := groupfsm.Turn(r.Body); ok {
		c.enqueue(ctx, group, work{request: r})
		return
	}
	if _, ok := r.Body.(*kmsg.HeartbeatRequest); ok {
		c.decide(ctx, r)
		return
	}
	c.read(ctx, r)
}

// held counts the requests the leadership has not answered.
func (l *leadership) held() int {
	return len(l.waiting) + l.queued + len(l.reads.next) + len(l.reads.asked)
}

func (c *coordinator) enqueue(ctx *runtime.Context, group string, w work) {
	l := c.lead
	t := l.turns[group]
	if t == nil {
		t = &turn{}
		l.turns[group] = t
	}
	t.queue = append(t.queue, w)
	l.queued++
	c.pump(ctx, group)
}

// pump decides what waits for a group until one decision has to be appended.
func (c *coordinator) pump(ctx *runtime.Context, group string) {
	l := c.lead
	t := l.turns[group]
	for t != nil && len(t.queue) > 0 && !l.groups.Busy(group) {
		w := t.queue[0]
		t.queue[0] = work{}
		t.queue = t.queue[1:]
		l.queued--
		c.do(ctx, group, w)
	}
	if t != nil && len(t.queue) == 0 {
		delete(l.turns, group)
	}
}

func (c *coordinator) do(ctx *runtime.Context, group string, w work) {
	nowMs := c.lead.nowMs(ctx)
	switch {
	case w.request != nil:
		c.decide(ctx, w.request)
	case w.timer != nil:
		c.carryOut(ctx, c.lead.groups.Timeout(*w.timer, nowMs))
	case w.topics != nil:
		c.carryOut(ctx, c.lead.groups.RemoveTopics(group, w.topics, nowMs))
	default:
		c.carryOut(ctx, c.lead.groups.Cleanup(group, nowMs))
	}
}

// decide lets groupfsm decide a request.
func (c *coordinator) decide(ctx *runtime.Context, r *Request) {
	if c.refuse(r) {
		return
	}
	c.tokens++
	call := groupfsm.Call{
		Token: c.tokens, NowMs: c.lead.nowMs(ctx),
		ClientID: r.ClientID, ClientHost: r.ClientHost, Guard: r.Guard,
	}
	if j, ok := r.Body.(*kmsg.JoinGroupRequest); ok && j.MemberID == "" {
		call.Unique = newUUID(ctx)
	}
	c.lead.waiting[call.Token] = r
	c.carryOut(ctx, c.lead.groups.Decide(call, r.Body))
}

// newUUID returns a random (version 4) UUID, which Kafka's member ids end in.
func newUUID(ctx *runtime.Context) string {
	hi, lo := ctx.Rand().Uint64(), ctx.Rand().Uint64()
	hi = hi&^0xf000 | 0x4000
	lo = lo&^(0xc<<60) | 0x8<<60
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", hi>>32, hi>>16&0xffff, hi&0xffff, lo>>48, lo&(1<<48-1))
}

// answer passes on a reply of groupfsm.
func (l *leadership) answer(r groupfsm.Reply) {
	if req := l.waiting[r.Token]; req != nil {
		delete(l.waiting, r.Token)
		req.reply(r.Response)
	}
}

// carryOut does what a decision asks for.
func (c *coordinator) carryOut(ctx *runtime.Context, fx groupfsm.Effects) {
	l := c.lead
	for _, r := range fx.Replies {
		l.answer(r)
	}
	for _, t := range fx.Timers {
		l.timers.Add(t.AtMs, t)
	}
	c.opts.Metrics.rebalances.Add(float64(fx.Rebalances))
	if len(fx.Records) > 0 {
		c.append(ctx, fx)
	}
}

// fireDue gives every deadline that has passed to its group's turn.
func (c *coordinator) fireDue(ctx *runtime.Context) {
	if c.lead == nil || c.lead.groups == nil {
		return
	}
	nowMs := c.lead.nowMs(ctx)
	for {
		t, ok := c.lead.timers.Due(nowMs)
		if !ok {
			return
		}
		c.enqueue(ctx, t.Group, work{timer: &t})
	}
}

// sweepOffsets expires offsets and removes empty groups. Only the leader
// decides; followers see the tombstones (R5).
func (c *coordinator) sweepOffsets(ctx *runtime.Context) {
	if c.lead == nil || c.lead.groups == nil {
		return
	}
	if !c.opts.Settled() {
		c.sweep.Reset(time.Second)
		return
	}
	nowMs := c.lead.nowMs(ctx)
	for _, group := range c.lead.groups.Groups() {
		if c.lead.groups.NeedsCleanup(group, nowMs) {
			c.enqueue(ctx, group, work{})
		}
	}
	c.sweep.Reset(c.opts.SweepInterval)
}

func (c *coordinator) topicsDeleted(ctx *runtime.Context, m *TopicsDeleted) {
	if c.lead == nil || c.lead.groups == nil || len(m.Names) == 0 {
		return
	}
	for _, group := range c.lead.groups.Groups() {
		c.enqueue(ctx, group, work{topics: m.Names})
	}
}
