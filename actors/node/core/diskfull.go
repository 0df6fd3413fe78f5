package core

import (
	"sync/atomic"

	"chronik/actors/node/datadir"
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
	Starved atomic.Bool // a checkpoint failed for lack of disk space
}

// DiskFull reports whether the node rejects writes for lack of disk space. The write-ahead log and
// the replicas may be on different disks: the log's free space is measured, and a failed checkpoint
// reveals that the other disk is full.
func (s *Store) DiskFull() bool {
	return s.Log.DiskState() == wal.DiskNearlyFull || s.Starved.Load()
}

// LacksRoom reports whether a shard led here must reject writes. Its entries must fit on the local
// disk and on the disks of a majority.
func (s *Store) LacksRoom(shardID uint64) bool {
	return s.DiskFull() || s.Raft.LacksRoom(shardID)
}
