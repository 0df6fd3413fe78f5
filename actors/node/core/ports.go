package core

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/actors/control/membership"
	"chronik/actors/peers/discovery"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/gossip"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
)

// Ports are what a node needs from outside, beside the file system of its data directory.
type Ports struct {
	Work  runtime.Work // what runs beside its actors
	Peers Peers
	// Machine is the machine's clock. Boot returns which start of the machine this is, and how long
	// ago that was.
	Machine runtime.Clock
	Boot    func() (name string, ago time.Duration)
	// Random fills what ids are made of.
	Random  func([]byte)
	Logger  zerolog.Logger
	Metrics prometheus.Registerer
	// Ended is told, once, why the node cannot go on. It must not wait.
	Ended func(error)

	// System has its actors, with their timers. They go by [Node.Clock].
	System *runtime.System
}

// Peers are the other nodes: gossip, by which they find each other, and the links to them.
type Peers interface {
	// View returns who is in the cluster.
	View() *discovery.View
	// Stranger returns the other cluster that a node is in, empty if that is not known.
	Stranger(name string) string
	// Announce tells the others which cluster the node is in, and its broker id if it has one.
	Announce(clusterID string, nodeID int32)
	// SetHealth tells them if it starts, serves or stops.
	SetHealth(gossip.Health)
	// Forget has a node that was removed be looked for no more.
	Forget(name string)
	// Call has another node answer a call, see [Node.Answer].
	Call(ctx context.Context, peer, method string, req []byte) ([]byte, error)
	// CallBulk is Call for large answers.
	CallBulk(ctx context.Context, peer, method string, req []byte) ([]byte, error)
}

// Log is the write-ahead log of all replicas, see [wal.LogStore].
type Log interface {
	replica.Log
	Mark() wal.Mark
	States() ([]wal.ReplicaState, error)
	DiskState() wal.DiskState
	Stats() wal.Stats
	// Rescue is [replica.RescueData].
	Rescue(ctx context.Context, opts replica.DataOptions, r replica.Rescue) error
}

// Raft is the engine that replicates shards, see [raft.Host].
type Raft interface {
	membership.Raft
	StartShard(cfg raft.ShardConfig, newSM func() raft.StateMachine) error
	StopShard(shard, replica uint64) error
	RemoveData(ctx context.Context, shard, replica uint64) error
	Stored() ([]raft.Stored, error)
	Staged(shard, replica uint64) bool
	NewProposer(shard uint64, onLost func(token uint64)) commit.Proposer
	Leader(shard, replica uint64) raft.LeaderInfo
	Voters(shard uint64) map[uint64]string
	ReadIndex(ctx context.Context, shard uint64) error
	Compact(ctx context.Context, shard, index uint64, pressed bool) error
	LacksRoom(shard uint64) bool
	Snapshots() []raft.SnapshotProgress
	Promises() []raft.Promise
}
