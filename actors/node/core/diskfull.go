package core

import (
	"sync/atomic"

	"chronik/actors/node/datadir"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/replicas"
	"chronik/wal"
)

// A full disk ends no node. Nobody but its clients can make room if the disk is its own: they
// have to be able to read, to commit and to delete. So it begins and goes on with what it
// has, refuses records, and does later what needs room.

// Store is the node's durable state. [Node.Open] sets Dir; Log and Raft are set once the node
// belongs to a cluster.
type Store struct {
	Dir     *datadir.Dir
	Log     Log
	Raft    Raft
	starved atomic.Bool // a checkpoint failed for lack of disk space
}

// DiskFull tells if the node takes no records for lack of room. The log and the replicas may
// lie on different disks: of the log's the free space is known, the other one is found full
// by a checkpoint.
func (s *Store) DiskFull() bool {
	return s.Log.DiskState() == wal.DiskNearlyFull || s.starved.Load()
}

// lacksRoom tells if a shard that is led here takes no records: its entries have to fit on
// this node's disk, and on those of a majority.
func (s *Store) lacksRoom(shardID uint64) bool {
	return s.DiskFull() || s.Raft.LacksRoom(shardID)
}

// RoomChanged has those ask DiskFull again who act by it.
func (n *Node) RoomChanged() {
	n.Checkpointer.Send(checkpointer.RoomChanged{})
	n.Replicas.Send(replicas.RoomChanged{})
}

// starve is called on the checkpointer's turn.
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
