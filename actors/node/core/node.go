package core

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/control/membership"
	"chronik/actors/coordinators"
	"chronik/actors/node/datadir"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/partition"
	"chronik/actors/shards/retention"
	"chronik/cluster/placement"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = datadir.MetaShard

// Node builds the components of this package and connects them to the node's actors. Other
// packages take the components that they use, not the Node.
type Node struct {
	Identity
	Scheduler
	RunState
	Network
	Store
	MetaClient
	Replication
	Actors

	Coordinators coordinators.Services

	Options *Options
	Metrics prometheus.Registerer
	Table   partition.Table  // partitions hosted here
	Moving  *mover.Shards    // local sources and targets of partition moves
	Stalls  retention.Stalls // partitions whose compaction is stuck

	ports    Ports
	delay    atomic.Int64                        // see SetDelay
	giveAway atomic.Pointer[membership.GiveAway] // set during shutdown
}

// New returns a node whose data directory is not open yet.
func New(ports Ports, self Self, opts *Options) *Node {
	n := &Node{Options: opts, Metrics: ports.Metrics, Coordinators: coordinators.New(&opts.Coordinators), ports: ports}
	n.Self, n.Work, n.System = self, ports.Work, ports.System
	n.Living, n.cancel = context.WithCancel(context.Background())
	n.RunState = RunState{Logger: ports.Logger, Ended: ports.Ended, halted: make(chan struct{})}
	n.Network = Network{Peers: ports.Peers, work: n.Work, ready: &n.Ready, methods: map[string]method{}, up: map[string]bool{}, lost: map[string]time.Time{}}
	n.MetaClient = MetaClient{sched: &n.Scheduler, store: &n.Store, ready: &n.Ready}
	n.Replication = Replication{Identity: &n.Identity, Scheduler: &n.Scheduler, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient}
	n.handleCalls()
	return n
}

// Open opens the data directory and loads the node's identity and wall clock from it.
func (n *Node) Open(dir datadir.Options) (err error) {
	dir.Random, dir.Now, dir.Logger = n.ports.Random, n.ports.Machine.Now(), n.Logger
	if n.Dir, err = datadir.Open(dir); err != nil {
		return err
	}
	id := n.Dir.Identity()
	n.Name, n.BootEpoch = id.Name, id.Boots
	n.SetMembership(&id)
	n.Clock = n.newClock()
	return nil
}

// Placement returns how shards and partitions are placed.
func (n *Node) Placement() placement.Params { return n.Options.Placement }

// IDs formats shard or node ids for messages.
func IDs[T int32 | uint64](list []T) string { return strings.Trim(fmt.Sprint(list), "[]") }

// Cease begins the shutdown: it clears Ready and cancels the background jobs.
func (n *Node) Cease() {
	n.Ready.Store(false)
	n.cancel()
}

func (n *Node) handleCalls() {
	net := &n.Network
	HandleEarly(net, methodClock, Plain(n.ownClock))
	Handle(net, methodProgress, Plain(func(*struct{}) (progressResponse, error) { return n.ownProgress(), nil }))
	Handle(net, methodSizes, Plain(func(*struct{}) (*sizesResponse, error) { return &sizesResponse{Sizes: n.ownSizes()}, nil }))
	Handle(net, methodTransfer, n.answerTransfer)
	Handle(net, methodPull, Plain(n.pull))
	Handle(net, methodSeal, n.seal)
	for _, set := range n.Coordinators.Host {
		for name, method := range set.Kind.Methods {
			Handle(net, name, method)
		}
	}
}
