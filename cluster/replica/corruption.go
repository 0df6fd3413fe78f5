package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"chronik/wal"
	"chronik/wal/checkpoint"
)

// IsCorrupt tells if an error of Load says that files of the replica are damaged or missing, which
// is beyond repair without another replica.
func IsCorrupt(err error) bool {
	_, damaged := errors.AsType[*checkpoint.CorruptionError](err)
	return damaged || errors.Is(err, wal.ErrNotRetained)
}

// reaches tells if the write-ahead log goes on where the checkpoint in dir ends, or a snapshot that
// has yet to be installed. If not, a file of the checkpoint is missing.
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
