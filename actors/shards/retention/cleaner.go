package retention

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/wal/partlog"
)

// CleanerOptions configure a [Cleaner].
type CleanerOptions struct {
	// Interval is the time between two passes; 0 means 15 s.
	Interval time.Duration
	Image    func() *metafsm.Image
	Table    *partition.Table
	// Pace throttles compaction, see partlog.Cleaning; nil uses the store's pacing.
	Pace func(ctx context.Context, bytes int) error
	// Checkpoint requests a checkpoint of a shard without waiting for it. Only checkpointed data is
	// compacted. If nil, the cleaner waits for the regular checkpoints.
	Checkpoint func(shard uint64)
	// Stalls receives the partitions whose compaction is stuck; nil discards them.
	Stalls *Stalls
	// Fatal stops the node after a failed fsync (R12).
	Fatal  func(error)
	Logger zerolog.Logger
	// Dynamic returns the node's dynamic settings, which take precedence; nil means none. Send
	// [Reconfigured] when they change.
	Dynamic func() topicconfig.Dynamic
	// Settled reports whether the wall clock is reliable enough for time-based deletion; nil means
	// always.
	Settled func() bool
	// Go runs a pass; nil starts a goroutine. Simulations run it themselves.
	Go func(pass func())
}

// Cleaner compacts the local partitions of topics with cleanup.policy=compact. It also runs on
// followers, because compaction changes only local files. For all partitions, it copies out records
// that keep otherwise unused write-ahead log files alive. The work is I/O-heavy, so it handles one
// partition at a time on its own goroutine.
type Cleaner struct {
	opts   CleanerOptions
	passes schedule
	asked  bool // the last pass requested checkpoints; the next must not, or the requests would never stop
	// tracked is by partition id. Only the running pass uses it.
	tracked map[uint64]tracking
	ctx     context.Context //nolint:containedctx // cancels the running pass
	cancel  context.CancelFunc
}

// passed signals the end of a pass; asked is set if the pass requested checkpoints.
type passed struct{ asked bool }

// afterCheckpoints is the delay after a pass that requested checkpoints. Most disks have written
// them by then.
const afterCheckpoints = time.Second

// NewCleaner returns a new instance of the actor.
func NewCleaner(opts CleanerOptions) *Cleaner {
	opts.Interval = cmp.Or(opts.Interval, 15*time.Second)
	if opts.Go == nil {
		opts.Go = func(pass func()) { go pass() }
	}
	if opts.Settled == nil {
		opts.Settled = func() bool { return true }
	}
	if opts.Stalls == nil {
		opts.Stalls = new(Stalls)
	}
	if opts.Dynamic == nil {
		opts.Dynamic = noSettings
	}
	c := &Cleaner{opts: opts}
	c.passes.interval = func() time.Duration { return opts.Dynamic().CleanerBackoff.Or(opts.Interval) }
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Started implements runtime.Starter.
func (c *Cleaner) Started(ctx *runtime.Context) {
	c.passes.timer = ctx.NewTimer(tick{})
	c.passes.wait(unlimited)
}

// Stopping implements runtime.Stopper.
func (c *Cleaner) Stopping(*runtime.Context) { c.cancel() }

// Abandon implements runtime.Abandoner: the next instance begins a pass of its own.
func (c *Cleaner) Abandon(*runtime.Context, error) { c.cancel() }

// Receive implements runtime.Actor.
func (c *Cleaner) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case tick:
		if !c.opts.Settled() {
			c.passes.timer.Reset(clockPollInterval)
			return
		}
		c.passes.begin()
		now, self, mayAsk := ctx.Now().UnixMilli(), ctx.Self(), !c.asked && c.opts.Checkpoint != nil
		c.opts.Go(func() {
			c.pass(now)
			self.Send(passed{asked: mayAsk && c.askForCheckpoints()})
		})
	case passed:
		limit := unlimited
		if c.asked = m.asked; c.asked {
			limit = afterCheckpoints
		}
		c.passes.wait(limit)
	case Reconfigured:
		c.passes.reconfigured()
	default:
		ctx.Logger().Error().Type("message", m).Msg("bug: unknown message")
	}
}

func (c *Cleaner) pass(nowMs int64) {
	tracked := make(map[uint64]tracking)
	var stalls []Stall
	for t := range c.opts.Image().Topics() {
		for i := range t.Partitions {
			if c.ctx.Err() != nil {
				return
			}
			p := &t.Partitions[i]
			l := c.log(p)
			if l == nil {
				continue
			}
			if t.Config.Compacts() {
				state := c.tracked[p.ID]
				if c.compact(t, p, l, &state, nowMs) {
					state.stall.Topic, state.stall.Partition = t.Name, p.Index
					stalls = append(stalls, state.stall)
				}
				if state.stall.Reason != nil || state.copiedMs != 0 {
					tracked[p.ID] = state
				}
			}
			done, err := l.Reclaim(c.ctx, c.opts.Pace)
			c.report(t, p, "copy out of the write-ahead log's files", done, err)
		}
	}
	c.tracked = tracked
	c.opts.Stalls.list.Store(&stalls)
}

// compact cleans one partition and reports whether its compaction is stuck.
func (c *Cleaner) compact(t *metafsm.Topic, p *metafsm.Partition, l *partlog.Log, state *tracking, nowMs int64) bool {
	done, err := l.Clean(c.ctx, partlog.Cleaning{
		NowMs: nowMs, MinDirtyRatio: t.Config.MinCleanableDirtyRatio, DeleteRetentionMs: t.Config.DeleteRetentionMs,
		MinLagMs: t.Config.MinCompactionLagMs, MaxLagMs: t.Config.MaxCompactionLagMs, Pace: c.opts.Pace,
		KeepTombstones: state.holdsTombstones(nowMs, c.opts.Image().Move(p.ID) != nil, l.TakeCopied()),
	})
	c.report(t, p, "compaction", done, err)
	return state.note(time.UnixMilli(nowMs), done, err)
}

// askForCheckpoints requests the checkpoints that compaction is waiting for and reports whether
// there were any.
func (c *Cleaner) askForCheckpoints() bool {
	var shards []uint64
	for t := range c.opts.Image().Topics() {
		for i := 0; t.Config.Compacts() && i < len(t.Partitions); i++ {
			p := &t.Partitions[i]
			if l := c.log(p); l != nil && !slices.Contains(shards, p.Shard) && l.AwaitsCheckpoint() {
				shards = append(shards, p.Shard)
			}
		}
	}
	for _, id := range shards {
		c.opts.Checkpoint(id)
	}
	return len(shards) > 0
}

// log returns the partition's log if it is local and intact.
func (c *Cleaner) log(p *metafsm.Partition) *partlog.Log {
	h := c.opts.Table.Get(p.ID)
	if h == nil {
		return nil
	}
	if l := h.Log(); l != nil && l.Damage() == nil {
		return l
	}
	return nil
}

func (c *Cleaner) report(t *metafsm.Topic, p *metafsm.Partition, what string, done partlog.Cleaned, err error) {
	log := c.opts.Logger.With().Str("topic", t.Name).Int32("partition", p.Index).Str("what", what).
		Int("segments", done.Segments).Int64("before_bytes", done.Before).Int64("after_bytes", done.After).Logger()
	switch {
	case errors.Is(err, partlog.ErrSync):
		c.opts.Fatal(err)
	case errors.Is(err, partlog.ErrClosed), c.ctx.Err() != nil:
	case err != nil:
		log.Warn().Err(err).Msg("segment rewrite failed; retrying in the next pass")
	case done.Segments > 0:
		log.Debug().Msg("segments rewritten")
	}
}
