package commit

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
)

// Proposer passes an entry to Raft. An error means that nothing was proposed. Otherwise Raft owns
// cmd, which must come from [raft.NewCommand].
type Proposer interface {
	Propose(token uint64, cmd []byte) error
	Close()
}

// Options configure a [Queue].
type Options struct {
	ShardID uint64
	// EntryBytes is the size at which an entry is proposed even if others are in flight. A larger
	// batch gets its own entry. 0 means 512 KiB.
	EntryBytes int
	// WindowBytes bounds the bytes in flight, which matters when batches exceed EntryBytes. 0 means
	// 16 MiB.
	WindowBytes int
	// WindowEntries bounds the entries proposed and unresolved. 0 means 16.
	WindowEntries int
	// Eager is how many entries may be in flight before an entry smaller than EntryBytes has to
	// wait. 0 means 8: appends that arrive during an fsync are already proposed when it ends, so
	// the next write need not wait for apply.
	Eager int
	// NewProposer creates the queue's access to Raft. onLost reports proposals
	// that Raft has dropped; it may be called on any goroutine.
	NewProposer func(onLost func(token uint64)) Proposer
	// Leader returns the shard's current leader according to Raft. The queue calls it at startup;
	// later changes arrive as messages.
	Leader func() raft.LeaderInfo
	// Full reports whether the disk is nearly full. Like Leader, it is called at startup. nil means
	// not full.
	Full func() bool
	// Doubtful reports whether the wall clock may be wrong, in which case entries carry no time. A
	// shard's time never decreases (R5), so one entry dated next year would keep its producers, and
	// records behind markers, until then. nil means that the clock is correct.
	Doubtful func() bool
	// Role is where the queue publishes the shard's role.
	Role *RoleCell
	// OnRole is called on the queue's turn after the published role has changed. It must only
	// forward the value.
	OnRole  func(Role)
	Metrics *Metrics
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	o.EntryBytes = cmp.Or(o.EntryBytes, 512<<10)
	o.WindowBytes = cmp.Or(o.WindowBytes, 16<<20)
	o.WindowEntries = cmp.Or(o.WindowEntries, 16)
	o.Eager = cmp.Or(o.Eager, 8)
}

type phase int

const (
	// following: another node leads; nothing is proposed.
	following phase = iota
	// fencing: this node leads and waits for its fence to be applied. New operations are queued but
	// not proposed.
	fencing
	// leading: appends are proposed.
	leading
)

// Timers of the queue.
const (
	// sweepInterval is how often deadlines are checked while operations are queued or in flight.
	sweepInterval = 250 * time.Millisecond
	// retryInterval is the delay before a proposal that Raft rejected is retried.
	retryInterval = 10 * time.Millisecond
	// orphanTimeout is how long a deposed leader waits for the new leader's fence to resolve its
	// proposals. If none arrives, as on a partitioned node, they fail with an unknown outcome, so
	// that clients switch to another node well before their own deadline.
	orphanTimeout = time.Second
	// lossTimeout is how long apply may be idle before the oldest proposal is presumed lost. An
	// overloaded replica drops messages without reporting it. If later proposals follow, their
	// rejection reveals the loss sooner. A false positive costs one entry and a pause.
	lossTimeout = 2 * time.Second
)

// flight is an entry that was proposed and is not yet resolved.
type flight struct {
	token uint64
	term  uint64
	run   uint32
	seq   uint64
	at    time.Duration // by runtime.Context.Elapsed
	cmd   []byte        // until it is proposed
	bytes int
	fence bool
	ops   []*Op
}

// Queue is the group-commit actor of one shard.
type Queue struct {
	opts     Options
	proposer Proposer
	self     *runtime.Ref

	phase phase
	term  uint64
	run   uint32
	seq   uint64
	token uint64
	full  bool // the disk is nearly full
	clock appendClock

	lanes       lanes
	flights     []*flight     // in the order of proposal
	lastApplied time.Duration // time of the last apply
	inBytes     int
	free        []*flight
	builder     entry.Builder
	unsent      *flight // built, but not yet accepted by Raft
	watchers    watchers

	sweep, retry     *runtime.Timer
	orphans          *runtime.Timer
	sweeping, closed bool
}

