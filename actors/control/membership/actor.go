package membership

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// Raft is what the actor needs of the node's Raft host. All methods block and
// are called on the actor's goroutine, one at a time.
type Raft interface {
	Membership(ctx context.Context, shardID uint64) (raft.Members, error)
	Progress(shardID uint64) []raft.Progress
	LastIndex(shardID, replicaID uint64) uint64
	AddNonVoting(ctx context.Context, shardID, replicaID uint64, node string) error
	Promote(ctx context.Context, shardID, replicaID uint64) error
	RemoveReplica(ctx context.Context, shardID, replicaID uint64) error
	TransferLeadership(ctx context.Context, shardID, replicaID uint64) error
}

// Options configure an [Actor].
type Options struct {
	Self      string // this node's name
	Placement placement.Params
	Raft      Raft
	// Propose proposes a metadata command and waits for its result.
	Propose func(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error)
	// Run runs a job outside the actor; nil means a new goroutine.
	Run func(job func())
	// Settle is how long this node leads a shard before it gives leadership
	// back to the preferred replica; 0 means 10 s.
	Settle time.Duration
	// Offline reports whether a node's replica cannot serve all partitions of a shard. Such a
	// replica must not lead if another can. nil means never. It must be goroutine-safe.
	Offline func(shard uint64, node int32) bool
	// Leader returns the node that leads a locally hosted shard, or 0 if unknown. nil means always
	// unknown. It must be goroutine-safe.
	Leader func(shard uint64) int32
	// Nodes reports the health of the nodes. nil treats all as healthy.
	Nodes Nodes
	// Parting reports whether a node is about to stop and has asked to give up its votes. nil means
	// never. It must be goroutine-safe.
	Parting func(node int32) bool
	// Resume is called when an instance starts and must send it the current state, because a
	// restarted instance has missed earlier events. It assumes no leadership that it is not sent.
	Resume func(self *runtime.Ref)
}

// Look asks the actor to check a shard soon, because something other than the image has changed.
type Look struct{ ShardID uint64 }

// GiveAway asks the actor to transfer the leadership of all shards before the node stops. Done is
// called from any goroutine once every transfer was attempted, and again if the actor fails at that
// moment. A restarted instance has lost the request; Options.Resume sends it again.
type GiveAway struct{ Done func() }

// Fail implements runtime.Failer.
func (m *GiveAway) Fail(error) { m.Done() }

type (
	jobDone struct {
		shard uint64
		did   step
		err   error
	}
	lookDue struct{}
)

const (
	// lookInterval is the pause between two rounds over the shards.
	lookInterval = time.Second
	// jobTimeout bounds one step.
	jobTimeout = 5 * time.Second
	// giveAwayTimeout bounds one shard's transfer at a stop.
	giveAwayTimeout = time.Second
)

// Actor reconciles Raft memberships with the metadata.
type Actor struct {
	opts     Options
	self     *runtime.Ref
	timer    *runtime.Timer
	image    *metafsm.Image
	since    map[uint64]time.Time // shards that this node leads
	unseen   map[uint64]bool      // those not yet checked since this node became leader
	queue    []uint64             // shards to check in this round
	busy     bool
	giveAway *GiveAway
	given    map[uint64]bool // shards whose transfer was attempted

	ctx    context.Context //nolint:containedctx // cancels the running job
	cancel context.CancelFunc
}

