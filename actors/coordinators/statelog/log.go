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
	// ReadIndex confirms that this node leads a shard; it blocks and is called
	// on a goroutine of the actor's.
	ReadIndex func(ctx context.Context, shardID uint64) error
	// AppendTimeout bounds how long an append may wait for its commit; 0
	// means 15 s.
	AppendTimeout time.Duration
	// Certain has appends wait for as long as it takes, and reports none as refused that might
	// still apply: the leadership ends instead, and the next one begins behind it or without it.
	Certain bool
	// Go runs a job that may block beside the actor; nil means on a goroutine.
	// A simulation runs it as an event.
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

// Host tells that a partition of __consumer_offsets is hosted here.
type Host struct {
	Index  int32
	Handle *partition.Handle
}

// Unhost tells that it is not any more. Its coordinator resigns, and is
// attached again if the partition comes back.
type Unhost struct{ ID uint64 }

// Changed tells that something was applied to a partition. It is sent from the
// apply goroutine.
type Changed struct{ ID uint64 }

// Restored tells that a partition's log was taken from another replica. It may lack
// what told of the end of groups that the coordinator knows, so all of it is delivered.
type Restored struct{ ID uint64 }

// MessageClass implements runtime.Classed: nothing tells it again.
func (Restored) MessageClass() runtime.Class { return runtime.Reliable }

type attach struct {
	to    *runtime.Ref
	index int32
}

// readBytes is how much of a log is delivered in one turn.
const readBytes = 1 << 20

// retryInterval is the time between two attempts to read what could not be read.
const retryInterval = time.Second

// retryDue is the timer for them.
type retryDue struct{}

// feed is one partition and its coordinator.
type feed struct {
	index      int32
	handle     *partition.Handle
	to         *runtime.Ref
	next       int64  // offset to deliver next; -1 before the Restore
	leading    int32  // epoch the coordinator was told to lead in, -1 for none
	failing    bool   // the last read failed
	inFlight   int    // appends without an outcome, of all attachments
	leadership uint64 // number of the present one; what an older one asked for is not answered
}

// feeds is what the actor's instances have in common: what was delivered and
// what is in flight does not end with an instance that failed.
type feeds struct {
	byIndex map[int32]*feed
	byID    map[uint64]*feed
	away    map[uint64]*feed       // not hosted, but with appends in flight
	waiting map[int32]*runtime.Ref // attached while their partition is not hosted
	numbers uint64                 // the last one given to a leadership
}

// Log delivers partitions to coordinators and takes their appends.
type Log struct {
	opts Options
	self *runtime.Ref
	*feeds
	read partlog.Read

	retry    *runtime.Timer
	confirms map[uint64]*rounds // by shard
	ctx      context.Context    //nolint:containedctx // ends the goroutines under way
	cancel   context.CancelFunc
}

// Producer returns the actor's producer. Its instances, of which one lives at a
// time, share what they know of partitions and coordinators: nobody tells a new
// one again.
func Producer(opts Options) func() runtime.Actor {
	opts.EnsureDefaults()
	shared := &feeds{
		byIndex: make(map[int32]*feed), byID: make(map[uint64]*feed), away: make(map[uint64]*feed),
		waiting: make(map[int32]*runtime.Ref),
	}
	return func() runtime.Actor {
		l := &Log{opts: opts, feeds: shared, confirms: make(map[uint64]*rounds)}
		l.ctx, l.cancel = context.WithCancel(context.Background())
		return l
	}
}

// Started implements runtime.Starter: it goes on where an instance that failed
// has stopped.
func (l *Log) Started(ctx *runtime.Context) {
	l.self, l.retry = ctx.Self(), ctx.NewTimer(retryDue{})
	l.deliverIf(ctx, func(*feed) bool { return true })
}

// deliverIf delivers what some partitions have.
func (l *Log) deliverIf(ctx *runtime.Context, chosen func(*feed) bool) {
	for _, index := range slices.Sorted(maps.Keys(l.byIndex)) {
		if f := l.byIndex[index]; chosen(f) {
			l.deliver(ctx, f)
		}
	}
}

// Stopping implements runtime.Stopper.
func (l *Log) Stopping(*runtime.Context) { l.letGo() }

// Abandon implements runtime.Abandoner.
func (l *Log) Abandon(*runtime.Context, error) { l.letGo() }

// letGo ends the confirmations under way, which answer by message, and answers
// those that wait for the next ones.
func (l *Log) letGo() {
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
		// Also what was applied before the partition was hosted.
		l.deliverIf(ctx, func(f *feed) bool { return f.handle.Shard == m.ShardID })
	case retryDue:
		l.deliverIf(ctx, func(f *feed) bool { return f.failing })
	case *attach:
		l.attach(ctx, m.index, m.to)
	case *appendAsked:
		l.append(m)
	case *appendDone:
		l.appendDone(ctx, m)
	case *confirmAsked:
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
	f := l.away[m.Handle.ID]
	if f == nil {
		f = &feed{index: m.Index}
	}
	delete(l.away, m.Handle.ID)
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
		l.away[id] = f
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

// deliver sends what was applied since the last time, and the role.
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
		l.readOn(ctx, f, v)
	}
	l.lead(f)
}

// readOn delivers the next piece of a log and sees to it that the rest follows. What
// cannot be read is tried again: nobody else would ask for it before somebody appends.
func (l *Log) readOn(ctx *runtime.Context, f *feed, v *partlog.View) {
	if err := v.Read(&l.read, f.next, readBytes, true, v.HighWatermark()); err != nil {
		if !f.failing {
			ctx.Logger().Error().Err(err).Int32("partition", f.index).Int64("offset", f.next).Msg("group state cannot be read")
		}
		f.failing = true
		if !l.retry.Armed() {
			l.retry.Reset(retryInterval)
		}
		return
	}
	f.failing = false
	// Not by f.next: a log that was mended from a compacted one may end without a batch.
	more := l.read.Next < v.HighWatermark()
	if l.send(f); more {
		l.self.Send(Changed{ID: f.handle.ID}) // others get their turn in between
	}
}

// send hands the batches that were read to the coordinator. Their bytes are
// copied: they may lie in a pooled buffer.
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

// lead tells the coordinator that it leads, or does not any more.
func (l *Log) lead(f *feed) {
	role := f.handle.Role.Load()
	epoch := f.handle.LeaderEpoch(role)
	if !role.Local || !role.Ready || epoch != f.leading {
		f.resign()
	}
	if !role.Local || !role.Ready || f.leading == epoch || f.inFlight > 0 {
		return // not before what an earlier coordinator appended has its outcome
	}
	f.leading, f.leadership = epoch, l.number()
	f.to.Send(&BecomeLeader{
		Epoch: epoch, Start: f.handle.Log().View().HighWatermark(), Leadership: f.leadership,
	})
}

// number returns a number for a leadership, or for the time before it begins.
func (f *feeds) number() uint64 {
	f.numbers++
	return f.numbers
}

// resign ends the leadership that the coordinator was told of.
func (f *feed) resign() {
	if f.leading >= 0 {
		f.to.Send(&Resign{Epoch: f.leading})
		f.leading = -1
	}
}
