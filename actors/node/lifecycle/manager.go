package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"chronik/cluster/placement"
	"chronik/cluster/replica"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/wal"
	"chronik/wal/vfs"
)

// Storage is the port to a node's log and to Raft, which it opens once it is in a cluster.
type Storage interface {
	// ReadMark is [wal.ReadMark].
	ReadMark(fsys vfs.FS, dir string) (wal.Mark, error)
	OpenLog() (core.Log, error)
	// OpenRaft is given what other nodes had promised before this start.
	OpenRaft(promises []raft.Promise) (core.Raft, error)
}

// Options configure a [Manager].
type Options struct {
	// Expect is how many new nodes form a cluster together, 0 if this one only joins.
	Expect int
	// Seeded tells that the node was given addresses of others.
	Seeded bool
	// Promised receives the id of a cluster that the node has agreed to found. Rejected returns
	// why gossip last rejected a peer, or "". Both are optional and must not block.
	Promised func(clusterID string)
	Rejected func() string
	// FormTimeout bounds how long a new node waits for them, ShutdownTimeout a stop.
	FormTimeout, ShutdownTimeout time.Duration
	// GarbagePause is the time between two attempts to remove what the disk would not let go. Default 1 min.
	GarbagePause time.Duration
	Storage      Storage
	// Host begins to host what the metadata say.
	Host func() error
}

// Host starts and stops the node's shard replicas.
type Host interface {
	Start() error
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
	Host    Host
	Changes Changes
	Shards  *core.Shards
	Random  func([]byte)
}

// Manager is one of a node, from a start to its end.
type Manager struct {
	Deps
	opts      Options
	formation core.Actor

	former    *datadir.Former          // whose place the node was to take when it started
	pending   []datadir.PendingReplica // shards to recover
	lost      atomic.Pointer[string]   // what the node has forgotten, in words; nil for nothing
	lostState sync.Map                 // names of nodes that have told to have lost their memory
	stale     staleCheck
	parting   atomic.Pointer[parting]

	present  chan struct{} // closed once the image is no older than this start
	changed  chan struct{} // of 1: a shard's role or the image changed
	labeling atomic.Bool   // the metadata are being told the node's name

	removing sync.Mutex  // one replica is removed at a time
	garbage  atomic.Bool // some could not be, and is tried again
	returns  atomic.Bool // the node gets new replicas of what it had
}

// New returns the life of a node, which answers others from now on.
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

// LoadState finds out from the data directory where the last life has ended.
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

// Start returns when the node is a member of its cluster, and its shards have leaders. After some
// errors it has to start again, see [RestartReason].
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
	if err := l.Host.Start(); err != nil {
		return err
	}
	// A new copy of the metadata begins with their history, by which nothing is to be hosted.
	if known := l.Log.LastIndex(core.MetaShard, l.MetaReplica()) > 0; known && l.ID() != 0 && len(l.pending) == 0 {
		if err := l.opts.Host(); err != nil {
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

// RestartReason returns why a node has to start again after an error, empty if it does not.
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

// Poke wakes a start that waits for a role or an image.
func (l *Manager) Poke() { signal(l.changed) }

func signal(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// PeerChanged takes from a link that its peer is reached, or not any more.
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