type (
	sweepDue struct{}
	retryDue struct{}
	orphaned struct{}
)

// New returns a new instance of the actor.
func New(opts Options) *Queue {
	opts.EnsureDefaults()
	return &Queue{opts: opts}
}

// Started implements runtime.Starter.
func (q *Queue) Started(ctx *runtime.Context) {
	q.self = ctx.Self()
	q.sweep = ctx.NewTimer(sweepDue{})
	q.retry = ctx.NewTimer(retryDue{})
	q.orphans = ctx.NewTimer(orphaned{})
	self := q.self
	q.proposer = q.opts.NewProposer(func(token uint64) { self.Send(Lost{Token: token}) })
	q.watchers.init()
	q.full = q.opts.Full != nil && q.opts.Full()
	leader := q.opts.Leader()
	q.leaderChanged(leader)
}

// Stopping implements runtime.Stopper. It fails all pending operations.
func (q *Queue) Stopping(*runtime.Context) { q.settleAll() }

// Abandon implements runtime.Abandoner. It fails all pending operations, as Stopping does. The next
// instance starts from Raft's current leader.
func (q *Queue) Abandon(*runtime.Context, error) { q.settleAll() }

func (q *Queue) settleAll() {
	q.closed = true
	q.proposer.Close()
	q.publish(Role{Term: q.term})
	if q.unsent != nil {
		q.failOps(q.unsent.ops, ErrClosing)
		q.unsent = nil
	}
	q.lanes.drain(func(op *Op) { finish(op, Result{Err: ErrClosing}) })
	for _, f := range q.flights {
		q.failOps(f.ops, ErrUnknownOutcome)
	}
	q.flights = nil
	q.opts.Role.oldest.Store(0)
	q.watchers.wakeAll()
}

// Receive implements runtime.Actor.
func (q *Queue) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case *Op:
		q.accept(m, ctx.Elapsed())
	case *Applied:
		q.applied(ctx, m)
		appliedPool.Put(m)
	case Restored:
		q.restored()
	case *Watch:
		q.watchers.add(m)
	case *Unwatch:
		q.watchers.remove(m.Watch)
		m.Gone <- struct{}{}
	case Lost:
		q.lost(m.Token)
	case raft.LeaderInfo:
		q.leaderChanged(m)
	case *StorageState:
		q.storageState(m.Full)
	case sweepDue:
		q.sweepDeadlines(ctx)
	case retryDue:
		q.resume(ctx)
	case orphaned:
		q.failOrphans()
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer: a turn's appends are proposed together.
func (q *Queue) Drained(ctx *runtime.Context) {
	q.pump(ctx)
	if !q.sweeping && q.waits() {
		q.sweeping = true
		q.sweep.Reset(sweepInterval)
	}
}

// waits reports whether an operation is pending, or the role cell still says that one is.
func (q *Queue) waits() bool {
	return q.lanes.ops > 0 || len(q.flights) > 0 || q.unsent != nil || q.opts.Role.Oldest() != 0
}

func (q *Queue) accept(op *Op, now time.Duration) {
	for op != nil {
		next := op.next
		op.deadline = 0
		if op.Timeout > 0 {
			op.deadline = now + op.Timeout
		}
		switch {
		case q.phase == following || !op.belongs(q.term):
			finish(op, Result{Err: ErrNotLeader})
		case q.full && op.large():
			finish(op, Result{Err: ErrStorageFull})
		case len(op.Batch)+op.Bytes > entry.MaxBatchBytes:
			finish(op, Result{Err: ErrTooLarge})
		default:
			q.lanes.push(op)
		}
		op = next
	}
}

