package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/wal"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// Rescue describes how a replica becomes the first member of its shard's new membership after a
// loss of quorum (R20).
type Rescue struct {
	Node     string // name of this node
	From, To uint64 // replica ids, before and after
}

// stateOf returns the summary of a replica's log.
func stateOf(log *wal.LogStore, shardID, replicaID uint64) (wal.ReplicaState, error) {
	states, err := log.States()
	if err != nil {
		return wal.ReplicaState{}, err
	}
	for _, s := range states {
		if s.ShardID == shardID && s.ReplicaID == replicaID {
			return s, nil
		}
	}
	return wal.ReplicaState{}, fmt.Errorf("the write-ahead log has no replica %d of shard %d", replicaID, shardID)
}

// RescueData gives a replica of a data or coordination shard its new id. It applies the whole log,
// committed or not, because the replicas that could tell are lost, and writes a checkpoint.
// Segments are not copied. opts describes the old replica, which must be stopped; its Log is set to
// log. RescueData blocks. After a crash at any point, calling it again with the same arguments
// resumes it.
func RescueData(ctx context.Context, log *wal.LogStore, opts DataOptions, r Rescue) error {
	opts.Log = log
	shard := opts.ShardID
	if log.SnapshotIndex(shard, r.To) > 0 {
		return log.RemoveNodeData(shard, r.From)
	}
	state, err := stateOf(log, shard, r.From)
	if err != nil {
		return err
	}
	opts.ReplicaID = r.From
	from, to := Dir(opts.Dir, shard, r.From), Dir(opts.Dir, shard, r.To)
	moved, err := exists(opts.FS, to)
	if err != nil {
		return err
	}
	if !moved {
		if err := settleData(ctx, opts, state.LastIndex); err != nil {
			return err
		}
		if err := opts.FS.Rename(from, to); err != nil {
			return err
		}
		if err := opts.FS.SyncDir(filepath.Dir(to)); err != nil {
			return err
		}
	}
	// Nodes without a replica trust the leader announced with the highest term (R9). The lost
	// replicas may have elected a leader without this one.
	err = raft.Rewrite(log, raft.Rewritten{
		ShardID: shard, ReplicaID: r.To, Node: r.Node,
		Index: max(state.LastIndex, 1), Term: max(state.Term, state.LastTerm) + metafsm.RecoverRaise,
	})
	if err != nil {
		return err
	}
	return log.RemoveNodeData(shard, r.From)
}

func exists(fsys vfs.FS, path string) (bool, error) {
	_, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// settleData applies a replica's whole log and writes a checkpoint.
func settleData(ctx context.Context, opts DataOptions, last uint64) (err error) {
	d := NewData(opts)
	if err := d.Load(); err != nil {
		return err
	}
	close(d.opened)
	defer func() { err = errors.Join(err, d.Close()) }()
	d.ckptIndex.Store(d.index)
	d.index = d.settled(d.index)
	if rec := opts.Log.Snapshot(opts.ShardID, opts.ReplicaID); rec.Installed && d.index < rec.Index {
		return fmt.Errorf("shard %d: replica %d received a snapshot at index %d, but its state ends at index %d: start the node once to finish installing the snapshot",
			opts.ShardID, opts.ReplicaID, rec.Index, d.index)
	}
	err = opts.Log.ReadCommands(opts.ShardID, opts.ReplicaID, d.index+1, last+1, func(index uint64, cmd []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if cmd != nil {
			d.apply(index, cmd)
		}
		d.index = index
		return nil
	})
	if err != nil {
		return fmt.Errorf("shard %d: replay: %w", opts.ShardID, err)
	}
	d.index = max(d.index, 1)
	d.missed = true // a full checkpoint: the directory is about to be renamed
	_, err = d.Checkpoint(ctx)
	return err
}

// RescueMeta writes the metadata under a new replica id and leaves the old replica unchanged. It
// applies the whole log, committed or not, and then each of the changes at its own index. The
// result takes effect when the caller starts the node with the new id. opts describes the old
// replica, which must be stopped. RescueMeta returns the metadata that it wrote. It can be called
// again after a crash.
func RescueMeta(log *wal.LogStore, opts MetaOptions, r Rescue, changes ...metafsm.Command) (*metafsm.Image, error) {
	m, state, err := settleMeta(log, opts, r.From)
	if err != nil {
		return nil, err
	}
	index := state.LastIndex
	for _, c := range changes {
		raw, err := metafsm.Encode(c)
		if err != nil {
			return nil, err
		}
		index++
		if res := m.machine.Apply(index, raw); !res.OK() {
			return nil, errors.Join(fmt.Errorf("metadata: %s", res.Message), res.Err)
		}
	}
	dir := Dir(opts.Dir, opts.ShardID, r.To)
	if err := opts.FS.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := vfs.MkdirAllDurable(opts.FS, dir); err != nil {
		return nil, err
	}
	if m.ckpt, _, err = checkpoint.Open(opts.FS, filepath.Join(dir, "checkpoint")); err != nil {
		return nil, err
	}
	m.opts.ReplicaID = r.To
	image := m.machine.Image()
	if err := m.save(index, image, m.sessions.encode()); err != nil {
		return nil, err
	}
	return image, raft.Rewrite(log, raft.Rewritten{
		ShardID: opts.ShardID, ReplicaID: r.To, Node: r.Node,
		Index: index, Term: max(state.Term, state.LastTerm) + 1,
	})
}

// SurveyMeta returns the metadata that a replica would have if its whole log were committed,
// without changing anything. The replica must be stopped.
func SurveyMeta(log *wal.LogStore, opts MetaOptions) (*metafsm.Image, error) {
	m, _, err := settleMeta(log, opts, opts.ReplicaID)
	if err != nil {
		return nil, err
	}
	return m.machine.Image(), nil
}

// settleMeta applies a replica's log up to its last entry, in memory.
func settleMeta(log *wal.LogStore, opts MetaOptions, replicaID uint64) (*Meta, wal.ReplicaState, error) {
	opts.Log, opts.ReplicaID = log, replicaID
	state, err := stateOf(log, opts.ShardID, replicaID)
	if err != nil {
		return nil, state, err
	}
	m := NewMeta(opts)
	if err := m.Load(); err != nil {
		return nil, state, err
	}
	rec := opts.Log.Snapshot(opts.ShardID, replicaID)
	index := settled(rec, m.index.Load())
	if rec.Installed && index < rec.Index {
		return nil, state, fmt.Errorf("metadata: replica %d received a snapshot at index %d, but its state ends at index %d: start the node once to finish installing the snapshot",
			replicaID, rec.Index, index)
	}
	err = opts.Log.ReadCommands(opts.ShardID, replicaID, index+1, state.LastIndex+1, func(index uint64, cmd []byte) error {
		if res, first := m.applyOnce(index, cmd); first && res.res.Err != nil {
			return res.res.Err
		}
		return nil
	})
	if err != nil {
		return nil, state, fmt.Errorf("metadata: replay: %w", err)
	}
	return m, state, nil
}
