package groups

import (
	"slices"

	"chronik/actors/runtime"
)

// reads are requests that only read. A leader that has been deposed does not
// know it yet, so before answering it asks the log if it still leads (R7).
// One question is under way at a time; what comes meanwhile shares the next.
type reads struct {
	next  []*Request // for the next question
	asked []*Request // covered by the question under way
	token uint64     // of the question, 0: none
	// confirmed is the answer, kept until its NextOffset is replayed.
	confirmed *Confirmed
}

func (r *reads) failAll(code int16) {
	for _, req := range slices.Concat(r.asked, r.next) {
		req.fail(code)
	}
	*r = reads{}
}

// read takes in a request that only reads.
func (c *coordinator) read(ctx *runtime.Context, req *Request) {
	r := &c.lead.reads
	r.next = append(r.next, req)
	if r.token == 0 {
		c.askLog(ctx)
	}
}

func (c *coordinator) askLog(ctx *runtime.Context) {
	r := &c.lead.reads
	c.tokens++
	r.token, r.asked, r.next, r.confirmed = c.tokens, r.next, nil, nil
	c.opts.Log.Confirm(ctx.Self(), c.opts.Partition, c.lead.epoch, r.token)
}

// confirmed takes the log's answer.
func (c *coordinator) confirmed(ctx *runtime.Context, m *Confirmed) {
	if c.lead == nil || c.lead.reads.token != m.Token {
		return
	}
	c.lead.reads.confirmed = m
	c.answerReads(ctx)
}

// answerReads answers what the log has confirmed, once the state has caught up.
func (c *coordinator) answerReads(ctx *runtime.Context) {
	if c.lead == nil || c.lead.reads.confirmed == nil {
		return
	}
	r := &c.lead.reads
	if r.confirmed.Code == codeNone && c.state.NextOffset() < r.confirmed.NextOffset {
		return
	}
	code, asked := r.confirmed.Code, r.asked
	r.token, r.asked, r.confirmed = 0, nil, nil
	for _, req := range asked {
		if code != codeNone {
			req.fail(code)
			continue
		}
		c.decide(ctx, req)
	}
	if len(r.next) > 0 {
		c.askLog(ctx)
	}
}

// replayedTokens returns the appends whose good outcome is covered by what has
// been replayed, in the order they were made.
func (l *leadership) replayedTokens(next int64) []uint64 {
	var tokens []uint64
	for token, a := range l.appends {
		if a.outcome != nil && a.outcome.Code == codeNone && a.outcome.NextOffset <= next {
			tokens = append(tokens, token)
		}
	}
	slices.Sort(tokens)
	return tokens
}
