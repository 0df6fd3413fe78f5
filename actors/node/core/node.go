package core

import (
	"context"
	"fmt"
	"strings"
	"time"

	"chronik/actors/node/datadir"
	"chronik/cluster/placement"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = datadir.MetaShard

// Node bundles the components of this package. Package node hands each part of a node the
// components that it uses.
type Node struct {
	Identity
	Scheduler
	RunState
	Network
	Store
	MetaClient
	Replication
	Actors

	placement placement.Params
}

// New builds the components and registers their peer methods.
func New(ports Ports, self Self, p placement.Params) *Node {
	n := &Node{placement: p}
	n.Self, n.Work, n.System = self, ports.Work, ports.System
	n.Living, n.cancel = context.WithCancel(context.Background())
	n.RunState = RunState{Logger: ports.Logger, Ended: ports.Ended, halted: make(chan struct{})}
	n.Network = Network{Peers: ports.Peers, work: n.Work, ready: &n.Ready, methods: map[string]method{}, up: map[string]bool{}, lost: map[string]time.Time{}}
	n.MetaClient = MetaClient{sched: &n.Scheduler, store: &n.Store, ready: &n.Ready}
	n.Replication = Replication{Identity: &n.Identity, Scheduler: &n.Scheduler, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient}
	Handle(&n.Network, methodProgress, Plain(func(*struct{}) (progressResponse, error) { return n.ownProgress(), nil }))
	Handle(&n.Network, methodSizes, Plain(func(*struct{}) (*sizesResponse, error) { return &sizesResponse{Sizes: n.ownSizes()}, nil }))
	Handle(&n.Network, methodTransfer, n.answerTransfer)
	return n
}

// Placement returns how shards and partitions are placed.
func (n *Node) Placement() placement.Params { return n.placement }

// IDs formats shard or node ids for messages.
func IDs[T int32 | uint64](list []T) string { return strings.Trim(fmt.Sprint(list), "[]") }

// Cease begins the shutdown: it clears Ready and cancels the background jobs.
func (n *Node) Cease() {
	n.Ready.Store(false)
	n.cancel()
}
