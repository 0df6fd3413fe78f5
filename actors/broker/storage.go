package broker

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/lifecycle"
	"chronik/actors/peers/link"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// storage holds the write-ahead log and the Raft host that uses it. It implements
// lifecycle.Storage.
type storage struct {
	b       *Broker
	log     *wal.LogStore
	raft    *raft.Host
	budget  *partlog.Budget
	files   *partlog.FileCache
	pace    *pacer
	metrics *partlog.Metrics
}

// ReadMark implements lifecycle.Storage.
func (*storage) ReadMark(fsys vfs.FS, dir string) (wal.Mark, error) { return wal.ReadMark(fsys, dir) }

// halt stops the node and never returns, so that no Raft worker continues after the failure.
func (s *storage) halt(err error) { replica.Halt(s.b.node.Fatal, err) }

// OpenLog implements lifecycle.Storage.
func (s *storage) OpenLog() (_ core.Log, err error) {
	b, n := s.b, s.b.node
	s.log, err = wal.Open(wal.Options{
		FS: b.cfg.FS, Dir: n.Dir.Join(datadir.LogDir),
		CacheBytes: min(b.cfg.MemoryBytes/16, logCacheMax),
		// The log must hold the tails' records and those that arrive while they are flushed.
		PressureBytes: logBytesMin + b.cfg.TailBytes*3/2,
		Logger:        b.log.With().Str("component", "wal").Logger(), Registerer: b.registry,
		Events: wal.Events{
			OnFatal:      s.halt,
			OnPressure:   func(shardID, _ uint64) { n.Checkpointer.Send(checkpointer.Due{ShardID: shardID, Pressed: true}) },
			OnDiskFull:   n.Dir.Reserve.SpendOnStart,
			OnDiskState:  func(wal.DiskState) { n.RoomChanged() },
			OnCorruption: func(shardID, _ uint64, err error) { s.halt(fmt.Errorf("shard %d: %w", shardID, err)) },
		},
	})
	return logStore{s.log}, err
}

// OpenRaft implements lifecycle.Storage.
func (s *storage) OpenRaft(promises []raft.Promise) (_ core.Raft, err error) {
	b, n := s.b, s.b.node
	deployment := fnv.New64a() // keeps Raft traffic of different clusters apart
	deployment.Write([]byte(n.ClusterID()))
	s.raft, err = raft.Open(raft.Options{
		Dir: n.Dir.Join(datadir.RaftDir), FS: b.cfg.FS, NodeName: n.Name, DeploymentID: max(deployment.Sum64(), 1), Log: s.log,
		OnLeader: n.LeaderChanged, OnRemoved: n.ReplicaRemoved, DiskFull: n.DiskFull, OnRoom: n.RoomChanged, OnForgotten: n.Lifecycle.ReplicaLostEntries, OnHalt: s.halt, Promises: promises,
		Wire: wire{b.net.links.Load(), n.Lifecycle}, ForwardProposals: func(shardID uint64) bool { return shardID == MetaShard },
		CatchUp: raft.CatchUp{SnapshotBytesPerSecond: b.cfg.SnapshotBytesPerSecond, RetainBytes: b.cfg.RetainLogBytes},
		Logger:  b.log, Registerer: b.registry,
	})
	if err != nil {
		return nil, err
	}
	b.net.host.Store(s.raft)
	s.budget = partlog.NewBudget(b.cfg.TailBytes)
	s.pace = &pacer{budget: s.budget, bytesPerSecond: writeBehindRate}
	s.metrics = partlog.NewMetrics(b.registry)
	s.files = partlog.NewFileCache(min(maxLogFiles, maxOpenFiles()/4))
	return engine{s.raft, s.log}, nil
}

// logBytesMin is the size that the log may reach, however small the tails are, before it forces
// shards to write checkpoints.
const logBytesMin = 512 << 20

// logCacheMax limits the cache of recent log entries, which serves slightly lagging replicas.
const logCacheMax = 32 << 20

// maxLogFiles bounds the descriptors that partition logs keep open. With fewer
// than there are busy partitions, most records would go to a spill file first
// and from there to their segments.
const maxLogFiles = 4096

// logStore implements core.Log.
type logStore struct{ *wal.LogStore }

// Rescue implements core.Log.
func (l logStore) Rescue(ctx context.Context, opts replica.DataOptions, r replica.Rescue) error {
	return replica.RescueData(ctx, l.LogStore, opts, r)
}

// engine is Raft with its log.
type engine struct {
	*raft.Host
	log *wal.LogStore
}

// LastIndex implements core.Raft.
func (e engine) LastIndex(shardID, replicaID uint64) uint64 {
	return e.log.LastIndex(shardID, replicaID)
}

// NewProposer implements core.Raft.
func (e engine) NewProposer(shardID uint64, onLost func(uint64)) commit.Proposer {
	return e.Host.NewProposer(shardID, onLost)
}

// wire is Raft's transport. It sends only to peers that the lifecycle manager has cleared.
type wire struct {
	links *link.Network
	life  *lifecycle.Manager
}

// Post implements raft.Wire.
func (w wire) Post(peer string, f raft.Frame) bool {
	return w.life.Cleared(peer) && w.links.Post(peer, f)
}

// close closes Raft and its log, if they were opened.
func (s *storage) close() error {
	switch {
	case s.raft != nil:
		return s.raft.Close()
	case s.log != nil:
		return s.log.Close()
	}
	return nil
}

var errHalted = errors.New("replication halted after a storage failure")

// closeRaft is the shutdown step that closes Raft and its log. A full disk is not a failure.
func (b *Broker) closeRaft(context.Context) error {
	if b.node.Failed() {
		return errors.New("cannot close Raft after a storage failure")
	}
	var err error
	if !b.finishes(func() { err = b.storage.close() }, nil) {
		return errHalted
	}
	if _, full := errors.AsType[*wal.DiskFullError](err); full {
		b.log.Warn().Err(err).Msg("stopped on a full disk: the last unacknowledged writes were dropped; no acknowledged data is lost")
		return nil
	}
	return err
}

// finishes runs do, which may wait for Raft, and reports whether it returned before Raft halted or
// up fired. If not, the data directory must stay locked: only process exit stops that work.
func (b *Broker) finishes(do func(), up <-chan time.Time) bool {
	select {
	case <-b.node.Halted():
		return false
	default:
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	select {
	case <-done:
		return true
	case <-b.node.Halted():
	case <-up:
	}
	return false
}
