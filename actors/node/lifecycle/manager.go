package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/vfs"
)

// Storage is the port that opens the write-ahead log and Raft once the node belongs to a cluster.
type Storage interface {
	// ReadMark is [wal.ReadMark].
	ReadMark(fsys vfs.FS, dir string) (wal.Mark, error)
	OpenLog() (core.Log, error)
	// OpenRaft receives the log positions that peers acknowledged before this start.
	OpenRaft(promises []raft.Promise) (core.Raft, error)
}

// Options configure a [Manager].
type Options struct {
	// Expect is the number of new nodes that bootstrap a cluster together, or 0 to only join.
	Expect int
	// Seeded is set if the node was given addresses of other nodes.
	Seeded bool
	// Promised receives the id of a cluster that the node has agreed to found. Rejected returns
	// why gossip last rejected a peer, or "". Both are optional and must not block.
	Promised func(clusterID string)
	Rejected func() string
	// FormTimeout bounds a new node's wait for a cluster, and ShutdownTimeout a shutdown.
	FormTimeout, ShutdownTimeout time.Duration
	// GarbagePause is the time between retries of a failed replica cleanup. Default 1 min.
	GarbagePause time.Duration
	Storage      Storage
}

// Replicator starts and stops the node's shard replicas.
type Replicator interface {
	StartMetadata() error
	// Host starts the replicas that the metadata assigns to this node.
	Host() error
	DataOptions(shard, id uint64, sink replica.Sink) replica.DataOptions
	TransferLeaders(ctx context.Context) error
}

// Cluster reports the state of the cluster's shards.
type Cluster interface {
	Placement() placement.Params
	LeaderOf(shard uint64) (*metafsm.Broker, error)
	HasMajority(image *metafsm.Image, s *metafsm.Shard) bool
	GatherProgress(ctx context.Context, image *metafsm.Image) (core.Known, []string)
}

// Changes takes the steps that replace a previous incarnation.
type Changes interface {
	Remove(ctx context.Context, image *metafsm.Image, name string) ([]string, error)
	Prefer(ctx context.Context, image *metafsm.Image) error
}

// Deps are the components that a [Manager] uses.
type Deps struct {
	*core.Identity
	*core.Scheduler
	*core.RunState
	*core.Network
	*core.Store
	*core.MetaClient
	*core.Actors
	Cluster
	Replicator Replicator
	Changes    Changes
	Shards     *core.Shards
	Random     func([]byte)
}

// Manager manages a node's membership from startup to shutdown.
type Manager struct {
	Deps
	opts      Options
	formation core.Actor

	former    *datadir.Former          // previous incarnation to replace, as of startup
	pending   []datadir.PendingReplica // shards to recover
	lost      atomic.Pointer[string]   // description of the lost Raft state, or nil
	lostState sync.Map                 // names of peers that reported lost Raft state
	stale     staleCheck
	parting   atomic.Pointer[parting]

	present  chan struct{} // closed once the image is no older than this start
	changed  chan struct{} // capacity 1: a shard's role or the image changed
	labeling atomic.Bool   // the node's configured name is being proposed

	removing sync.Mutex  // one replica is removed at a time
	garbage  atomic.Bool // a cleanup failed and is being retried
	returns  atomic.Bool // the node released its votes and gets its shards back
}

// New returns a Manager and registers its peer methods.
func New(deps Deps, opts Options) *Manager {
	l := &Manager{Deps: deps, opts: opts, present: make(chan struct{}), changed: make(chan struct{}, 1)}
	l.stale.parted = make(chan struct{}, 1)
	core.HandleEarly(l.Network, methodPromise, l.promise)
	core.HandleEarly(l.Network, methodStands, l.stands)
	core.HandleEarly(l.Network, methodJoin, l.answerJoin)
	core.HandleEarly(l.Network, methodStaleCheck, l.answerStaleCheck)
	core.HandleEarly(l.Network, methodSpare, l.answerSpare)
	core.Handle(l.Network, methodRemoved, core.Plain(l.answerRemoved))
	core.Handle(l.Network, methodRelease, core.Plain(l.release))
	return l
}

// LoadState reads from the data directory how the previous run ended.
func (l *Manager) LoadState() (err error) {
	id := l.Dir.Identity()
	l.former = id.Former
	l.returns.Store(id.Released)
	if l.pending, err = l.Dir.Pending(); err != nil {
		return err
	}
	lost, err := l.Dir.LostState(l.opts.Storage.ReadMark)
	if lost != "" {
		l.lost.Store(&lost)
	}
	return err
}

// Start returns when the node is a member of its cluster and its shards have leaders. Some errors
// require a restart; see [RestartReason].
func (l *Manager) Start(ctx context.Context) error {
	if err := l.form(ctx); err != nil {
		return err
	}
	if err := l.checkMembership(ctx); err != nil {
		return err
	}
	if err := l.openStorage(); err != nil {
		return l.handleLogFailure(ctx, err)
	}
	if err := l.Replicator.StartMetadata(); err != nil {
		return err
	}
	// A new metadata replica first replays history, which must not start any replicas.
	if known := l.Log.LastIndex(core.MetaShard, l.MetaReplica()) > 0; known && l.ID() != 0 && len(l.pending) == 0 {
		if err := l.Replicator.Host(); err != nil {
			return err
		}
	}
	if err := l.join(ctx); err != nil {
		return err
	}
	if err := l.awaitShards(ctx); err != nil {
		return err
	}
	_, err := l.askRemoved(ctx)
	return err
}

// RestartReason returns why the node must restart after err, or "" if it must not.
func RestartReason(err error) string {
	switch {
	case isLostState(err):
		return "local Raft state is lost or outdated; restarting without a vote"
	case errors.Is(err, ErrSuperseded):
		return "the local metadata replica was removed during startup; restarting to get a new one"
	case errors.Is(err, errIncompleteBootstrap):
		return "restarting as a new node: " + err.Error()
	case errors.Is(err, errRejoin):
		return errRejoin.Error()
	}
	return ""
}

// openStorage opens the write-ahead log and Raft on it.
func (l *Manager) openStorage() error {
	log, err := l.opts.Storage.OpenLog()
	for vfs.IsFull(err) && l.Dir.Reserve.SpendOnStart() {
		log, err = l.opts.Storage.OpenLog()
	}
	if err != nil {
		return fmt.Errorf("write-ahead log: %w", err)
	}
	l.Log = log
	if err := l.Dir.MarkLog(log.Mark()); err != nil {
		return err
	}
	l.stale.kept = l.Dir.Positions()
	if err := l.startStaleCheck(); err != nil {
		return err
	}
	l.Raft, err = l.opts.Storage.OpenRaft(l.stale.kept)
	return err
}

// ImageChanged is called on the metadata shard's apply goroutine.
func (l *Manager) ImageChanged(before, image *metafsm.Image) {
	if before != nil && before.BrokerByName(l.Name) != nil && image.BrokerByName(l.Name) == nil {
		l.End(core.ErrRemoved)
	}
	l.registerLabel(image)
	l.Poke()
}

// Poke wakes a startup that is waiting for a role or an image.
func (l *Manager) Poke() { signal(l.changed) }

func signal(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// PeerChanged handles a peer connecting or disconnecting.
func (l *Manager) PeerChanged(peer string, up bool) {
	if !up {
		signal(l.stale.parted)
		return
	}
	l.checkWithPeer(peer)
	if l.Ready.Load() {
		l.Work.Go("standing", func() { l.exitIfRemoved(peer) })
	}
}
