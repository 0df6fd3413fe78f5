package core

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"chronik/actors/control/formation"
	"chronik/actors/control/leaders"
	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/wallclock"
	"chronik/actors/runtime"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/partition"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = datadir.MetaShard

// Self is what a node tells its cluster of itself.
type Self struct {
	Name      string // in Raft's memberships; it belongs to the data directory
	Label     string // what people have called it, if anything
	BootEpoch uint64 // the number of its start
	Listeners []metafsm.Listener
	Rack      string
	MaxLevel  uint32
}

// Node is what all parts of a node know.
type Node struct {
	Ports
	Self
	Options *Options
	Dir     *datadir.Dir
	// Clock tells the time of day.
	Clock *wallclock.Clock
	// Living ends when the node begins to stop.
	Living context.Context //nolint:containedctx // ends what runs beside the actors
	// Ready tells that it has started and does not stop.
	Ready atomic.Bool
	// Place is the node's in its cluster, from when it is written down on: only then others may
	// hear of it.
	Place atomic.Pointer[formation.Membership]

	// Image is the cluster's metadata as the node has them, nil before it has any.
	Image   atomic.Pointer[metafsm.Image]
	Table   partition.Table // of the partitions here
	Shards  Shards
	Leaders leaders.Table
	Groups  Groups
	Txns    Transactions
	Moves   mover.Progress
	Moving  *mover.Shards // the ends of moves that are here
	Divided Divided
	Stalls  retention.Stalls // partitions whose compaction is stuck

	// The actors that have to hear of news.
	Formation, Checkpointer, Metadata, Controller, Replicas, Membership, Mover Actor

	id       atomic.Int32
	status   atomic.Pointer[string]
	methods  map[string]method
	links    links
	end      ending
	delay    atomic.Int64 // see SetDelay
	starved  atomic.Bool  // see DiskFull
	client   *metadata.Client
	giveAway atomic.Pointer[membership.GiveAway] // at a stop
}

// New returns a node that has yet to open its data directory.
func New(ports Ports, self Self, opts *Options) *Node {
	n := &Node{Ports: ports, Self: self, Options: opts, methods: make(map[string]method)}
	n.Living, n.end.cease = context.WithCancel(context.Background())
	n.end.halted = make(chan struct{})
	n.links.up, n.links.lost = make(map[string]bool), make(map[string]time.Time)
	n.handleCalls()
	return n
}

// Open opens the data directory, by which the node knows who it is and what time it is.
func (n *Node) Open(dir datadir.Options) (err error) {
	dir.Random, dir.Now, dir.Logger = n.Random, n.Machine.Now(), n.Logger
	if n.Dir, err = datadir.Open(dir); err != nil {
		return err
	}
	id := n.Dir.Identity()
	n.Name, n.BootEpoch = id.Name, id.Boots
	n.TakePlace(&id)
	n.Clock = n.newClock()
	return nil
}

// TakePlace has the node be what its data directory says.
func (n *Node) TakePlace(id *datadir.Identity) {
	n.id.Store(id.NodeID)
	n.Place.Store(id.Place())
}

// ID returns the node's broker id, which it has before it hosts anything; 0 until then.
func (n *Node) ID() int32 { return n.id.Load() }

// ClusterID returns the id of its cluster, empty if it is in none.
func (n *Node) ClusterID() string {
	if place := n.Place.Load(); place != nil {
		return place.ClusterID
	}
	return ""
}

// MetaReplica returns the id of its replica of the metadata. It is in a cluster.
func (n *Node) MetaReplica() uint64 { return n.Place.Load().MetaReplica }

// Placement returns how shards and partitions are placed.
func (n *Node) Placement() placement.Params { return n.Options.Placement }

// SetStatus notes what the start waits for.
func (n *Node) SetStatus(s string) { n.status.Store(&s) }

// Status returns what the node waits for, in a sentence; empty if for nothing.
func (n *Node) Status() string {
	if s := n.status.Load(); s != nil {
		return *s
	}
	return ""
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

// Spawn starts an actor of the node's. What it must know is told by brief to each instance,
// and once more when the news reach it, for what changed in between.
func (n *Node) Spawn(a *Actor, name string, producer func() runtime.Actor, brief func(*runtime.Ref)) error {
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

// Pause waits for a time, or returns the error of ctx if that ends before.
func (n *Node) Pause(ctx context.Context, d time.Duration) error {
	until, cancel := n.Work.Within(ctx, d)
	defer cancel()
	_ = n.Work.Await(until, nil) // it ends with the time
	return ctx.Err()
}

// Jobs returns what runs jobs of a name beside the actors.
func (n *Node) Jobs(name string) func(job func()) {
	return func(job func()) { n.Work.Go(name, job) }
}

// Each calls do for 0 to count-1, at the same time, and returns after all.
func (n *Node) Each(name string, count int, do func(i int)) {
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

// Since returns how long ago a moment of [runtime.Work.Now] was.
func (n *Node) Since(then time.Time) time.Duration { return n.Work.Now().Sub(then) }

// Wait waits for a signal, but no longer than a time, and tells if it came.
func (n *Node) Wait(ctx context.Context, signal <-chan struct{}, d time.Duration) bool {
	until, cancel := n.Work.Within(ctx, d)
	defer cancel()
	return n.Work.Await(until, signal) == nil
}

// IDs lists shards or nodes for people.
func IDs[T int32 | uint64](list []T) string { return strings.Trim(fmt.Sprint(list), "[]") }
