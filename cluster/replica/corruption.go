package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"chronik/wal"
	"chronik/wal/checkpoint"
)

// IsCorrupt reports whether an error of Load means that the replica's files are corrupt or missing.
// Repairing that requires another replica.
func IsCorrupt(err error) bool {
	_, damaged := errors.AsType[*checkpoint.CorruptionError](err)
	return damaged || errors.Is(err, wal.ErrNotRetained)
}

// reaches checks that the write-ahead log, or a snapshot that has yet to be installed, continues
// from the checkpoint in dir. If neither does, a checkpoint file is missing.
func reaches(log Log, staged func(shardID, replicaID uint64) bool, shardID, replicaID uint64, dir string, index uint64) (err error) {
	switch rec := log.Snapshot(shardID, replicaID); {
	case settled(rec, index) >= rec.Index || rec.Installed && (staged == nil || staged(shardID, replicaID)):
	case rec.Installed:
		err = wal.ErrNotRetained
	default:
		err = log.ReadCommands(shardID, replicaID, index+1, index+2, func(uint64, []byte) error { return nil })
	}
	if err != nil {
		return fmt.Errorf("the newest checkpoint in %s ends at index %d, but the write-ahead log does not continue from there: a newer checkpoint is missing (no files were changed): %w",
			filepath.Join(dir, "checkpoint"), index, err)
	}
	return nil
}
