package checkpointer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/runtime"
	"chronik/cluster/replica"
	"chronik/wal/vfs"
)

// Shard is a replica that can be checkpointed.
type Shard interface {
	// Checkpoint makes the present state durable and returns its Raft index, 0
	// if the shard can have no checkpoint now.
	Checkpoint(ctx context.Context) (uint64, error)
}

// Sweeper is a [Shard] whose checkpoints can leave deleted records on the disk.
type Sweeper interface {
	// Sweep frees their disk space. It does no I/O if there are none.
	Sweep(ctx context.Context) error
}

// Reserve is disk space set aside for checkpoints, which allow files to be deleted. Its methods
// block on the disk and are called by one job at a time.
type Reserve interface {
	// Hold allocates the space unless it is already held.
	Hold()
	// Spend releases the space and reports whether any was held.
	Spend() bool
}

// noReserve is used if there is none.
type noReserve struct{}

func (noReserve) Hold()       {}
func (noReserve) Spend() bool { return false }

// Options configure an [Actor].
type Options struct {
	// Interval is the longest time between two checkpoints of a shard that
	// has changed; 0 means one minute.
	Interval time.Duration
	// Shards returns the ids of the replicas that can be checkpointed now, sorted.
	Shards func() []uint64
	// Shard returns one of these replicas, or false if it no longer qualifies. Both functions are
	// called on the actor's turn and must not block.
	Shard func(id uint64) (Shard, bool)
	// Compact notifies Raft that a shard's log is no longer needed up to index. pressed is set if
	// the node's log exceeds its space budget. Errors are not fatal: the next checkpoint retries.
	Compact func(ctx context.Context, shardID, index uint64, pressed bool) error
	// Starved is called on the actor's turn with the disk's error when checkpoints start waiting
	// for disk space, and with nil when they resume. It may be nil.
	Starved func(error)
	// Full reports whether the disk is full or nearly full; nil means never.
	Full func() bool
	// Reserve provides space for a checkpoint on a full disk; nil means no reserve.
	Reserve Reserve
	// Fatal stops the node. A checkpoint that fails with a non-retryable error, or repeatedly with
	// a retryable one, means that the storage cannot be trusted (R12).
	Fatal   func(error)
	Metrics *Metrics
	// Go runs a job; nil starts a goroutine. Simulations run it themselves.
	Go func(job func())
}

// Due requests a checkpoint of a shard. Pressed is set if the shard prevents truncation of the
// node's log (R13).
type Due struct {
	ShardID uint64
	Pressed bool
}

// DiskSpaceChanged signals that the disk has become full or has free space again.
type DiskSpaceChanged struct{}

type (
	tick     struct{}
	retryDue struct{}
	finished struct {
		of      *Actor // the instance that started the job
		shardID uint64
		index   uint64
		begin   time.Time
		refused error // retryable disk error; no data was lost
		unswept error // the same for the sweep after a successful checkpoint
		pressed bool
	}
)

// retryPause is the time between two attempts while the disk is full. The log retains the data
// meanwhile.
const retryPause = time.Second

// refusalsMax is how many consecutive checkpoints of a shard may fail with a retryable error other
// than a full disk.
const refusalsMax = 5

// fullInterval replaces Options.Interval on a full disk, so that the space of deleted data and of
// the log is freed soon.
const fullInterval = 2 * time.Second

// Actor schedules checkpoints. State lost in a restart is rebuilt at the next interval.
type Actor struct {
	opts    Options
	self    *runtime.Ref
	timer   *runtime.Timer
	next    time.Time       // when timer is due
	queue   []uint64        // shards that are due
	pressed map[uint64]bool // queued shards that prevent log truncation
	running bool
	starved map[uint64]struct{} // shards that wait for disk space
	refused map[uint64]int      // consecutive retryable failures, by shard
	retry   *runtime.Timer      // retries the shards in refused
	ctx     context.Context     //nolint:containedctx // cancels the running job
	cancel  context.CancelFunc
}

// New returns a new instance of the actor.
func New(opts Options) *Actor {
	opts.Interval = cmp.Or(opts.Interval, time.Minute)
	if opts.Reserve == nil {
		opts.Reserve = noReserve{}
	}
	if opts.Starved == nil {
		opts.Starved = func(error) {}
	}
	if opts.Full == nil {
		opts.Full = func() bool { return false }
	}
	if opts.Go == nil {
		opts.Go = func(job func()) { go job() }
	}
	a := &Actor{opts: opts, pressed: make(map[uint64]bool), starved: make(map[uint64]struct{}), refused: make(map[uint64]int)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.timer = ctx.NewTimer(tick{})
	a.schedule(ctx)
	a.retry = ctx.NewTimer(retryDue{})
	a.opts.Starved(nil)
}

// Stopping implements runtime.Stopper. It does not wait for a running job.
func (a *Actor) Stopping(*runtime.Context) { a.cancel() }

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case Due:
		a.enqueue(m.ShardID)
		a.pressed[m.ShardID] = a.pressed[m.ShardID] || m.Pressed
	case tick:
		for _, id := range a.opts.Shards() {
			a.enqueue(id)
			a.pressed[id] = a.pressed[id] || a.opts.Full()
		}
		a.schedule(ctx)
	case DiskSpaceChanged:
		if ctx.Steady().Add(a.interval()).Before(a.next) { // repeated changes never postpone the timer
			a.schedule(ctx)
		}
	case retryDue:
		for _, id := range slices.Sorted(maps.Keys(a.refused)) {
			a.enqueue(id)
		}
	case finished:
		if m.of == a {
			a.running = false
		}
		if m.refused != nil {
			a.wait(ctx, &m)
			break
		}
		took := ctx.Steady().Sub(m.begin)
		a.opts.Metrics.seconds.Observe(took.Seconds())
		ctx.Logger().Debug().Uint64("shard", m.shardID).Uint64("index", m.index).Dur("took", took).Msg("checkpoint written")
		if m.unswept != nil && !vfs.IsFull(m.unswept) { // a full disk is reported elsewhere
			ctx.Logger().Warn().Err(m.unswept).Msg("disk space of deleted records was not freed; retrying at the next checkpoint interval")
		}
		a.proceed(m.shardID)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
	a.start(ctx)
}

