package replica

import (
	"path/filepath"
	"slices"

	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// These functions serve tools that work on a stopped node. root is the node's replica directory.

// CheckCheckpoint returns an error that satisfies [IsCorrupt] if a replica's checkpoint is corrupt,
// or too old for the write-ahead log to continue from it.
func CheckCheckpoint(fsys vfs.FS, log Log, root string, shardID, replicaID uint64) error {
	dir := Dir(root, shardID, replicaID)
	_, image, err := checkpoint.Open(fsys, filepath.Join(dir, "checkpoint"))
	if err != nil {
		return err
	}
	return reaches(log, notStaged, shardID, replicaID, dir, image.Index)
}

// IsReplayable reports whether the write-ahead log still has a replica's whole history, so that a
// start rebuilds the replica without any of its files.
func IsReplayable(log Log, shardID, replicaID uint64) (bool, error) {
	err := reaches(log, notStaged, shardID, replicaID, "", 0)
	if IsCorrupt(err) {
		return false, nil
	}
	return err == nil, err
}

func notStaged(uint64, uint64) bool { return false }

// WriteEmpty gives a data replica without files a checkpoint that has no partitions and covers its
// whole log.
func WriteEmpty(fsys vfs.FS, log Log, root string, shardID, replicaID uint64) error {
	d := NewData(DataOptions{ShardID: shardID, ReplicaID: replicaID, FS: fsys, Dir: root, Log: log})
	store, _, err := checkpoint.Open(fsys, filepath.Join(d.dir, "checkpoint"))
	if err != nil {
		return err
	}
	return store.Save(max(log.LastIndex(shardID, replicaID), 1), true, slices.Values(d.records(nil)))
}
