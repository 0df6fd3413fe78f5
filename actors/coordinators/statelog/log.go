package statelog

import (
	"context"
	"maps"
	"slices"
	"time"

	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// Options configure a [Log].
type Options struct {
	// ReadIndex confirms that this node leads a shard. It blocks, so it is called through Go.
	ReadIndex func(ctx context.Context, shardID uint64) error
	// AppendTimeout bounds how long an append may wait for its commit; 0
	// means 15 s.
	AppendTimeout time.Duration
	// Certain guarantees that an append reported as failed never applies. Appends then have no
	// timeout. If an outcome is unknown, the leadership ends, and the next one starts either after
	// the batch or without it.
	Certain bool
	// Go runs a blocking job outside the actor; nil means on a goroutine. The simulation runs it as
	// an event.
	Go func(job func())
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	if o.AppendTimeout == 0 && !o.Certain {
		o.AppendTimeout = 15 * time.Second
	}
	if o.Go == nil {
		o.Go = func(job func()) { go job() }
	}
}

// Host reports that a partition of the kind's topic is hosted on this node.
type Host struct {
	Index  int32
	Handle *partition.Handle
}

// Unhost reports that a partition is no longer hosted. Its coordinator resigns, and is attached
// again if the partition comes back.
type Unhost struct{ ID uint64 }

// Changed reports that an entry was applied to a partition. The apply goroutine sends it.
type Changed struct{ ID uint64 }

// Restored reports that a partition's log was replaced with another replica's. That log may lack
// the tombstones of keys that the coordinator knows, so it is delivered from the start.
type Restored struct{ ID uint64 }

// MessageClass implements runtime.Classed: the message is not repeated.
func (Restored) MessageClass() runtime.Class { return runtime.Reliable }

type attach struct {
	to    *runtime.Ref
	index int32
}

// readBytes is how much of a log is delivered per message handled.
const readBytes = 1 << 20

// retryInterval is the pause after a failed read.
const retryInterval = time.Second

// retryDue is the timer message that retries failed reads.
type retryDue struct{}

// feed is one partition and its coordinator.
type feed struct {
	index      int32
	handle     *partition.Handle
	to         *runtime.Ref
	next       int64  // offset to deliver next; -1 until Restart is sent
	leading    int32  // epoch the coordinator was told to lead in, -1 for none
	failing    bool   // the last read failed
	inFlight   int    // appends without an outcome, including those of earlier coordinators
	leadership uint64 // current number; requests made under an older one get no response
}

// feeds is the state that survives a restart of the actor: what was delivered and what is in
// flight.
type feeds struct {
	byIndex  map[int32]*feed
	byID     map[uint64]*feed
	unhosted map[uint64]*feed       // not hosted, but with appends in flight
	waiting  map[int32]*runtime.Ref // attached while their partition is not hosted
	numbers  uint64                 // the last leadership number issued
}

// Log is the actor that delivers partitions to coordinators and forwards their appends.
type Log struct {
	opts Options
	self *runtime.Ref
	*feeds
	read partlog.Read

	retry    *runtime.Timer
	confirms map[uint64]*rounds // by shard
	ctx      context.Context    //nolint:containedctx // cancels the confirmations in flight
	cancel   context.CancelFunc
}

// Producer returns the actor's constructor. Successive instances share their partitions and
// coordinators, because neither is announced again after a restart.
func Producer(opts Options) func() runtime.Actor {
	opts.EnsureDefaults()
	shared := &feeds{
		byIndex: make(map[int32]*feed), byID: make(map[uint64]*feed), unhosted: make(map[uint64]*feed),
		waiting: make(map[int32]*runtime.Ref),
	}
	return func() runtime.Actor {
		l := &Log{opts: opts, feeds: shared, confirms: make(map[uint64]*rounds)}
		l.ctx, l.cancel = context.WithCancel(context.Background())
		return l
	}
}

// Started implements runtime.Starter. It resumes where a failed instance stopped.
func (l *Log) Started(ctx *runtime.Context) {
	l.self, l.retry = ctx.Self(), ctx.NewTimer(retryDue{})
	l.deliverIf(ctx, func(*feed) bool { return true })
}

// deliverIf calls deliver for the chosen partitions, in order.
func (l *Log) deliverIf(ctx *runtime.Context, chosen func(*feed) bool) {
	for _, index := range slices.Sorted(maps.Keys(l.byIndex)) {
		if f := l.byIndex[index]; chosen(f) {
			l.deliver(ctx, f)
		}
	}
}

// Stopping implements runtime.Stopper.
func (l *Log) Stopping(*runtime.Context) { l.cancelConfirms() }

// Abandon implements runtime.Abandoner.
func (l *Log) Abandon(*runtime.Context, error) { l.cancelConfirms() }

// cancelConfirms cancels the confirmations in flight, which then report by message, and fails the queued
// ones.
func (l *Log) cancelConfirms() {
	l.cancel()
	for _, shardID := range slices.Sorted(maps.Keys(l.confirms)) {
		for _, c := range l.confirms[shardID].next {
			c.Fail(nil)
		}
	}
	clear(l.confirms)
}

// Receive implements runtime.Actor.
func (l *Log) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case Host:
		l.host(ctx, m)
	case Unhost:
		l.unhost(m.ID)
	case Changed:
		if f := l.byID[m.ID]; f != nil {
			l.deliver(ctx, f)
		}
	case Restored:
		if f := l.byID[m.ID]; f != nil {
			f.next = -1
			l.deliver(ctx, f)
		}
	case events.RoleChanged:
		// This also delivers what was applied before the partition was hosted.
		l.deliverIf(ctx, func(f *feed) bool { return f.handle.Shard == m.ShardID })
	case retryDue:
		l.deliverIf(ctx, func(f *feed) bool { return f.failing })
	case *attach:
		l.attach(ctx, m.index, m.to)
	case *appendRequest:
		l.append(m)
	case *appendDone:
		l.appendDone(ctx, m)
	case *confirmRequest:
		l.confirm(m)
	case *confirmed:
		l.confirmed(m)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (l *Log) host(ctx *runtime.Context, m Host) {
	if f := l.byIndex[m.Index]; f != nil {
		l.unhost(f.handle.ID)
	}
	f := l.unhosted[m.Handle.ID]
	if f == nil {
		f = &feed{index: m.Index}
	}
	delete(l.unhosted, m.Handle.ID)
	f.handle, f.to, f.next, f.leading = m.Handle, nil, -1, -1
	l.byIndex[m.Index] = f
	l.byID[m.Handle.ID] = f
	if to := l.waiting[m.Index]; to != nil {
		l.attach(ctx, m.Index, to)
	}
}

func (l *Log) unhost(id uint64) {
	f := l.byID[id]
	if f == nil {
		return
	}
	delete(l.byID, id)
	delete(l.byIndex, f.index)
	if f.to != nil {
		f.resign()
		l.waiting[f.index] = f.to
	}
	if f.inFlight > 0 {
		l.unhosted[id] = f
	}
}

func (l *Log) attach(ctx *runtime.Context, index int32, to *runtime.Ref) {
	f := l.byIndex[index]
	if f == nil {
		l.waiting[index] = to
		return
	}
	delete(l.waiting, index)
	f.to, f.next = to, -1
	l.deliver(ctx, f)
}

// deliver sends the batches applied since the last call, then any change of leadership.
func (l *Log) deliver(ctx *runtime.Context, f *feed) {
	log := f.handle.Log()
	if log == nil || f.to == nil {
		return
	}
	v := log.View()
	if f.next < v.LogStart() {
		f.next, f.leading, f.leadership = v.LogStart(), -1, l.number()
		f.to.Send(&Restart{Start: f.next})
	}
	if f.next < v.HighWatermark() {
		l.readNext(ctx, f, v)
	}
	l.lead(f)
}

// readNext delivers the next part of a log and schedules the rest. A failed read is retried on a
// timer, because otherwise only the next append would trigger it.
func (l *Log) readNext(ctx *runtime.Context, f *feed, v *partlog.View) {
	if err := v.Read(&l.read, f.next, readBytes, true, v.HighWatermark()); err != nil {
		if !f.failing {
			ctx.Logger().Error().Err(err).Int32("partition", f.index).Int64("offset", f.next).Msg("cannot read coordinator state; retrying")
		}
		f.failing = true
		if !l.retry.Armed() {
			l.retry.Reset(retryInterval)
		}
		return
	}
	f.failing = false
	// Not f.next: a log repaired from a compacted replica may end in offsets without a batch.
	more := l.read.Next < v.HighWatermark()
	if l.send(f); more {
		l.self.Send(Changed{ID: f.handle.ID}) // lets other partitions run in between
	}
}

// send passes the batches that were read to the coordinator. It copies them, because they may be in
// a pooled buffer.
func (l *Log) send(f *feed) {
	for _, buf := range l.read.Bufs {
		for len(buf) > 0 {
			b, rest, err := batch.Next(buf)
			if err != nil {
				break // reads end at batch boundaries
			}
			f.to.Send(&Applied{
				BaseOffset: b.BaseOffset(), Removed: max(b.BaseOffset()-f.next, 0), Batch: append(batch.Batch(nil), b...),
			})
			f.next = b.NextOffset()
			buf = rest
		}
	}
	l.read.Release()
}

// lead notifies the coordinator when it gains or loses the leadership.
func (l *Log) lead(f *feed) {
	role := f.handle.Role.Load()
	epoch := f.handle.LeaderEpoch(role)
	if !role.Local || !role.Ready || epoch != f.leading {
		f.resign()
	}
	if !role.Local || !role.Ready || f.leading == epoch || f.inFlight > 0 {
		return // a leadership starts only after all earlier appends have an outcome
	}
	f.leading, f.leadership = epoch, l.number()
	f.to.Send(&BecomeLeader{
		Epoch: epoch, Start: f.handle.Log().View().HighWatermark(), Leadership: f.leadership,
	})
}

// number returns the next leadership number. A Restart uses one too.
func (f *feeds) number() uint64 {
	f.numbers++
	return f.numbers
}

// resign ends the coordinator's leadership, if it has one.
func (f *feed) resign() {
	if f.leading >= 0 {
		f.to.Send(&Resign{Epoch: f.leading})
		f.leading = -1
	}
}
