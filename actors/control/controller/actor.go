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
	// FenceAfter is how long a broker may be unreachable before it is fenced; 0 means 3 s.
	FenceAfter time.Duration
	// ReplaceAfter is how long a metadata voter may be unreachable before another node replaces it;
	// 0 means 5 minutes.
	ReplaceAfter time.Duration
	// ReplaceIdleAfter is how long a node may be unreachable before its replicas of empty shards,
	// and its replicas that are still catching up, move to other nodes; 0 means 30 s.
	ReplaceIdleAfter time.Duration
	// RetireAfter is how long a shard that was created on request must be empty before it is
	// retired; the next topic may ask for the same replicas. 0 means a minute.
	RetireAfter time.Duration
	// Propose proposes a command and calls done exactly once, from any goroutine. done does not
	// block.
	Propose func(cmd metafsm.Command, done func(metadata.Reply))
	// Resume is called when an instance starts and must send it the current state, because a
	// restarted instance has missed earlier events.
	Resume func(self *runtime.Ref)
}

// PeerChanged reports whether a node is reachable. The local node always is.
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

// lookInterval is the time between reconciliation passes on the leader.
const lookInterval = 500 * time.Millisecond

// surplusAfter is how long a shard may have an excess member, see [placement.Surplus].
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
	spare   lasting[uint64] // empty shards
	surplus lasting[metafsm.SetReplicaRole]
	busy    bool // a command is in flight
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
		return // check for more work immediately
	}
	a.paused = true
}

// next returns the next command to propose, or nil, and a description for the log.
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

// retire returns a command that retires a shard which has been empty for RetireAfter.
func (a *Actor) retire(now time.Time) (metafsm.Command, string) {
	if id, ok := a.spare.due(placement.SpareShards(a.image), now, a.opts.RetireAfter); ok {
		return &metafsm.RetireShard{Shard: id}, fmt.Sprintf("retired empty shard %d", id)
	}
	return nil, ""
}

// lasting records since when each item has been found in every pass.
type lasting[T comparable] map[T]time.Time

// due records the items found in this pass and returns the first that has persisted for after.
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

// fence returns a command that fences or unfences a broker, if one is due.
func (a *Actor) fence(now time.Time) (cmd metafsm.Command, what string) {
	for _, b := range a.image.Brokers() {
		if b.BootEpoch == 0 {
			continue // a founder that never registered is fenced already
		}
		p := a.peers[b.Name]
		switch {
		case !p.up && !b.Fenced && b.Name != a.opts.Self && now.Sub(a.unreachableSince(b)) >= a.opts.FenceAfter:
			return &metafsm.FenceBroker{ID: b.ID, BootEpoch: b.BootEpoch, Fenced: true}, "fenced unreachable broker " + b.Display()
		case p.up && b.Fenced && p.boot == b.BootEpoch:
			return &metafsm.FenceBroker{ID: b.ID, BootEpoch: b.BootEpoch}, "unfenced broker " + b.Display()
		}
	}
	return nil, ""
}

// unreachableSince returns when a node became unreachable, but no earlier than when this node
// became leader.
func (a *Actor) unreachableSince(b *metafsm.Broker) time.Time {
	if p := a.peers[b.Name]; p.since.After(a.since) {
		return p.since
	}
	return a.since
}

// grow returns a command that adds a shard or replica. It waits while an unfenced node is
// unreachable: that node will return or be fenced soon, and nothing should be placed on a dead one.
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

// isDoubtful reports whether a node is unreachable but not yet fenced.
func (a *Actor) isDoubtful(b *metafsm.Broker) bool {
	return !b.Fenced && b.Name != a.opts.Self && !a.peers[b.Name].up
}
