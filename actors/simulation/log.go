package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/vfs"
)

// drive is a node's disk: its files and the model of its write-ahead log. A placeholder file
// represents the log, so that emptying the directory loses it.
type drive struct {
	mem      *vfs.Mem
	journal  *journal
	restored bool     // from an old copy
	rotten   *damage  // nil for none
	scarred  []string // files that have had a bit flip; a second flip would be a different fault
	served   bool     // the node has completed a start
	released bool     // it last stopped as one node of a two-node cluster
}

// journal is the model of a write-ahead log.
type journal struct {
	mark     wal.Mark
	replicas map[raft.Stored]*stored
}

// logFile is the log's placeholder file.
const logFile = dataDir + "/" + datadir.LogDir + "/log"

// copy returns what a backup of the disk would hold.
func (d *drive) copy() drive {
	c := drive{restored: true, scarred: slices.Clone(d.scarred), mem: d.mem.Clone(), journal: &journal{mark: d.journal.mark, replicas: make(map[raft.Stored]*stored)}}
	c.mem.Crash()
	for id, s := range d.journal.replicas {
		kept := *s
		kept.entries = slices.Clone(s.entries[:s.synced-s.base])
		c.journal.replicas[id] = &kept
	}
	return c
}

// stored returns what the log has of a replica.
func (n *node) stored(shard, replica uint64) *stored {
	id := raft.Stored{ShardID: shard, ReplicaID: replica}
	d := n.journal.replicas[id]
	if d == nil {
		d = &stored{}
		n.journal.replicas[id] = d
	}
	return d
}

// begun returns the replicas that were started on the log and not removed from it, in order.
func (j *journal) begun() (out []raft.Stored) {
	for id, s := range j.replicas {
		if s.begun {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, func(a, b raft.Stored) int {
		return cmp.Or(cmp.Compare(a.ShardID, b.ShardID), cmp.Compare(a.ReplicaID, b.ReplicaID))
	})
	return out
}

// storage opens the models of a node's log and of Raft.
type storage struct{ n *node }

// ReadMark implements lifecycle.Storage.
func (s storage) ReadMark(fsys vfs.FS, _ string) (wal.Mark, error) {
	_, err := fsys.Stat(logFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return wal.Mark{}, nil
	case err != nil:
		return wal.Mark{}, err
	}
	return s.n.journal.mark, nil
}

// OpenLog implements lifecycle.Storage.
func (s storage) OpenLog() (core.Log, error) {
	n := s.n
	mark, err := s.ReadMark(n.fs, "")
	if err == nil && mark == (wal.Mark{}) {
		n.journal = &journal{mark: wal.Mark{Store: n.w.rng.Uint64() | 1}, replicas: make(map[raft.Stored]*stored)}
		err = createDurably(n.fs, logFile, nil)
	}
	if err != nil {
		return nil, err
	}
	n.journal.mark.File++
	return nodeLog{n}, nil
}

func createDurably(fsys vfs.FS, name string, content []byte) error {
	if err := vfs.MkdirAllDurable(fsys, path.Dir(name)); err != nil {
		return err
	}
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(content, 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// OpenRaft implements lifecycle.Storage.
func (s storage) OpenRaft(promises []raft.Promise) (core.Raft, error) {
	n := s.n
	if n.cramped != nil {
		n.cramped.Remove()
	}
	return n.openRaft(owner{n.Name, n.Lifecycle.Cleared, n.LeaderChanged, n.ReplicaRemoved, n.Lifecycle.ReplicaLostEntries}, promises), nil
}

// nodeLog is a node's write-ahead log as its replicas see it.
type nodeLog struct{ n *node }

// SetCheckpoint implements replica.Log.
func (l nodeLog) SetCheckpoint(shardID, replicaID, index uint64) {
	l.n.stored(shardID, replicaID).checkpoint = index
	l.n.checkpointed(shardID)
}

// Snapshot implements replica.Log.
func (l nodeLog) Snapshot(shardID, replicaID uint64) wal.SnapshotRecord {
	return l.n.stored(shardID, replicaID).snap
}

// LastIndex implements replica.Log.
func (l nodeLog) LastIndex(shardID, replicaID uint64) uint64 {
	return l.n.stored(shardID, replicaID).synced
}

// ReadCommands implements replica.Log.
func (l nodeLog) ReadCommands(shardID, replicaID, low, high uint64, fn func(uint64, []byte) error) error {
	d := l.n.stored(shardID, replicaID)
	for i := low; i < high; i++ {
		if i <= d.base || i > d.synced {
			return fmt.Errorf("entry %d of shard %d: %w", i, shardID, wal.ErrNotRetained)
		}
		if err := fn(i, d.entries[i-d.base-1].cmd); err != nil {
			return err
		}
	}
	return nil
}

// Mark implements core.Log.
func (l nodeLog) Mark() wal.Mark { return l.n.journal.mark }

// States implements core.Log.
func (l nodeLog) States() (out []wal.ReplicaState, _ error) {
	for _, id := range l.n.journal.begun() {
		s := l.n.journal.replicas[id]
		out = append(out, wal.ReplicaState{ShardID: id.ShardID, ReplicaID: id.ReplicaID, Term: s.term, LastIndex: s.synced})
	}
	return out, nil
}

// DiskState implements core.Log.
func (l nodeLog) DiskState() (state wal.DiskState) {
	if l.n.full {
		state = wal.DiskNearlyFull
	}
	return state
}

// Stats implements core.Log.
func (l nodeLog) Stats() wal.Stats { return wal.Stats{Syncs: l.n.syncs, SyncTime: l.n.syncTime} }

// Rescue implements core.Log. It is unsupported: it rewrites the files of a real log, and no
// simulated shard permanently loses its quorum.
func (nodeLog) Rescue(context.Context, replica.DataOptions, replica.Rescue) error {
	return errors.ErrUnsupported
}
