package core

import (
	"sync/atomic"

	"chronik/actors/node/datadir"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/replicas"
	"chronik/wal"
)

// A full disk never stops a node. On a dedicated disk only clients can free space, so they must be
// able to read, commit offsets and delete. The node therefore starts and keeps running, rejects
// writes, and defers work that needs space.

// Store is the node's durable state. [Node.Open] sets Dir; Log and Raft are set once the node
// belongs to a cluster.
type Store struct {
	Dir     *datadir.Dir
	Log     Log
	Raft    Raft
	starved atomic.Bool // a checkpoint failed for lack of disk space
}

// DiskFull reports whether the node rejects writes for lack of disk space. The write-ahead log and
// the replicas may be on different disks: the log's free space is measured, and a failed checkpoint
// reveals that the other disk is full.
func (s *Store) DiskFull() bool {
	return s.Log.DiskState() == wal.DiskNearlyFull || s.starved.Load()
}

// lacksRoom reports whether a shard led here must reject writes. Its entries must fit on the local
// disk and on the disks of a majority.
func (s *Store) lacksRoom(shardID uint64) bool {
	return s.DiskFull() || s.Raft.LacksRoom(shardID)
}

// RoomChanged notifies the actors that depend on DiskFull.
func (n *Node) RoomChanged() {
	n.Checkpointer.Send(checkpointer.RoomChanged{})
	n.Replicas.Send(replicas.RoomChanged{})
}

// starve records whether checkpoints fail for lack of space. It runs on the checkpointer's turn.
func (n *Node) starve(err error) {
	if n.starved.Swap(err != nil) == (err != nil) {
		return
	}
	if err != nil {
		n.Logger.Warn().Err(err).Msg("disk full; checkpoints are paused and the write-ahead log keeps their data")
	} else {
		n.Logger.Info().Msg("disk space available; checkpoints resumed")
	}
	n.RoomChanged()
}