// pump proposes entries while the window allows it and there is no reason to wait for a larger
// entry.
func (q *Queue) pump(ctx *runtime.Context) {
	for q.phase == leading && q.unsent == nil && q.lanes.ops > 0 {
		if len(q.flights) >= q.opts.WindowEntries {
			return
		}
		if len(q.flights) >= q.opts.Eager && q.lanes.bytes < q.opts.EntryBytes {
			return
		}
		if len(q.flights) > 0 && q.inBytes+min(q.lanes.bytes, q.opts.EntryBytes) > q.opts.WindowBytes {
			return
		}
		if !q.propose(ctx, q.build(ctx)) {
			return
		}
	}
}

func (q *Queue) build(ctx *runtime.Context) *flight {
	q.seq++
	f := q.newFlight(ctx)
	size := 0
	q.lanes.fill(q.opts.EntryBytes, func(op *Op) {
		size += op.size()
		f.ops = append(f.ops, op)
	})
	q.begin(ctx, f, size)
	for _, op := range f.ops {
		if op.Batch != nil {
			flags := op.Flags
			if op.Missed.Before(op.Origin, op.Batch) {
				flags |= entry.FlagStrictSequence
			}
			item := entry.Append{Partition: op.Partition, Flags: flags, Guard: op.Guard, Batch: op.Batch}
			b := q.builder.AddAppendItem(item)
			op.Lane.expected.stamp(b, op)
			q.clock.stamp(b)
		} else {
			q.addControl(ctx, op.Control)
		}
	}
	q.end(f)
	return f
}

// begin starts building a flight's entry, with about size bytes of items, in a new buffer. The
// buffer is never reused, because Raft, peer links and tails reference it.
func (q *Queue) begin(ctx *runtime.Context, f *flight, size int) {
	h := entry.Header{Term: f.term, Run: f.run, Seq: f.seq}
	nowMs := q.clock.advance(ctx.Now().UnixMilli(), f.ops)
	if q.opts.Doubtful == nil || !q.opts.Doubtful() {
		h.TimeMs = nowMs
	}
	q.builder.Begin(raft.NewCommand(entry.HeaderSize+size), h)
}

func (q *Queue) end(f *flight) {
	f.cmd = q.builder.Bytes()
	f.bytes = len(f.cmd)
}

// addControl adds an internally generated item. An item that cannot be encoded is a bug, and the
// state machine then rejects the whole entry.
func (q *Queue) addControl(ctx *runtime.Context, item entry.Item) {
	if err := q.builder.Add(item); err != nil {
		ctx.Logger().Error().Err(err).Msg("bug: control item out of range")
	}
}

// newFlight returns a flight with the next token and the current (term, run, seq).
func (q *Queue) newFlight(ctx *runtime.Context) *flight {
	var f *flight
	if n := len(q.free); n > 0 {
		f, q.free = q.free[n-1], q.free[:n-1]
	} else {
		f = new(flight)
	}
	q.token++
	*f = flight{token: q.token, term: q.term, run: q.run, seq: q.seq, at: max(ctx.Elapsed(), 1), ops: f.ops[:0]}
	return f
}

func (q *Queue) recycle(f *flight) {
	clear(f.ops)
	f.ops = f.ops[:0]
	q.free = append(q.free, f)
}

// propose passes the built entry to Raft. If Raft rejects it, the entry is kept unchanged and
// retried, because its sequence number in the run is already assigned.
func (q *Queue) propose(ctx *runtime.Context, f *flight) bool {
	err := q.proposer.Propose(f.token, f.cmd)
	if err != nil {
		q.unsent = f
		if !errors.Is(err, raft.ErrNotReady) {
			ctx.Logger().Warn().Err(err).Uint64("shard", q.opts.ShardID).Msg("raft rejected a proposal")
		}
		q.opts.Metrics.refused.Inc()
		q.retry.Reset(retryInterval)
		return false
	}
	f.cmd = nil
	q.flights = append(q.flights, f)
	q.inBytes += f.bytes
	if !f.fence {
		q.opts.Metrics.entryBytes.Observe(float64(f.bytes))
		q.opts.Metrics.entryItems.Observe(float64(len(f.ops)))
	}
	return true
}