// New creates the actor; it is the actor's producer.
func New(opts Options) *Actor {
	if opts.Run == nil {
		opts.Run = func(job func()) { go job() }
	}
	if opts.Offline == nil {
		opts.Offline = func(uint64, int32) bool { return false }
	}
	if opts.Leader == nil {
		opts.Leader = func(uint64) int32 { return 0 }
	}
	if opts.Nodes == nil {
		opts.Nodes = equalHealth{}
	}
	if opts.Parting == nil {
		opts.Parting = func(int32) bool { return false }
	}
	opts.Settle = cmp.Or(opts.Settle, 10*time.Second)
	a := &Actor{opts: opts, since: make(map[uint64]time.Time), unseen: make(map[uint64]bool), given: make(map[uint64]bool)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	return a
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.timer = ctx.NewTimer(lookDue{})
	a.timer.Reset(lookInterval)
	a.opts.Resume(a.self)
}

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) {
	a.cancel()
	a.gaveAway()
}

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case events.ImageChanged:
		a.image = m.Or(a.image)
	case events.RoleChanged:
		a.led(ctx, m)
	case Look:
		if !slices.Contains(a.queue, m.ShardID) {
			a.queue = append(a.queue, m.ShardID)
		}
	case *GiveAway:
		a.gaveAway() // only one request is active at a time
		a.giveAway = m
	case jobDone:
		a.done(ctx, m)
	case lookDue:
		if len(a.queue) == 0 { // let a slow round finish, or the last shards would starve
			a.queue = slices.Sorted(maps.Keys(a.since))
			a.queue = append(a.queue, a.ledByDegraded()...)
		}
		a.timer.Reset(lookInterval)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (a *Actor) led(ctx *runtime.Context, m events.RoleChanged) {
	_, before := a.since[m.ShardID]
	switch {
	case m.Leads && !before:
		a.since[m.ShardID] = ctx.Steady()
		a.unseen[m.ShardID] = true
	case !m.Leads:
		delete(a.since, m.ShardID)
	}
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(ctx *runtime.Context) {
	if a.busy || a.image == nil {
		return
	}
	if a.giveAway != nil {
		a.giveNext()
		return
	}
	for len(a.queue) > 0 {
		id := a.queue[0]
		a.queue = a.queue[1:]
		s := a.image.Shard(id)
		since, leading := a.since[id]
		if s != nil && !leading {
			if heir := a.heir(s); heir != 0 {
				a.depose(id, heir)
				return
			}
		}
		if s == nil || !leading || !a.unseen[id] && !needsLook(a.image, s, a.opts) {
			continue
		}
		a.look(id, &facts{
			image: a.image, shard: s, settled: ctx.Steady().Sub(since) >= a.opts.Settle, params: a.opts.Placement,
			offline: a.opts.Offline, nodes: a.opts.Nodes, parting: a.opts.Parting, behind: a.behind(slices.Collect(maps.Keys(a.since))),
		})
		return
	}
}

// behind returns a function that reports whether a node is catching up in any of the given shards,
// which this node leads.
func (a *Actor) behind(led []uint64) func(node int32) bool {
	image, host := a.image, a.opts.Raft
	return func(node int32) bool {
		for _, id := range led {
			s := image.Shard(id)
			if s == nil {
				continue
			}
			replica, member := s.Replica(node)
			if !member {
				continue
			}
			last := host.LastIndex(id, ownReplica(image, s, a.opts.Self))
			for _, p := range host.Progress(id) {
				if p.ReplicaID == replica.ReplicaID && p.Active && !p.Level(last) {
					return true
				}
			}
		}
		return false
	}
}

// ownReplica returns the id of a node's replica of a shard, 0 if it has none.
func ownReplica(image *metafsm.Image, s *metafsm.Shard, name string) uint64 {
	for _, r := range s.Replicas {
		if b := image.Broker(r.NodeID); b != nil && b.Name == name {
			return r.ReplicaID
		}
	}
	return 0
}

// needsLook reports, without asking Raft, whether a shard may need a step. Reading the membership
// costs a round of heartbeats.
func needsLook(image *metafsm.Image, s *metafsm.Shard, opts Options) bool {
	if !metafsmSettled(s) || s.Voters() < min(placement.WantedVoters(image, s, opts.Placement), len(s.Replicas)) {
		return true
	}
	if self := image.BrokerByName(opts.Self); self != nil &&
		(self.Cordoned || opts.Offline(s.ID, self.ID) && s.Voters() > 1 || hasHealthierVoter(opts.Nodes, s, self.ID)) {
		return true
	}
	if slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return opts.Parting(r.NodeID) }) {
		return true
	}
	b := image.Broker(s.Replicas[0].NodeID)
	return s.Kind != metafsm.Meta && b != nil && b.Name != opts.Self && !b.Fenced && opts.Nodes.Recovered(b.ID)
}

// metafsmSettled reports whether the metadata lists every member as a voter.
func metafsmSettled(s *metafsm.Shard) bool {
	return !slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role != metafsm.Voter })
}

