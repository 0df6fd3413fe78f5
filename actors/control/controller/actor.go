package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// Options configure an [Actor].
type Options struct {
	Self      string // this node's name
	Placement placement.Params
	// FenceAfter is how long a broker may be away before it is fenced; 0 means
	// 3 s.
	FenceAfter time.Duration
	// ReplaceAfter is how long a voter of the metadata may be away before another
	// node votes in its place; 0 means 5 minutes.
	ReplaceAfter time.Duration
	// ReplaceIdleAfter is how long a node may be away before others get what it has of
	// shards that carry nothing, and what it was still being filled with; 0 means 30 s.
	ReplaceIdleAfter time.Duration
	// RetireAfter is how long a shard that was made on request must have carried
	// nothing before it is retired: the next topic may ask for the same replicas.
	// 0 means a minute.
	RetireAfter time.Duration
	// Propose proposes a command and calls done exactly once, from any
	// goroutine; done only hands over.
	Propose func(cmd metafsm.Command, done func(metadata.Reply))
	// Resume is called when an instance starts, to send it the present facts:
	// one that takes a failed one's place has missed the news.
	Resume func(self *runtime.Ref)
}

// PeerChanged tells if a node can be reached. This one always is.
type PeerChanged struct {
	Name      string
	BootEpoch uint64 // of the process that is reached
	Up        bool
}

type (
	proposed struct {
		reply metadata.Reply
		what  string
	}
	lookDue struct{}
)

// lookInterval is the pause between two looks while the node leads.
const lookInterval = 500 * time.Millisecond

// surplusAfter is how long a shard may have a member too many, see [placement.Surplus].
const surplusAfter = 5 * time.Second

type peer struct {
	up    bool
	boot  uint64
	since time.Time
}

// Actor is the controller.
type Actor struct {
	opts    Options
	self    *runtime.Ref
	timer   *runtime.Timer
	image   *metafsm.Image
	term    uint64
	leading bool
	since   time.Time // when this node became leader
	peers   map[string]peer
	spare   lasting[uint64] // shards that carry nothing
	surplus lasting[metafsm.SetReplicaRole]
	busy    bool // a command is on its way
	paused  bool // until lookDue
}

// New creates the actor; it is the actor's producer.
func New(opts Options) *Actor {
	opts.FenceAfter = cmp.Or(opts.FenceAfter, 3*time.Second)
	opts.ReplaceAfter = cmp.Or(opts.ReplaceAfter, 5*time.Minute)
	opts.ReplaceIdleAfter = cmp.Or(opts.ReplaceIdleAfter, 30*time.Second)
	opts.RetireAfter = cmp.Or(opts.RetireAfter, time.Minute)
	return &Actor{opts: opts, peers: make(map[string]peer)}
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.timer = ctx.NewTimer(lookDue{})
	a.timer.Reset(lookInterval)
	a.opts.Resume(a.self)
}

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case events.ImageChanged:
		a.image = m.Or(a.image)
	case raft.LeaderInfo: // of the metadata
		if m.Term >= a.term {
			if m.IsLocal() && (!a.leading || m.Term > a.term) {
				a.since = ctx.Steady()
			}
			a.term, a.leading = m.Term, m.IsLocal()
		}
	case PeerChanged:
		if p := a.peers[m.Name]; p.up != m.Up || p.boot != m.BootEpoch || p.since.IsZero() {
			a.peers[m.Name] = peer{up: m.Up, boot: m.BootEpoch, since: ctx.Steady()}
		}
	case proposed:
		a.proposed(ctx, m)
	case lookDue:
		a.paused = false
		a.timer.Reset(lookInterval)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(ctx *runtime.Context) {
	if !a.leading || a.busy || a.paused || a.image == nil || a.image.ClusterID() == "" {
		return
	}
	cmd, what := a.next(ctx.Steady())
	if cmd == nil {
		return
	}
	a.busy = true
	self := a.self
	a.opts.Propose(cmd, func(r metadata.Reply) { self.Send(proposed{reply: r, what: what}) })
}

func (a *Actor) proposed(ctx *runtime.Context, m proposed) {
	a.busy = false
	switch {
	case m.reply.Err != nil:
		ctx.Logger().Info().Err(m.reply.Err).Str("change", m.what).Msg("metadata change failed; retrying")
	case m.reply.Result.Code != 0 && !m.reply.Result.Stale:
		ctx.Logger().Warn().Str("change", m.what).Str("reason", m.reply.Result.Message).Msg("metadata change rejected")
	case m.reply.Result.Code == 0:
		ctx.Logger().Info().Msg(m.what)
		return // look at once for more
	}
	a.paused = true
}

