package node

import (
	"context"

	"chronik/actors/health/doctor"
	"chronik/actors/node/changes"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/integrity"
	"chronik/actors/node/lifecycle"
	"chronik/actors/node/status"
	"chronik/actors/peers/discovery"
	"chronik/cluster/gossip"
	"chronik/protocol/adminapi"
)

// Settings configure a node.
type Settings struct {
	// Self describes the node. Its name and boot epoch come from the data directory instead.
	Self      core.Self
	Dir       datadir.Options
	Actors    core.Options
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

	changes  changes.Runner
	settings Settings
}

// New composes a node.
func New(ports core.Ports, s Settings) *Node {
	n := &Node{settings: s}
	o := &n.settings.Actors
	n.Node = core.New(ports, s.Self, o)
	s.Lifecycle.Host = n.host
	n.changes = changes.Runner{Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Cluster: n.Node}
	n.changes.Handle()
	n.Lifecycle = lifecycle.New(lifecycle.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Cluster: n.Node, Host: n.Node, Changes: &n.changes, Shards: &n.Shards, Random: ports.Random,
	}, s.Lifecycle)
	n.Integrity = integrity.New(integrity.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Shards: &n.Shards, Leaders: &n.Leaders, Divided: &n.Divided, Metrics: n.Metrics, Restored: n.Coordinators.Restored,
	}, s.Integrity)
	n.Monitor = status.New(status.Deps{
		Identity: &n.Identity, Scheduler: &n.Scheduler, RunState: &n.RunState, Network: &n.Network, Store: &n.Store, MetaClient: &n.MetaClient,
		Actors: &n.Actors, Replication: n.Node, Shards: &n.Shards, Leaders: &n.Leaders, Table: &n.Table, Stalls: &n.Stalls,
		Groups: n.Coordinators.Groups, Metrics: n.Metrics, Predecessor: n.Lifecycle.Predecessor,
	}, s.Facts)
	o.Hooks = core.Hooks{
		MayBegin: n.Lifecycle.MayBegin, EndsFor: n.Lifecycle.RejoinsFor, Remove: n.Lifecycle.Remove,
		OnDamage: n.Integrity.Damaged, OnImage: n.Lifecycle.ImageChanged, OnRole: n.Lifecycle.Poke,
	}
	o.Metadata.Leaderless, o.Membership.Parting = n.Lifecycle.CheckRemoval, n.Lifecycle.IsParting
	o.Coordinators.Groups.OnStatus = n.Monitor.SetStandings
	o.Coordinators.Transactions.OnEnd, o.Coordinators.Transactions.OnStatus = n.Monitor.TxnEnded, n.Monitor.SetTxnStanding
	return n
}

// Open opens the data directory.
func (n *Node) Open() error {
	if err := n.Node.Open(n.settings.Dir); err != nil {
		return err
	}
	return n.Lifecycle.LoadState()
}

// Start returns when the node can serve clients. ctx bounds only the startup. After some errors the
// node must be built and started again; see [lifecycle.RestartReason].
func (n *Node) Start(ctx context.Context) error { return n.Lifecycle.Start(ctx) }

// host starts the replicas that the metadata assigns to this node, and their monitoring.
func (n *Node) host() error {
	n.Monitor.Measure()
	if err := n.Integrity.Start(); err != nil {
		return err
	}
	return n.Host()
}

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
