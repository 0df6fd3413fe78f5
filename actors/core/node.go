package core

import (
	"context"
	"sync/atomic"
	"time"

	"chronik/actors/control/formation"
	"chronik/actors/control/leaders"
	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = 1

// Ports are what a node needs from outside.
type Ports struct {
	System *runtime.System // its actors, with their clock and timers
	Work   runtime.Work    // what runs beside them
	Peers  Peers
	Raft   Raft
	// Living ends when the node begins to stop.
	Living context.Context //nolint:containedctx // ends what runs beside the actors
	// Fatal ends the node.
	Fatal func(error)
}

// Peers are the other nodes of the cluster.
type Peers interface {
	// LeaderOf returns the node that leads a shard as far as this one knows.
	LeaderOf(shard uint64) (*metafsm.Broker, error)
	// Call has another node answer a call, see [Node.Answer].
	Call(ctx context.Context, peer, method string, req []byte) ([]byte, error)
	// CallBulk is Call for large answers.
	CallBulk(ctx context.Context, peer, method string, req []byte) ([]byte, error)
}

// Raft is the engine that replicates shards, with its log.
type Raft interface {
	membership.Raft
	// StartShard starts the local replica of a shard, see [raft.Host.StartShard].
	StartShard(cfg raft.ShardConfig, newSM func() raft.StateMachine) error
	// NewProposer returns a way to propose to a shard that is hosted here.
	NewProposer(shard uint64, onLost func(token uint64)) commit.Proposer
	// Leader returns who leads a shard as its replica here knows.
	Leader(shard, replica uint64) raft.LeaderInfo
	// ReadIndex returns once the replica here has applied what was committed to a shard before.
	ReadIndex(ctx context.Context, shard uint64) error
	// Compact lets a shard's log go up to an index, see [raft.Host.Compact].
	Compact(ctx context.Context, shard, index uint64, pressed bool) error
}

// Self is what a node tells its cluster of itself.
type Self struct {
	Name      string // in Raft's memberships
	BootEpoch uint64 // the number of its start
	Listeners []metafsm.Listener
	Rack      string
	MaxLevel  uint32
}

// Node is a node. It is usable once it has its ports, and knows who it is.
type Node struct {
	Ports
	Self
	// Place is the node's in its cluster, from when it is written down on: only then others may
	// hear of it.
	Place atomic.Pointer[formation.Membership]
	// ID is its broker id, which it has before it hosts anything.
	ID int32

	// Image is the cluster's metadata as the node has them, nil before it has any.
	Image   atomic.Pointer[metafsm.Image]
	Table   partition.Table // of the partitions here
	Shards  Shards
	Leaders leaders.Table
	Groups  Groups
	Txns    Transactions
	Moves   mover.Progress
	Moving  *mover.Shards // the ends of moves that are here

	// The actors that have to hear of news.
	Formation, Checkpointer, Metadata, Controller, Replicas, Membership, Mover Actor

	opts     *Options
	client   *metadata.Client
	giveAway atomic.Pointer[membership.GiveAway] // at a stop
}

// Actor is one of the node's actors, or none yet.
type Actor struct{ ref atomic.Pointer[runtime.Ref] }

// Send sends it a message if it is there.
func (a *Actor) Send(msg any) {
	if ref := a.ref.Load(); ref != nil {
		ref.Send(msg)
	}
}

// Runs tells if it is there.
func (a *Actor) Runs() bool { return a.ref.Load() != nil }

// spawn starts an actor of the node's. What it must know is told by brief to each instance,
// and once more when the news reach it, for what changed in between.
func (n *Node) spawn(a *Actor, name string, producer func() runtime.Actor, brief func(*runtime.Ref)) error {
	ref, err := n.System.Spawn(runtime.Props{Name: name, New: producer})
	if err != nil {
		return err
	}
	if a != nil {
		a.ref.Store(ref)
	}
	if brief != nil {
		brief(ref)
	}
	return nil
}

// pause waits for a time, or returns the error of ctx if that ends before.
func (n *Node) pause(ctx context.Context, d time.Duration) error {
	until, cancel := n.Work.Within(ctx, d)
	defer cancel()
	_ = n.Work.Await(until, nil) // it ends with the time
	return ctx.Err()
}

// jobs returns what runs jobs of a name beside the actors.
func (n *Node) jobs(name string) func(job func()) {
	return func(job func()) { n.Work.Go(name, job) }
}

// each calls do for 0 to count-1, at the same time, and returns after all.
func (n *Node) each(name string, count int, do func(i int)) {
	var left atomic.Int64
	left.Store(int64(count))
	done := make(chan struct{})
	for i := range count {
		n.Work.Go(name, func() {
			do(i)
			if left.Add(-1) == 0 {
				close(done)
			}
		})
	}
	if count > 0 {
		_ = n.Work.Await(context.Background(), done) // it never ends
	}
}
