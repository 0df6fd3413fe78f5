package groupfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// maxBatchBytes closes a batch. The decision that reaches it is still part of the batch.
const maxBatchBytes = 256 << 10

// batch collects the decisions of one group that will be appended together.
type batch struct {
	records        []Record
	bytes, commits int
	rebalances     int
	changes        []Change
	// convert changes the group's protocol once the batch has applied. It closes the batch.
	convert func(nowMs int64)
	waiting []write
}

// Batches reports whether a request may be passed to [Coordinator.Stage].
func Batches(req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest, *kmsg.OffsetCommitRequest:
		return true
	default:
		return false
	}
}

// Stage is [Coordinator.Decide], but keeps the records in the group's open batch, so that further
// decisions can share the append. Each sees the outcome of those before it. The records are returned
// when the batch is full or by [Coordinator.Flush], which must precede any other work in the group's
// turn.
func (c *Coordinator) Stage(call Call, req kmsg.Request) Effects {
	c.decide(call, req)
	id, _ := Turn(req)
	return c.finish(id, call.NowMs, false)
}

// StageTimeout is Stage for a deadline for which [Timer.Batches] is true.
func (c *Coordinator) StageTimeout(t Timer, nowMs int64) Effects {
	c.timeout(t, nowMs)
	return c.finish(t.Group, nowMs, false)
}

// Flush returns the records of a group's open batch, if it has one.
func (c *Coordinator) Flush(groupID string, nowMs int64) Effects {
	return c.finish(groupID, nowMs, true)
}

// finish ends a decision in a group's turn.
func (c *Coordinator) finish(groupID string, nowMs int64, flush bool) Effects {
	if g := c.groups[groupID]; g != nil {
		if b := g.batch; b != nil && (flush || b.convert != nil || b.bytes >= maxBatchBytes) {
			c.flush(g, nowMs)
		}
		c.forgetIfUnused(g)
	}
	return c.take()
}

func (c *Coordinator) flush(g *group, nowMs int64) {
	b := g.batch
	g.batch = nil
	applied := func(nowMs int64) {
		c.out.Rebalances += b.rebalances
		for _, change := range b.changes {
			g.history.add(change)
		}
		if b.convert != nil {
			b.convert(nowMs)
		}
		if g.consumer != nil && len(b.records)+len(b.changes) > b.commits {
			c.acceptDraft(g, nowMs)
		}
		for _, w := range b.waiting {
			w.applied(nowMs)
		}
	}
	if len(b.records) == 0 {
		applied(nowMs)
		return
	}
	c.out.Commits += b.commits
	c.append(g, &write{applied: applied, failed: func(code int16, nowMs int64) {
		if len(b.records) > b.commits {
			c.discardDraft(g, nowMs)
		}
		if len(b.waiting) > 1 { // no single request is to blame
			code = retriableWriteError(code)
		}
		for _, w := range b.waiting {
			w.failed(code, nowMs)
		}
	}}, b.records...)
}

// open returns the group's open batch.
func (g *group) open() *batch {
	if g.batch == nil {
		g.batch = &batch{}
	}
	return g.batch
}

func (g *group) stage(records ...Record) {
	b := g.open()
	b.records = append(b.records, records...)
	for _, r := range records {
		b.bytes += len(r.Key) + len(r.Value)
	}
}

// staged reports whether a group, which may be nil, has records in its open batch.
func (g *group) staged() bool { return g != nil && g.batch != nil && len(g.batch.records) > 0 }

// respond calls send once the records that the decision may depend on have applied. If they fail,
// the request gets an error that makes the client retry.
func (c *Coordinator) respond(g *group, call Call, req kmsg.Request, send func(nowMs int64)) {
	if !g.staged() {
		send(call.NowMs)
		return
	}
	g.batch.waiting = append(g.batch.waiting, write{applied: send, failed: func(code int16, _ int64) {
		c.reply(call.Token, ErrorResponse(req, retriableWriteError(code)))
	}})
}

// respondWith is respond for a response that is complete.
func (c *Coordinator) respondWith(g *group, call Call, req kmsg.Request, resp kmsg.Response) {
	c.respond(g, call, req, func(int64) { c.reply(call.Token, resp) })
}