// fence starts a run: 0 for a new term, the next one after a loss (R1).
func (q *Queue) fence(ctx *runtime.Context) {
	q.phase = fencing
	q.unsentBack()
	q.seq = 0
	f := q.newFlight(ctx)
	f.fence = true
	q.begin(ctx, f, opOverhead)
	q.addControl(ctx, entry.Fence{})
	q.end(f)
	q.propose(ctx, f)
}

// unsentBack returns the operations of a built but unproposed entry to their
// lanes.
func (q *Queue) unsentBack() {
	if q.unsent == nil {
		return
	}
	q.requeue(q.unsent)
	q.unsent = nil
}

func (q *Queue) requeue(f *flight) {
	for _, v := range slices.Backward(f.ops) {
		switch op := v; {
		case op == nil:
		case op.belongs(q.term):
			q.lanes.pushFront(op)
		default:
			finish(op, Result{Err: ErrNotLeader})
		}
	}
	q.recycle(f)
}

// resume proposes the entry that Raft rejected earlier, or the pending fence.
func (q *Queue) resume(ctx *runtime.Context) {
	if q.closed || q.phase == following {
		return
	}
	f := q.unsent
	if q.phase == fencing {
		if q.fenceInFlight() {
			return
		}
		if f == nil || !q.isFence(f) {
			// The fence also replaces an unsent entry of the ended run. That entry would be
			// rejected, and nothing would then trigger the fence.
			q.fence(ctx)
			return
		}
	}
	if f != nil {
		q.unsent = nil
		q.propose(ctx, f)
	}
}

// isFence reports whether f is the fence that the queue is waiting for.
func (q *Queue) isFence(f *flight) bool {
	return f.fence && f.term == q.term && f.run == q.run
}

func (q *Queue) fenceInFlight() bool { return slices.ContainsFunc(q.flights, q.isFence) }

// lost handles a proposal that apply will not report, or not in time.
func (q *Queue) lost(token uint64) {
	i := q.find(token)
	if i < 0 {
		return // resolved by apply already
	}
	q.opts.Metrics.lost.Inc()
	f := q.flights[i]
	if f.term != q.term || q.phase == following {
		return // the next term's fence will resolve it
	}
	if f.fence {
		q.flights = append(q.flights[:i], q.flights[i+1:]...)
		q.inBytes -= f.bytes
		q.recycle(f)
		if f.run == q.run && q.phase == fencing {
			q.run++
			q.retry.Reset(retryInterval)
		}
		return
	}
	if q.phase == leading && f.run == q.run {
		q.startRun()
	}
}

// startRun stops proposing and schedules the fence that starts the next run.
func (q *Queue) startRun() {
	q.phase = fencing
	q.run++
	q.retry.Reset(0)
}

func (q *Queue) find(token uint64) int {
	for i, f := range q.flights {
		if f.token == token {
			return i
		}
	}
	return -1
}

// applied resolves flights by (term, run, seq).
func (q *Queue) applied(ctx *runtime.Context, m *Applied) {
	q.lastApplied = ctx.Elapsed()
	for i := range m.Entries {
		e := &m.Entries[i]
		items := m.of(e)
		if e.Fenced {
			q.fenceApplied(ctx, e)
		} else {
			q.entryApplied(e, items)
		}
		for j := range items {
			q.watchers.changed(items[j].Partition)
		}
	}
}

func (q *Queue) entryApplied(e *AppliedEntry, items []AppliedItem) {
	if e.Outcome == shardfsm.Refused && e.Seq == 0 {
		q.fenceRefused(e)
		return
	}
	for i, f := range q.flights {
		if f.seq != e.Seq || f.run != e.Run || f.term != e.Term || f.fence {
			continue
		}
		if e.Outcome != shardfsm.Applied {
			// Rejected because an earlier entry was lost. The fence will resolve it.
			if q.phase == leading && f.term == q.term && f.run == q.run {
				q.startRun()
			}
			return
		}
		q.complete(f, items)
		q.removeFlight(i)
		return
	}
}

