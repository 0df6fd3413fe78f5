package transactions

import (
	"maps"
	"slices"

	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

// request takes in one request: what changes an id waits for its turn.
func (a *actor) request(ctx *runtime.Context, r *request) {
	l := a.lead
	id, about := txnfsm.IDOf(r.body)
	switch {
	case l == nil, about && groupfsm.PartitionFor(id, a.opts.Partitions) != a.opts.Partition:
		r.fail(codeNotCoordinator)
		return
	case l.txns == nil:
		r.fail(codeCoordinatorLoading)
		return
	case len(l.waiting)+l.queued >= maxWaiting:
		r.fail(codeCoordinatorNotAvailable)
		return
	}
	if _, turn := txnfsm.Turn(r.body); !turn {
		a.decide(ctx, r)
		return
	}
	l.turns[id] = append(l.turns[id], r)
	l.queued++
	a.pump(ctx, id)
}

// pump decides what waits for an id, until a decision has to be appended.
func (a *actor) pump(ctx *runtime.Context, id string) {
	l := a.lead
	for l.turns[id] != nil && !l.txns.Busy(id) {
		queue := l.turns[id]
		r := queue[0]
		if queue[0] = nil; len(queue) == 1 {
			delete(l.turns, id)
		} else {
			l.turns[id] = queue[1:]
		}
		l.queued--
		a.decide(ctx, r)
	}
}

func (a *actor) decide(ctx *runtime.Context, r *request) {
	l := a.lead
	a.tokens++
	token := a.tokens
	l.waiting[token] = r
	call := txnfsm.Call{Token: token, NowMs: l.nowMs(ctx)}
	if !a.take(ctx, func() txnfsm.Effects { return l.txns.Decide(call, r.body) }) {
		delete(l.waiting, token)
		r.fail(codeCoordinatorLoading) // clients try again
	}
}

// take carries out a step, with a new producer id if it needs one. It returns false, and
// nothing has happened, if there is none.
func (a *actor) take(ctx *runtime.Context, step func() txnfsm.Effects) bool {
	fx := step()
	if fx.NeedsProducerID {
		id, ok := a.opts.ProducerID()
		if !ok {
			return false
		}
		a.lead.txns.Grant(id)
		fx = step()
	}
	a.carryOut(ctx, fx)
	return true
}

// carryOut does what a step asks for.
func (a *actor) carryOut(ctx *runtime.Context, fx txnfsm.Effects) {
	l := a.lead
	for _, r := range fx.Replies {
		if fx.Confirm {
			l.proofs.next = append(l.proofs.next, r)
			continue
		}
		l.answer(r)
	}
	a.prove(ctx)
	if fx.Ended != 0 {
		a.opts.OnEnd(fx.Ended)
	}
	for _, t := range fx.Timers {
		l.timers.Add(t.AtMs, t)
	}
	self, number := ctx.Self(), l.number
	for _, m := range fx.Markers {
		a.opts.Mark(m, func(partitions []txnfsm.TopicPartition) {
			self.Send(&marked{leadership: number, markers: m, partitions: partitions})
		})
	}
	if len(fx.Records) > 0 {
		a.append(ctx, fx)
	}
}

func (l *leadership) answer(r txnfsm.Reply) {
	if req := l.waiting[r.Token]; req != nil {
		delete(l.waiting, r.Token)
		req.reply(r.Response)
	}
}

// append builds one batch of a decision's records and hands it to the log.
func (a *actor) append(ctx *runtime.Context, fx txnfsm.Effects) {
	a.tokens++
	token := a.tokens
	a.lead.appends[token] = &inFlight{id: fx.ID}
	a.builder.Reset(batch.Options{})
	var err error
	for _, r := range fx.Records {
		if err == nil {
			err = a.builder.Append(ctx.Now().UnixMilli(), r.Key, r.Value)
		}
	}
	var b batch.Batch
	if err == nil {
		b, err = a.builder.AppendTo(nil)
	}
	if err != nil {
		ctx.Logger().Error().Err(err).Str("id", fx.ID).Msg("the record of a transaction does not fit a batch")
		ctx.Self().Send(&groups.Appended{Token: token, Code: codeUnknownServerError})
		return
	}
	a.opts.Log.Append(ctx.Self(), groups.Append{
		Partition: a.opts.Partition, Epoch: a.lead.epoch, Leadership: a.lead.number, Token: token, Batch: b,
	})
}

// settle goes on with what has its outcome and, if that is good, its records in the state.
func (a *actor) settle(ctx *runtime.Context) {
	if a.lead == nil {
		return
	}
	for _, token := range slices.Sorted(maps.Keys(a.lead.appends)) {
		l := a.lead
		f := l.appends[token]
		if f.outcome == nil || f.outcome.Code == codeNone && a.state.NextOffset() < f.outcome.NextOffset {
			continue
		}
		delete(l.appends, token)
		if f.outcome.Code == codeNone {
			a.carryOut(ctx, l.txns.Applied(f.id, l.nowMs(ctx)))
		} else {
			a.carryOut(ctx, l.txns.Failed(f.id, f.outcome.Code, l.nowMs(ctx)))
		}
		a.pump(ctx, f.id)
	}
}

func (a *actor) marked(ctx *runtime.Context, m *marked) {
	l := a.lead
	if l == nil || l.txns == nil || l.number != m.leadership {
		return
	}
	a.carryOut(ctx, l.txns.Marked(m.markers.ID, m.markers.Ordinal, m.partitions))
	a.pump(ctx, m.markers.ID)
	a.carryOut(ctx, l.txns.Finish(m.markers.ID, l.nowMs(ctx)))
}

// fireDue handles every deadline that has passed.
func (a *actor) fireDue(ctx *runtime.Context) {
	l := a.lead
	if l == nil || l.txns == nil {
		return
	}
	nowMs := l.nowMs(ctx)
	for {
		t, ok := l.timers.Due(nowMs)
		if !ok {
			return
		}
		if !a.take(ctx, func() txnfsm.Effects { return l.txns.Timeout(t, nowMs) }) {
			l.timers.Add(nowMs+l.cfg.Retry.Milliseconds(), t)
		}
		a.pump(ctx, t.ID)
	}
}

// takeCensus looks at all transactions, and now and then removes ids that nobody has used for
// long. What the settings say now counts from here on.
func (a *actor) takeCensus(ctx *runtime.Context) {
	l := a.lead
	if l == nil || l.txns == nil {
		return
	}
	nowMs := l.nowMs(ctx)
	l.cfg = a.config()
	l.txns.Configure(l.cfg)
	a.opts.OnStanding(a.opts.Partition, l.txns.Standing(nowMs-stuckAfter.Milliseconds()))
	if nowMs-l.sweptMs >= l.cfg.CleanupInterval.Milliseconds() && a.opts.Settled() {
		l.sweptMs = nowMs
		for _, id := range a.state.IDs() {
			if !l.txns.Busy(id) && l.txns.NeedsCleanup(id, nowMs) {
				a.carryOut(ctx, l.txns.Cleanup(id, nowMs))
			}
		}
	}
	a.census.Reset(censusInterval)
}

// proofs are answers that no record proves. A leader that was replaced does not know it yet,
// so before they are sent the log is asked if it still leads (R7). One question is under way
// at a time; what comes meanwhile shares the next.
type proofs struct {
	next, asked []txnfsm.Reply
	token       uint64 // of the question, 0: none
}

func (a *actor) prove(ctx *runtime.Context) {
	p := &a.lead.proofs
	if p.token != 0 || len(p.next) == 0 {
		return
	}
	a.tokens++
	p.token, p.asked, p.next = a.tokens, p.next, nil
	a.opts.Log.Confirm(ctx.Self(), a.opts.Partition, a.lead.epoch, p.token)
}

func (a *actor) confirmed(ctx *runtime.Context, m *groups.Confirmed) {
	if a.lead == nil || a.lead.proofs.token != m.Token {
		return
	}
	l := a.lead
	asked := l.proofs.asked
	l.proofs.token, l.proofs.asked = 0, nil
	for _, r := range asked {
		if m.Code == codeNone {
			l.answer(r)
		} else if req := l.waiting[r.Token]; req != nil {
			delete(l.waiting, r.Token)
			req.fail(m.Code)
		}
	}
	a.prove(ctx)
}
