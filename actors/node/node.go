package node

import (
	"context"
	"sync/atomic"

	"chronik/actors/control/membership"
	"chronik/actors/coordinators"
	"chronik/actors/health/doctor"
	"chronik/actors/node/changes"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/inquiry"
	"chronik/actors/node/integrity"
	"chronik/actors/node/lifecycle"
	"chronik/actors/node/status"
	"chronik/actors/peers/discovery"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/partition"
	"chronik/actors/shards/retention"
	"chronik/cluster/gossip"
	"chronik/protocol/adminapi"
)

// Settings configure a node.
type Settings struct {
	// Self describes the node. Its name and boot epoch come from the data directory instead.
	Self      core.Self
	Dir       datadir.Options
	Actors    Options
	Lifecycle lifecycle.Options
	Integrity integrity.Options
	// Facts adds the health facts that only the owner knows: clients and certificates.
	Facts func(*doctor.Facts)
}

// Node is a complete node.
type Node struct {
	*core.Node
	Lifecycle *lifecycle.Manager
	Integrity *integrity.Checker
	Monitor   *status.Monitor
	Inquirer  *inquiry.Inquirer

	Coordinators coordinators.Services

	Options *Options
	Table   partition.Table // partitions hosted here
	Moving  *mover.Shards   // local sources and targets of partition moves

	retention, cleaner core.Actor

	changes  changes.Runner
	settings Settings
	ports    core.Ports
	stalls   retention.Stalls                    // partitions whose compaction is stuck
	delay    atomic.Int64                        // see SetDelay
	giveAway atomic.Pointer[membership.GiveAway] // set during shutdown
}

// New composes a node.
func New(ports core.Ports, s Settings) *Node {
	o := &s.Actors
	n := &Node{Node: core.New(ports, s.Self, o.Placement), Coordinators: coordinators.New(&o.Coordinators), Options: o, settings: s, ports: ports}
	core.HandleEarly(&n.Network, methodClock, core.Plain(n.ownClock))
	core.Handle(&n.Network, methodPull, core.Plain(n.pull))
	core.Handle(&n.Network, methodSeal, n.seal)
	for _, set := range n.Coordinators.Host {
		for name, method := range set.Kind.Methods {
			core.Handle(&n.Network, name, method)
		}
	}
	n.changes = changes.Runner{Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Cluster: n.Node}
	n.changes.Handle()
	n.Lifecycle = lifecycle.New(lifecycle.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Cluster: n.Node, Replicator: n, Changes: &n.changes, Shards: &n.Shards, Random: ports.Random,
	}, s.Lifecycle)
	n.Integrity = integrity.New(integrity.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Shards: &n.Shards, Leaders: &n.Leaders, Divided: &n.Divided, Metrics: ports.Metrics, Restored: n.Coordinators.Restored,
	}, s.Integrity)
	n.Monitor = status.New(status.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Replication: n, Shards: &n.Shards, Leaders: &n.Leaders, Table: &n.Table, Stalls: &n.stalls,
		Groups: n.Coordinators.Groups, IsCoordinator: n.Coordinators.HasClass, Metrics: ports.Metrics, Predecessor: n.Lifecycle.Predecessor,
	}, s.Facts)
	n.Inquirer = &inquiry.Inquirer{Node: n.Node, Table: &n.Table, Groups: n.Coordinators.Groups, Txns: n.Coordinators.Txns}
	n.Inquirer.Handle()
	o.OnDamage, o.OnImage = n.Integrity.Damaged, n.Lifecycle.ImageChanged
	o.Metadata.Leaderless, o.Membership.Parting = n.Lifecycle.CheckRemoval, n.Lifecycle.IsParting
	o.Coordinators.Groups.OnStatus = n.Monitor.SetStandings
	o.Coordinators.Transactions.OnEnd, o.Coordinators.Transactions.OnStatus = n.Monitor.TxnEnded, n.Monitor.SetTxnStanding
	return n
}

// Open opens the data directory and loads the node's identity and wall clock from it.
func (n *Node) Open() (err error) {
	dir := n.settings.Dir
	dir.Random, dir.Now, dir.Logger = n.ports.Random, n.ports.Machine.Now(), n.Logger
	if n.Dir, err = datadir.Open(dir); err != nil {
		return err
	}
	id := n.Dir.Identity()
	n.Name, n.BootEpoch = id.Name, id.Boots
	n.SetMembership(&id)
	n.Clock = n.newClock()
	return n.Lifecycle.LoadState()
}

// Start returns when the node can serve clients. ctx bounds only the startup. After some errors the
// node must be built and started again; see [lifecycle.RestartReason].
func (n *Node) Start(ctx context.Context) error { return n.Lifecycle.Start(ctx) }

// Serve marks the node as serving, once its clients can connect. It does not wait for the catch-up.
func (n *Node) Serve() {
	n.Monitor.Start()
	n.Go("reserve", n.Dir.Reserve.Hold)
	n.Go("succeed", n.Lifecycle.ReplacePredecessor)
	n.Lifecycle.WatchRemoval()
	n.Ready.Store(true)
	n.Peers.SetHealth(gossip.HealthReady)
}

// Change takes the next steps of a cluster change requested by an operator.
func (n *Node) Change(ctx context.Context, c adminapi.Change) (*adminapi.Progress, error) {
	return n.changes.Step(ctx, c)
}

// CanStop reports whether every shard keeps its quorum if a node is stopped now.
func (n *Node) CanStop(ctx context.Context, q adminapi.StopQuery) (*adminapi.StopCheck, error) {
	return n.changes.CanStop(ctx, q)
}

// ViewChanged receives a new gossip view. It does not block.
func (n *Node) ViewChanged(v *discovery.View) {
	n.Lifecycle.ViewChanged(v)
	n.NotifyController()
}

// PeerChanged records that a peer has connected or disconnected. It does not block.
func (n *Node) PeerChanged(peer string, up bool) {
	n.SetLinked(peer, up)
	n.PublishCondition()
	n.NotifyController()
	n.Lifecycle.PeerChanged(peer, up)
}