// wait schedules the retry of a failed checkpoint.
func (a *Actor) wait(ctx *runtime.Context, m *finished) {
	a.refused[m.shardID]++
	switch {
	case !vfs.IsFull(m.refused):
		ctx.Logger().Warn().Err(m.refused).Msg("checkpoint write failed")
		if a.refused[m.shardID] > refusalsMax {
			a.opts.Fatal(m.refused)
			return
		}
	case len(a.starved) == 0:
		a.opts.Starved(m.refused)
		fallthrough
	default:
		a.starved[m.shardID], a.refused[m.shardID] = struct{}{}, 0
	}
	a.pressed[m.shardID] = a.pressed[m.shardID] || m.pressed
	a.retry.Reset(retryPause)
}

// proceed clears a shard's retry state.
func (a *Actor) proceed(id uint64) {
	delete(a.refused, id)
	if _, waited := a.starved[id]; !waited {
		return
	}
	delete(a.starved, id)
	if len(a.starved) == 0 {
		a.opts.Starved(nil)
	}
}

// schedule sets the timer for the next interval.
func (a *Actor) schedule(ctx *runtime.Context) {
	a.next = ctx.Steady().Add(a.interval())
	a.timer.Reset(a.interval())
}

func (a *Actor) interval() time.Duration {
	if a.opts.Full() {
		return min(fullInterval, a.opts.Interval)
	}
	return a.opts.Interval
}

func (a *Actor) enqueue(id uint64) {
	if slices.Contains(a.queue, id) {
		return
	}
	a.queue = append(a.queue, id)
}

func (a *Actor) start(ctx *runtime.Context) {
	for !a.running && len(a.queue) > 0 {
		id := a.queue[0]
		a.queue = a.queue[1:]
		pressed := a.pressed[id]
		delete(a.pressed, id)
		s, ok := a.opts.Shard(id)
		if !ok {
			a.proceed(id)
			continue
		}
		a.running = true
		begin := ctx.Steady()
		a.opts.Go(func() { a.job(id, s, pressed, begin) })
	}
}

// job writes one checkpoint. An instance runs one job at a time, but a restarted instance may start
// another concurrently, which the replica must tolerate.
func (a *Actor) job(id uint64, s Shard, pressed bool, begin time.Time) {
	index, err := s.Checkpoint(a.ctx)
	if replica.IsDiskFull(err) && a.opts.Reserve.Spend() {
		index, err = s.Checkpoint(a.ctx)
	}
	switch {
	case replica.IsRetryable(err):
		a.self.Send(finished{of: a, shardID: id, refused: err, pressed: pressed})
		return
	case err != nil:
		if a.ctx.Err() == nil {
			a.opts.Fatal(err)
		}
		return
	}
	if index > 0 {
		err := a.opts.Compact(a.ctx, id, index, pressed)
		if vfs.IsFull(err) && a.opts.Reserve.Spend() { // compacting the log frees space, but needs some first
			err = a.opts.Compact(a.ctx, id, index, pressed)
		}
		if err != nil {
			a.opts.Metrics.refused.Inc()
		}
	}
	a.opts.Reserve.Hold()
	var unswept error
	if sweeper, ok := s.(Sweeper); ok {
		unswept = sweeper.Sweep(a.ctx)
	}
	if unswept != nil && !replica.IsRetryable(unswept) {
		if a.ctx.Err() == nil {
			a.opts.Fatal(unswept)
		}
		return
	}
	a.self.Send(finished{of: a, shardID: id, index: index, begin: begin, unswept: unswept})
}

// Metrics of the checkpointer.
type Metrics struct {
	seconds prometheus.Histogram
	refused prometheus.Counter
}

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "chronik", Subsystem: "checkpoint", Name: "seconds",
			Help: "Time to write one shard's checkpoint.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "checkpoint", Name: "compactions_refused_total",
			Help: "Raft log compactions that failed after a checkpoint. The next checkpoint retries.",
		}),
	}
	reg.MustRegister(m.seconds, m.refused)
	return m
}