// look runs one step for a shard outside the actor.
func (a *Actor) look(id uint64, f *facts) {
	f.self = ownReplica(f.image, f.shard, a.opts.Self)
	a.busy = true
	self := a.self
	a.opts.Run(func() {
		ctx, cancel := context.WithTimeout(a.ctx, jobTimeout)
		defer cancel()
		did, err := a.job(ctx, id, f)
		self.Send(jobDone{shard: id, did: did, err: err})
	})
}

// job determines and executes the next step for a shard. It uses no actor state except the options.
func (a *Actor) job(ctx context.Context, id uint64, f *facts) (step, error) {
	f.follow(a.opts.Raft)
	f.assumeMembers()
	if to := f.better(); to != 0 {
		return step{kind: transfer, replica: to}, a.opts.Raft.TransferLeadership(ctx, id, to)
	}
	var err error
	if f.members, err = a.opts.Raft.Membership(ctx, id); err != nil {
		return step{}, err
	}
	f.follow(a.opts.Raft)
	s := decide(f)
	switch s.kind {
	case nothing:
	case addNonVoting:
		err = a.opts.Raft.AddNonVoting(ctx, id, s.replica, s.node)
	case promote:
		err = a.opts.Raft.Promote(ctx, id, s.replica)
	case removeRaft:
		err = a.opts.Raft.RemoveReplica(ctx, id, s.replica)
	case transfer:
		err = a.opts.Raft.TransferLeadership(ctx, id, s.replica)
	case setRole:
		_, err = a.opts.Propose(ctx, &metafsm.SetReplicaRole{Shard: id, ReplicaID: s.replica, Role: s.role})
	case forget:
		_, err = a.opts.Propose(ctx, &metafsm.RemoveReplica{Shard: id, ReplicaID: s.replica})
	}
	return s, err
}

func (a *Actor) done(ctx *runtime.Context, m jobDone) {
	a.busy = false
	switch {
	case m.err != nil && !errors.Is(m.err, context.Canceled):
		ctx.Logger().Info().Err(m.err).Uint64("shard", m.shard).Stringer("step", m.did.kind).Msg("membership change failed; retrying")
	case m.err == nil && m.did.kind == nothing:
		delete(a.unseen, m.shard) // any further work is visible in the metadata
	case m.err == nil:
		switch {
		case a.giveAway != nil:
		case m.did.kind == promote || m.did.kind == removeRaft:
			// The shard may be halfway through a replacement: finish it before other shards begin theirs.
			a.queue = slices.Insert(a.queue, 0, m.shard)
		default:
			a.queue = append(a.queue, m.shard) // there may be a next step
		}
		ctx.Logger().Info().Uint64("shard", m.shard).Uint64("replica", m.did.replica).Stringer("step", m.did.kind).Msg("membership changed")
	}
}

// giveNext transfers the leadership of the next shard, or calls Done if all were attempted.
func (a *Actor) giveNext() {
	for _, id := range slices.Sorted(maps.Keys(a.since)) {
		s := a.image.Shard(id)
		if s == nil || a.given[id] || s.Voters() < 2 {
			continue
		}
		a.given[id] = true
		a.busy = true
		f := &facts{
			image: a.image, shard: s, self: ownReplica(a.image, s, a.opts.Self), params: a.opts.Placement, offline: a.opts.Offline, nodes: a.opts.Nodes,
		}
		self := a.self
		a.opts.Run(func() {
			ctx, cancel := context.WithTimeout(a.ctx, giveAwayTimeout)
			defer cancel()
			self.Send(jobDone{shard: id, did: step{kind: transfer}, err: a.giveOne(ctx, id, f)})
		})
		return
	}
	a.gaveAway()
}

// giveOne transfers one shard's leadership to a caught-up voter.
func (a *Actor) giveOne(ctx context.Context, id uint64, f *facts) error {
	f.assumeMembers()
	f.follow(a.opts.Raft)
	to := f.successor()
	if to == 0 {
		return errNoSuccessor
	}
	return a.opts.Raft.TransferLeadership(ctx, id, to)
}

var errNoSuccessor = errors.New("no other voter is caught up")

func (a *Actor) gaveAway() {
	if a.giveAway != nil {
		a.giveAway.Done()
		a.giveAway = nil
	}
}