// fenceRefused skips to a later run, because the shard has already reached this one. This happens
// after a panic: the restarted queue does not know how many runs its predecessor started in the
// term.
func (q *Queue) fenceRefused(e *AppliedEntry) {
	if q.phase != fencing || e.Term != q.term || e.Run != q.run {
		return
	}
	for i, f := range q.flights {
		if q.isFence(f) {
			q.removeFlight(i)
			break
		}
	}
	q.run += min(q.run, maxRunStep) + 1
	q.retry.Reset(retryInterval)
}

// maxRunStep caps the exponentially growing step with which a restarted queue searches for an
// unused run.
const maxRunStep = 1 << 16

func (q *Queue) removeFlight(i int) {
	f := q.flights[i]
	q.inBytes -= f.bytes
	q.flights = append(q.flights[:i], q.flights[i+1:]...)
	q.recycle(f)
}

func (q *Queue) complete(f *flight, items []AppliedItem) {
	for i, op := range f.ops {
		if op == nil {
			continue // timed out before
		}
		it := &items[i]
		if op.Batch != nil {
			op.Lane.expected.learn(op, it)
		}
		finish(op, Result{
			Code: it.Code, BaseOffset: it.BaseOffset, LogStart: it.LogStart, AppendTimeMs: it.AppendTimeMs,
		})
	}
	q.opts.Metrics.committed.Add(float64(len(f.ops)))
}

// fenceApplied resolves every flight that precedes the fence. These were not applied, so they never
// will be.
func (q *Queue) fenceApplied(ctx *runtime.Context, e *AppliedEntry) {
	q.clock.noteShard(e.TimeMs)
	if e.Term > q.term {
		// Another node leads, although Raft's notification has not arrived yet. Further proposals
		// in the old term would be rejected, with no later fence to resolve them.
		q.follow(raft.LeaderInfo{Term: e.Term})
	}
	if q.phase != following && e.Term == q.term && e.Run > q.run {
		// A fence of this queue's predecessor, which had panicked.
		q.run = e.Run
		q.startRun()
	}
	kept := q.flights[:0]
	var dead []*flight
	for _, f := range q.flights {
		if f.term < e.Term || (f.term == e.Term && f.run < e.Run) || (f.fence && f.term == e.Term && f.run == e.Run) {
			q.inBytes -= f.bytes
			dead = append(dead, f)
			continue
		}
		kept = append(kept, f)
	}
	clear(q.flights[len(kept):])
	q.flights = kept
	for _, d := range slices.Backward(dead) {
		if q.phase == following {
			q.failOps(d.ops, ErrNotLeader)
			q.recycle(d)
			continue
		}
		q.requeue(d)
	}
	if q.phase == fencing && e.Term == q.term && e.Run == q.run {
		q.unsentBack() // may be this same fence, if a predecessor proposed an identical one
		q.phase = leading
		q.publish(Role{Term: q.term, Leader: q.opts.Role.Load().Leader, Local: true, Ready: true})
		if e.Run == 0 {
			ctx.Logger().Debug().Uint64("shard", q.opts.ShardID).Uint64("term", q.term).Msg("leading")
		}
	}
}

func (q *Queue) publish(r Role) {
	q.opts.Role.store(r)
	q.opts.OnRole(r)
}

func (q *Queue) leaderChanged(m raft.LeaderInfo) {
	if m.Term < q.term {
		return
	}
	wasLocal := q.phase != following
	if m.IsLocal() && (m.Term > q.term || !wasLocal) {
		q.publish(Role{Term: m.Term, Leader: m.LeaderID, Local: true})
		q.unsentBack()
		q.term, q.run, q.seq = m.Term, 0, 0
		q.lanes.removeIf(func(op *Op) bool { return !op.belongs(q.term) }, func(op *Op) { finish(op, Result{Err: ErrNotLeader}) })
		q.phase = fencing
		q.retry.Reset(0)
		return
	}
	if !m.IsLocal() {
		q.follow(m)
	}
}

