package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/replica"
)

// Report holds the state digests of one replica of a shard.
type Report struct {
	Replica uint64
	Digests []replica.Digest
}

// Verdict is the result of comparing the reports of a shard's replicas.
type Verdict struct {
	// Index is the Raft index at which digests differ, 0 if they do not.
	Index uint64
	// Digest is that of the majority; if there is none it is 0.
	Digest uint64
	// Minority are the replicas that differ from a majority of the voters.
	Minority []uint64
	// Divided are the replicas that differ from each other when no digest has a majority.
	Divided []uint64
}

// Judge compares digests at equal Raft indexes (R5). Diverged states never converge again, so any
// index at which a majority agrees is sufficient. The majority is counted over all voters, not only
// those that reported, so a majority of replicas is never declared diverged.
func Judge(voters []uint64, reports []Report) Verdict {
	byIndex := make(map[uint64]map[uint64][]uint64) // replicas by digest
	for _, r := range reports {
		for _, d := range r.Digests {
			if byIndex[d.Index] == nil {
				byIndex[d.Index] = make(map[uint64][]uint64)
			}
			byIndex[d.Index][d.Value] = append(byIndex[d.Index][d.Value], r.Replica)
		}
	}
	var out Verdict
	for _, index := range slices.SortedFunc(maps.Keys(byIndex), func(a, b uint64) int { return cmp.Compare(b, a) }) {
		groups := byIndex[index]
		if len(groups) < 2 {
			continue
		}
		v := Verdict{Index: index}
		found := false
		for value, members := range groups {
			v.Divided = append(v.Divided, members...)
			if count(voters, members) > len(voters)/2 {
				v.Digest, found = value, true
			}
		}
		slices.Sort(v.Divided)
		if !found {
			if out.Index == 0 {
				out = v
			}
			continue
		}
		v.Minority = slices.DeleteFunc(v.Divided, func(r uint64) bool { return slices.Contains(groups[v.Digest], r) })
		v.Divided = nil
		return v
	}
	return out
}

func count(voters, members []uint64) (n int) {
	for _, m := range members {
		if slices.Contains(voters, m) {
			n++
		}
	}
	return n
}

// CompareOptions configure a [Comparer].
type CompareOptions struct {
	// Interval is the time between two comparisons; 0 means 10 s.
	Interval time.Duration
	// Led returns the shards that this node leads. It is called on the actor's turn.
	Led func() []uint64
	// Compare collects and judges the reports of a shard's replicas and takes diverged replicas
	// offline. It blocks and is called through Run.
	Compare func(ctx context.Context, shard uint64) error
	// Run runs a job outside the actor; nil means a new goroutine.
	Run func(job func())
}

type (
	compareDue struct{}
	compared   struct {
		by    *Comparer
		shard uint64
		err   error
	}
)

// Comparer periodically compares the replica states of each shard that this node leads, one shard
// at a time.
type Comparer struct {
	opts   CompareOptions
	self   *runtime.Ref
	timer  *runtime.Timer
	queue  []uint64
	ctx    context.Context //nolint:containedctx // cancels the running job
	cancel context.CancelFunc
}

// NewComparer returns a new instance of the actor.
func NewComparer(opts CompareOptions) *Comparer {
	opts.Interval = cmp.Or(opts.Interval, 10*time.Second)
	if opts.Run == nil {
		opts.Run = func(job func()) { go job() }
	}
	c := &Comparer{opts: opts}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Started implements runtime.Starter.
func (c *Comparer) Started(ctx *runtime.Context) {
	c.self = ctx.Self()
	c.timer = ctx.NewTimer(compareDue{})
	c.timer.Reset(c.opts.Interval)
}

// Stopping implements runtime.Stopper.
func (c *Comparer) Stopping(*runtime.Context) { c.cancel() }

// Abandon implements runtime.Abandoner.
func (c *Comparer) Abandon(*runtime.Context, error) { c.cancel() }

// Receive implements runtime.Actor.
func (c *Comparer) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case compareDue:
		c.queue = c.opts.Led()
	case *compared:
		if m.by != c {
			return
		}
		if m.err != nil && c.ctx.Err() == nil {
			ctx.Logger().Debug().Err(m.err).Uint64("shard", m.shard).Msg("replica state comparison incomplete")
		}
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
		return
	}
	c.next()
}

func (c *Comparer) next() {
	if len(c.queue) == 0 {
		c.timer.Reset(c.opts.Interval)
		return
	}
	shard := c.queue[0]
	c.queue = c.queue[1:]
	self, compare, ctx := c.self, c.opts.Compare, c.ctx
	c.opts.Run(func() { self.Send(&compared{by: c, shard: shard, err: compare(ctx, shard)}) })
}
