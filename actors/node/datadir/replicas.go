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

// A node that gave up its votes when it stopped gets new replicas when it returns (see
// package lifecycle). What its former ones hold is the beginning of what the new ones need. So their
// files are put aside, a new replica begins with those of its shard, and is sent the rest.

// asideDir has the files of a former replica, beside those of the shard's replicas.
const asideDir = "aside"

// Replicas returns the directory of all replicas.
func (d *Dir) Replicas() string { return d.Join(replicasDir) }

func (d *Dir) asidePath(shardID uint64) string {
	return filepath.Join(d.Replicas(), fmt.Sprint("s", shardID), asideDir)
}

// Discard removes the files of a replica that is gone, or puts them aside for the next one if the node returns.
func (d *Dir) Discard(shardID, replicaID uint64, returns bool) error {
	dir, aside := replica.Dir(d.Replicas(), shardID, replicaID), d.asidePath(shardID)
	if returns && shardID != MetaShard {
		if _, err := d.FS.Stat(aside); err != nil && d.FS.Rename(dir, aside) == nil {
			return d.FS.SyncDir(filepath.Dir(aside))
		}
	}
	return d.FS.RemoveAll(dir)
}

// Inherit gives a new replica the files that were put aside for it.
func (d *Dir) Inherit(shardID, replicaID uint64) error {
	dir, aside := replica.Dir(d.Replicas(), shardID, replicaID), d.asidePath(shardID)
	if _, err := d.FS.Stat(aside); err != nil {
		return nil //nolint:nilerr // there are none, as a rule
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

// RemoveAside deletes what no replica has inherited.
func (d *Dir) RemoveAside() error {
	shards, err := numbered(d.FS, d.Replicas(), "s")
	for _, shard := range shards {
		if err := d.FS.RemoveAll(d.asidePath(shard)); err != nil {
			return err
		}
	}
	return err
}

// Stored returns the replicas that have a directory, as far as that can be found out.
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

// numbered returns the numbers of the names in dir that are a prefix and a number. Others
// are not the node's, such as lost+found on a volume of its own, which it may not even look
// into.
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