// follow stops proposing. Queued operations fail, and proposed ones wait for the new leader's
// fence.
func (q *Queue) follow(m raft.LeaderInfo) {
	q.term = m.Term
	q.publish(Role{Term: m.Term, Leader: m.LeaderID})
	q.phase = following
	q.unsentBack()
	q.lanes.drain(func(op *Op) { finish(op, Result{Err: ErrNotLeader}) })
	q.watchers.wakeAll()
	if len(q.flights) > 0 && !q.orphans.Armed() {
		q.orphans.Reset(orphanTimeout)
	}
}

// restored fails all proposed operations with an unknown outcome. A later fence would report them
// as not applied, but they may be part of the installed snapshot (R3).
func (q *Queue) restored() {
	q.failInFlight()
	if q.phase == fencing {
		q.retry.Reset(retryInterval) // the fence was dropped too
	}
	q.watchers.wakeAll()
}

// failOrphans fails the proposals of a former leadership, if this node is still a follower and no
// other leader's fence has resolved them.
func (q *Queue) failOrphans() {
	if q.phase == following {
		q.failInFlight()
	}
}

// failInFlight fails all proposed operations with ErrUnknownOutcome.
func (q *Queue) failInFlight() {
	for _, f := range q.flights {
		q.failOps(f.ops, ErrUnknownOutcome)
		q.recycle(f)
	}
	q.flights, q.inBytes = q.flights[:0], 0
}

func (q *Queue) storageState(full bool) {
	q.full = full
	if full {
		q.lanes.removeIf(
			(*Op).large,
			func(op *Op) { finish(op, Result{Err: ErrStorageFull}) })
	}
}

// sweepDeadlines fails operations whose deadline has passed.
func (q *Queue) sweepDeadlines(ctx *runtime.Context) {
	q.sweeping = false
	now := ctx.Elapsed()
	late := func(op *Op) bool { return op.deadline != 0 && op.deadline <= now }
	for _, f := range q.flights {
		q.timeOut(f, late)
	}
	if q.unsent != nil {
		q.timeOut(q.unsent, late)
	}
	q.lanes.removeIf(late, func(op *Op) {
		q.opts.Metrics.timedOut.Inc()
		finish(op, Result{Err: ErrTimedOut})
	})
	q.publishOldest()
	q.detectLoss(now)
	if len(q.flights) == 0 && q.inBytes != 0 {
		ctx.Logger().Error().Int("bytes", q.inBytes).Msg("bug: in-flight bytes counted without an in-flight entry")
	}
}

// detectLoss presumes the oldest entry of the current run lost if nothing has been applied for
// lossTimeout. The entry's age alone is not enough: on a slow disk or link, many queued entries may
// wait longer. Entries of earlier runs wait for the fence.
func (q *Queue) detectLoss(now time.Duration) {
	i := slices.IndexFunc(q.flights, func(f *flight) bool { return f.term == q.term && f.run == q.run })
	if i >= 0 && now-max(q.flights[i].at, q.lastApplied) >= lossTimeout {
		q.lost(q.flights[i].token)
	}
}

// publishOldest publishes the proposal time of the oldest unresolved entry.
func (q *Queue) publishOldest() {
	var at time.Duration
	if len(q.flights) > 0 {
		at = q.flights[0].at
	}
	q.opts.Role.oldest.Store(int64(at))
}

// timeOut fails an entry's expired operations and removes them from the flight, because their
// owners may reuse them immediately.
func (q *Queue) timeOut(f *flight, late func(*Op) bool) {
	for i, op := range f.ops {
		if op != nil && late(op) {
			q.opts.Metrics.timedOut.Inc()
			f.ops[i] = nil
			finish(op, Result{Err: ErrUnknownOutcome})
		}
	}
}

func (q *Queue) failOps(ops []*Op, err error) {
	for _, op := range ops {
		if op != nil {
			finish(op, Result{Err: err})
		}
	}
}
