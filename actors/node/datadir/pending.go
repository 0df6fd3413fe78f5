package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"chronik/wal/vfs"
)

// pendingFile lists the shards that the next start recovers from local replicas. Recovery happens
// at startup because the metadata assigns the new replica ids: all nodes then agree on them, and
// only one of two survivors is chosen.
const pendingFile = "recover.json"

// pending is the content of the file.
type pending struct {
	Format int              `json:"format"`
	Shards []PendingReplica `json:"shards"`
}

// PendingReplica is a replica from which its shard is to be recovered.
type PendingReplica struct {
	Shard   uint64 `json:"shard"`
	Replica uint64 `json:"replica"` // the replica whose data is kept
}

const pendingFormat = 1

func loadPending(fsys vfs.FS, dir string) (pending, error) {
	p := pending{Format: pendingFormat}
	path := filepath.Join(dir, pendingFile)
	raw, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(raw, &p); err != nil {
		return p, fmt.Errorf("%s: %w", path, err)
	}
	if p.Format > pendingFormat {
		return p, &FormatError{Path: path, Format: p.Format, Knows: pendingFormat}
	}
	return p, nil
}

// Pending returns the shards that this start has to recover.
func (d *Dir) Pending() ([]PendingReplica, error) {
	p, err := loadPending(d.FS, d.Path)
	return p.Shards, err
}

// Recovered clears the list of pending shards.
func (d *Dir) Recovered() error {
	if err := d.FS.Remove(d.Join(pendingFile)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.Path)
}
