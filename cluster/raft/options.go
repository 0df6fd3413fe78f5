package raft

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/wal"
	"chronik/wal/vfs"
)

// Engine constants. They are written into the data directory by Dragonboat
// and can never change there.
const (
	// execShards is the number of step workers. Few workers make large group
	// commits: 2, 4, 16, 64 workers measured 53, 42, 36, 25 thousand
	// proposals a second on two cores.
	execShards = 4
	// logShards only maps busy reports to step workers for a log store of our
	// own; it equals execShards so that the mapping is the identity.
	logShards = 4
)

// Options configure a [Host].
type Options struct {
	// Dir is the directory for Dragonboat's own small files: snapshot records
	// and flag files. The log lives in Log.
	Dir string
	// FS is the file system that holds Dir.
	FS vfs.FS
	// NodeName is this node's stable logical name. It is the Raft address in
	// every membership and must never change for a data directory.
	NodeName string
	// DeploymentID separates clusters from each other. It must not be 0.
	DeploymentID uint64
	// Log is the node's write-ahead log. The host closes it.
	Log *wal.LogStore
	// Tick is the unit of every Raft timeout and determines the cost of an idle shard; 0 means 100
	// ms. A 50 ms tick measured the same failover times and 50% more CPU on an idle node: links
	// detect a dead process before any timeout does (Host.PeerDown), and nodes tick at different
	// moments, so few ticks still keep candidates apart.
	Tick time.Duration
	// ElectionTicks is the minimum election timeout: an election starts after one to two times that
	// many ticks without a leader. It must exceed the worst fsync stall, because a blocked step
	// worker sends no heartbeats. 0 means 5. Dragonboat recommends ten heartbeats and logs that at
	// the debug level at each start. Five replace a silent leader in half the time and are safe
	// here: pre-vote stops unnecessary elections, and the host sends the heartbeats of a leader
	// that is waiting for its disk (keepalive.go).
	ElectionTicks uint64
	// HeartbeatTicks is the time between two heartbeats of a leader. 0 means 1: the
	// heartbeats of all shards then leave at the same moment.
	HeartbeatTicks uint64
	// Wire carries frames to the other nodes. nil means a node without peers.
	// What the others send is given to Host.Receive.
	Wire Wire
	// ForwardProposals reports whether followers of a shard forward proposals to the leader. nil
	// means never. It must return the same result on every node.
	ForwardProposals func(shardID uint64) bool
	// InFlightBytes is the largest sum of proposals that one shard's commit
	// queue keeps unresolved; Dragonboat's own limits are set well above it.
	// 0 means 8 MiB.
	InFlightBytes uint64
	CatchUp
	// OnLeader is called for each change of a shard's leader as seen by the local replica. It runs
	// on a Dragonboat goroutine and must not block.
	OnLeader func(LeaderInfo)
	// OnRemoved is called when a local replica has applied its own removal and stopped. No further
	// leader changes are reported for it. It is optional and must not block.
	OnRemoved func(shardID, replicaID uint64)
	// Promises are the positions that other nodes acknowledged before the last shutdown; see
	// [Host.Promises].
	Promises []Promise
	// OnForgotten is called when a local replica turns out to have lost entries that it had
	// acknowledged. The replica is then isolated. It is optional and must not block.
	OnForgotten func(shardID uint64)
	// DiskFull reports whether this node's disk is full or nearly full. Its replicas then receive
	// no entries unless a quorum needs them. nil uses the log's disk state.
	DiskFull func() bool
	// OnRoom is called when [Host.LacksRoom] has changed for some shard. It is optional and must
	// not block.
	OnRoom func()
	// OnHalt is called with a disk error that is fatal to Dragonboat. If it returns, or is nil,
	// Dragonboat panics.
	OnHalt func(error)
	// Logger receives Dragonboat's log lines.
	Logger zerolog.Logger
	// Registerer receives the metrics; nil means none.
	Registerer prometheus.Registerer
}

// CatchUp configures how lagging replicas catch up.
type CatchUp struct {
	// SnapshotBytesPerSecond limits the total rate at which the node sends snapshots. 0 means 32
	// MiB.
	SnapshotBytesPerSecond int64
	// RetainBytes is how much of a shard's log is kept for replicas that are briefly unreachable,
	// see Host.Compact. 0 means 64 MiB; 1 means none.
	RetainBytes int64
	// RetainMaxBytes is how much of a shard's log the leader keeps for reachable replicas that lag.
	// 0 means 1 GiB.
	RetainMaxBytes int64
}

func (o *CatchUp) ensureCatchUp() {
	if o.SnapshotBytesPerSecond == 0 {
		o.SnapshotBytesPerSecond = 32 << 20
	}
	if o.RetainBytes == 0 {
		o.RetainBytes = 64 << 20
	}
	if o.RetainMaxBytes == 0 {
		o.RetainMaxBytes = max(1<<30, o.RetainBytes)
	}
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	o.Tick = cmp.Or(o.Tick, 100*time.Millisecond)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, 5)
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 1)
	if o.ForwardProposals == nil {
		o.ForwardProposals = func(uint64) bool { return false }
	}
	if o.OnRemoved == nil {
		o.OnRemoved = func(uint64, uint64) {}
	}
	if o.OnForgotten == nil {
		o.OnForgotten = func(uint64) {}
	}
	if o.DiskFull == nil {
		log := o.Log
		o.DiskFull = func() bool { return log.DiskState() != wal.DiskOK }
	}
	if o.OnRoom == nil {
		o.OnRoom = func() {}
	}
	o.InFlightBytes = cmp.Or(o.InFlightBytes, 8<<20)
	o.ensureCatchUp()
}

// Validate reports the first field that cannot work.
func (o *Options) Validate() error {
	switch {
	case o.Dir == "":
		return errors.New("raft: no directory")
	case o.FS == nil:
		return errors.New("raft: no file system")
	case !validName(o.NodeName):
		return fmt.Errorf("raft: invalid node name %q: it must be lower case and not empty", o.NodeName)
	case o.DeploymentID == 0:
		return errors.New("raft: deployment id is 0")
	case o.Log == nil:
		return errors.New("raft: no log store")
	case o.OnLeader == nil:
		return errors.New("raft: no leader listener")
	case o.SnapshotBytesPerSecond < 0 || o.RetainBytes < 0 || o.RetainMaxBytes < o.RetainBytes:
		return errors.New("raft: snapshot and log retention limits must be positive and in ascending order")
	case o.Tick < time.Millisecond:
		return fmt.Errorf("raft: tick %v is under 1 ms", o.Tick)
	case o.ElectionTicks <= 2*o.HeartbeatTicks || o.ElectionTicks > 500:
		return fmt.Errorf("raft: %d election ticks must be more than twice the %d heartbeat ticks, and at most 500",
			o.ElectionTicks, o.HeartbeatTicks)
	}
	return nil
}

// LeaderInfo identifies a shard's leader in a term, as the local replica sees it. It is reported
// before that view is durable.
type LeaderInfo struct {
	ShardID   uint64
	ReplicaID uint64 // the local replica
	Term      uint64
	LeaderID  uint64 // replica id of the leader, 0 if there is none
}

// IsLocal reports whether the local replica is the leader.
func (l LeaderInfo) IsLocal() bool { return l.LeaderID != 0 && l.LeaderID == l.ReplicaID }