// next returns the next command to propose and what it does, in words, or nil.
func (a *Actor) next(now time.Time) (metafsm.Command, string) {
	if cmd, what := a.fence(now); cmd != nil {
		return cmd, what
	}
	away := func(limit time.Duration) func(*metafsm.Broker) bool {
		return func(b *metafsm.Broker) bool { return now.Sub(a.unreachableSince(b)) >= limit }
	}
	if cmd := placement.ReplaceVoter(a.image, away(a.opts.ReplaceAfter)); cmd != nil {
		return cmd, "removing a metadata voter that has been unreachable for too long"
	}
	if cmd := placement.ReplaceIdle(a.image, away(a.opts.ReplaceIdleAfter)); cmd != nil {
		return cmd, "replacing an empty replica on an unreachable node"
	}
	if cmd, ok := a.surplus.due(placement.Surplus(a.image), now, surplusAfter); ok {
		return &cmd, "removing a replacement replica that is no longer needed"
	}
	if cmd, what := a.grow(); cmd != nil {
		return cmd, what
	}
	return a.retire(now)
}

// retire returns the retirement of a shard that nobody needs any more.
func (a *Actor) retire(now time.Time) (metafsm.Command, string) {
	if id, ok := a.spare.due(placement.SpareShards(a.image), now, a.opts.RetireAfter); ok {
		return &metafsm.RetireShard{Shard: id}, fmt.Sprintf("retired empty shard %d", id)
	}
	return nil, ""
}

// lasting remembers since when things have been found at each look.
type lasting[T comparable] map[T]time.Time

// due takes what is found now, and returns the first of it that has lasted for a time.
func (l *lasting[T]) due(found []T, now time.Time, after time.Duration) (first T, ok bool) {
	next := make(lasting[T], len(found))
	for _, x := range found {
		since, known := (*l)[x]
		if !known {
			since = now
		}
		if next[x] = since; !ok && now.Sub(since) >= after {
			first, ok = x, true
		}
	}
	*l = next
	return first, ok
}

// fence returns a change of a broker's fence that is due.
func (a *Actor) fence(now time.Time) (cmd metafsm.Command, what string) {
	for _, b := range a.image.Brokers() {
		if b.BootEpoch == 0 {
			continue // a founder that never registered is fenced already
		}
		p := a.peers[b.Name]
		switch {
		case !p.up && !b.Fenced && b.Name != a.opts.Self && now.Sub(a.unreachableSince(b)) >= a.opts.FenceAfter:
			return &metafsm.FenceBroker{ID: b.ID, BootEpoch: b.BootEpoch, Fenced: true}, "fenced unreachable broker " + b.Name
		case p.up && b.Fenced && p.boot == b.BootEpoch:
			return &metafsm.FenceBroker{ID: b.ID, BootEpoch: b.BootEpoch}, "unfenced broker " + b.Name
		}
	}
	return nil, ""
}

// unreachableSince returns since when a node that is away was so while this one leads. A
// node that was never reached is away since then.
func (a *Actor) unreachableSince(b *metafsm.Broker) time.Time {
	if p := a.peers[b.Name]; p.since.After(a.since) {
		return p.since
	}
	return a.since
}

// grow returns a shard or a replica to add. It waits for nodes that are not reached: they are
// back or fenced soon, and nothing new is to begin on one that has died.
func (a *Actor) grow() (cmd metafsm.Command, what string) {
	if !placement.MayGrow(a.image) || slices.ContainsFunc(a.image.Brokers(), a.isDoubtful) {
		return nil, ""
	}
	if shards := placement.MissingShards(a.image, a.opts.Placement); len(shards) > 0 {
		return &shards[0], "shard created"
	}
	for _, r := range placement.MissingReplicas(a.image) {
		return &r, "replica added to a shard"
	}
	return nil, ""
}

// isDoubtful tells if a node counts as live in the metadata and is not reached.
func (a *Actor) isDoubtful(b *metafsm.Broker) bool {
	return !b.Fenced && b.Name != a.opts.Self && !a.peers[b.Name].up
}
