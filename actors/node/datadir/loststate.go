package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// A cluster member must retain its votes and the entries that it has acknowledged. Both are in the
// write-ahead log. node.json identifies that log, so that the node can check that the two match
// before any replica votes.

// foreignLog aborts a start on another node's write-ahead log, which that node may still need.
type foreignLog struct{ dir string }

func (e *foreignLog) Error() string {
	return fmt.Sprintf("%s is the write-ahead log of another node: restore the log that belongs to this node's %s, or move this one out of the data directory", e.dir, IdentityFile)
}

// LostState describes the Raft state missing from the data directory, or returns "" if none is. It
// changes nothing on disk. readMark is [wal.ReadMark].
func (d *Dir) LostState(readMark func(vfs.FS, string) (wal.Mark, error)) (string, error) {
	fsys, dir, id := d.FS, d.Path, d.Identity()
	switch {
	case id.ClusterID == "":
		return "", nil // it has acknowledged nothing yet
	case id.Lost != "":
		return id.Lost, nil
	case id.Unsound.remains(fsys, dir):
		return id.Unsound.What, nil
	case id.Log != nil && *id.Log == (wal.Mark{}):
		return "", nil // no replica has ever run
	}
	path := filepath.Join(dir, LogDir)
	now, err := readMark(fsys, path)
	if _, damaged := errors.AsType[*wal.CorruptionError](err); damaged {
		return err.Error(), nil
	}
	if err != nil {
		return "", fmt.Errorf("write-ahead log: %w", err)
	}
	if id.Log == nil { // written by a version without marks
		if now != (wal.Mark{}) {
			return "", nil
		}
		ran, err := hasReplicas(fsys, dir)
		if err != nil || !ran && id.NodeID == 0 {
			return "", err
		}
	}
	switch {
	case now == (wal.Mark{}):
		return "the write-ahead log is missing: " + path + " is empty", nil
	case now.Store != id.Log.Store:
		return "", &StorageError{&foreignLog{path}}
	case now.File < id.Log.File:
		return "the write-ahead log is an older copy: the newest files are missing in " + path, nil
	}
	return "", nil
}

// hasReplicas reports whether a data directory contains replica files.
func hasReplicas(fsys vfs.FS, dir string) (bool, error) {
	names, err := fsys.List(filepath.Join(dir, replicasDir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return hasOwn(names), err
}

// MarkLog records the node's write-ahead log in node.json. No replica may run until that is
// durable.
func (d *Dir) MarkLog(mark wal.Mark) error {
	before := d.Identity().Log
	err := d.Update(func(id *Identity) {
		id.Log, id.Unsound = &mark, nil // the missing files were restored, or startup would not have come this far
	})
	if (before == nil || before.Store == mark.Store) && d.toleratesFull(err) {
		return nil // the older mark still identifies this log
	}
	return err
}

// A checkpoint can be corrupt or missing while the log is intact. Its content exists nowhere else
// on this node, so the node rejoins as if it had lost its log, provided that other nodes may have
// replicas.

// Unsound is a replica whose files could not be loaded.
type Unsound struct {
	Shard   uint64 `json:"shard"`
	Replica uint64 `json:"replica"`
	// Checkpoint is the index of the newest one that could be read, 0 if there was none.
	Checkpoint uint64 `json:"checkpoint"`
	What       string `json:"what"`
}

// remains reports whether the missing files have not been restored.
func (u *Unsound) remains(fsys vfs.FS, dir string) bool {
	return u != nil && newestCheckpoint(fsys, dir, u.Shard, u.Replica) <= u.Checkpoint
}

// newestCheckpoint returns the index of a replica's newest checkpoint, 0 if none can be read.
func newestCheckpoint(fsys vfs.FS, dir string, shardID, replicaID uint64) uint64 {
	_, image, err := checkpoint.Open(fsys, filepath.Join(replica.Dir(filepath.Join(dir, replicasDir), shardID, replicaID), "checkpoint"))
	if err != nil {
		return 0
	}
	return image.Index
}

// Unsound describes a replica whose files could not be loaded.
func (d *Dir) Unsound(id raft.Stored, err error) *Unsound {
	return &Unsound{Shard: id.ShardID, Replica: id.ReplicaID, Checkpoint: newestCheckpoint(d.FS, d.Path, id.ShardID, id.ReplicaID), What: err.Error()}
}
