package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal/vfs"
)

// A node that released its votes at shutdown gets new replicas when it returns (see package
// lifecycle). Its old replicas hold a prefix of the same data. Their files are therefore set aside:
// the new replica starts from them and receives only the rest.

// asideDir holds the files of a previous replica, next to the shard's replica directories.
const asideDir = "aside"

// Replicas returns the directory of all replicas.
func (d *Dir) Replicas() string { return d.Join(replicasDir) }

func (d *Dir) asidePath(shardID uint64) string {
	return filepath.Join(d.Replicas(), fmt.Sprint("s", shardID), asideDir)
}

// Discard deletes the files of a removed replica. If returns is set, it keeps them for the next
// replica instead.
func (d *Dir) Discard(shardID, replicaID uint64, returns bool) error {
	dir, aside := replica.Dir(d.Replicas(), shardID, replicaID), d.asidePath(shardID)
	if returns && shardID != MetaShard {
		if _, err := d.FS.Stat(aside); err != nil && d.FS.Rename(dir, aside) == nil {
			return d.FS.SyncDir(filepath.Dir(aside))
		}
	}
	return d.FS.RemoveAll(dir)
}

// Inherit gives a new replica the files that were set aside for it.
func (d *Dir) Inherit(shardID, replicaID uint64) error {
	dir, aside := replica.Dir(d.Replicas(), shardID, replicaID), d.asidePath(shardID)
	if _, err := d.FS.Stat(aside); err != nil {
		return nil //nolint:nilerr // usually there are none
	}
	if _, err := d.FS.Stat(dir); err == nil {
		return d.FS.RemoveAll(aside)
	}
	if err := d.FS.Rename(aside, dir); err != nil {
		return err
	}
	d.Logger.Info().Uint64("shard", shardID).Uint64("replica", replicaID).Msg("new replica reuses the files of this node's previous replica")
	return d.FS.SyncDir(filepath.Dir(aside))
}

// RemoveAside deletes the set-aside files that no replica has inherited.
func (d *Dir) RemoveAside() error {
	shards, err := numbered(d.FS, d.Replicas(), "s")
	for _, shard := range shards {
		if err := d.FS.RemoveAll(d.asidePath(shard)); err != nil {
			return err
		}
	}
	return err
}

// Stored returns the replicas that have a directory. After an error the list may be incomplete.
func (d *Dir) Stored() (all []raft.Stored, err error) {
	shards, err := numbered(d.FS, d.Replicas(), "s")
	errs := []error{err}
	for _, shard := range shards {
		replicas, err := numbered(d.FS, filepath.Join(d.Replicas(), fmt.Sprint("s", shard)), "r")
		errs = append(errs, err)
		for _, r := range replicas {
			all = append(all, raft.Stored{ShardID: shard, ReplicaID: r})
		}
	}
	return all, errors.Join(errs...)
}

// numbered returns the numbers of the entries in dir that consist of prefix and a number. Other
// entries, such as lost+found, are not the node's and may be unreadable.
func numbered(fsys vfs.FS, dir, prefix string) (numbers []uint64, err error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if n, err := strconv.ParseUint(strings.TrimPrefix(name, prefix), 10, 64); err == nil && name == fmt.Sprint(prefix, n) {
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}
