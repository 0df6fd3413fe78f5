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

// Ports are a node's dependencies on its environment, apart from the file system.
type Ports struct {
	Work  runtime.Work // runs background jobs
	Peers Peers
	// Machine is the system clock. Boot returns an identifier of the machine's current boot and the
	// time since then.
	Machine runtime.Clock
	Boot    func() (name string, ago time.Duration)
	// Random fills a buffer with random bytes for ids.
	Random  func([]byte)
	Logger  zerolog.Logger
	Metrics prometheus.Registerer
	// Ended is called once with the reason why the node must exit. It must not block.
	Ended func(error)

	// System runs the actors and their timers, on [Actors.Clock].
	System *runtime.System
}

// Peers is the port to other nodes: gossip for discovery, and links for calls.
type Peers interface {
	// View returns the current gossip view.
	View() *discovery.View
	// Stranger returns the id of the other cluster that a node belongs to, or "" if none is known.
	Stranger(name string) string
	// Announce publishes the node's cluster id, and its broker id if it has one.
	Announce(clusterID string, nodeID int32)
	// SetHealth publishes whether the node is starting, ready or stopping.
	SetHealth(gossip.Health)
	// Forget stops looking for a removed node.
	Forget(name string)
	// Call calls a peer method; see [Network.Answer].
	Call(ctx context.Context, peer, method string, req []byte) ([]byte, error)
	// CallBulk is Call for large responses.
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
