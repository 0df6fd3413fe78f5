package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/wal"
	"chronik/wal/checkpoint"
)

// metaSnapshot is the metadata at one index.
type metaSnapshot struct {
	shard, index uint64
	image        *metafsm.Image
	sessions     []byte
}

// PrepareSnapshot implements raft.StateMachine.
func (m *Meta) PrepareSnapshot() raft.Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &metaSnapshot{
		shard: m.opts.ShardID, index: m.index.Load(), image: m.machine.Image(), sessions: m.sessions.encode(),
	}
}

// Held implements raft.StateMachine. Metadata is small, and always sent whole.
func (m *Meta) Held() []byte { return nil }

// LeaveOut implements raft.Snapshot.
func (s *metaSnapshot) LeaveOut([]byte) {}

// Size implements raft.Snapshot. The image is small, and is not encoded yet.
func (s *metaSnapshot) Size() int64 { return 0 }

// Save implements raft.Snapshot.
func (s *metaSnapshot) Save(w io.Writer, _ <-chan struct{}) error {
	out, err := newSnapshotWriter(w, snapshotHead{kind: kindMeta, shard: s.shard, index: s.index})
	if err != nil {
		return err
	}
	if err := out.section(sectionRecord, shardRecord, s.image.AppendSnapshot(nil)); err != nil {
		return err
	}
	if err := out.section(sectionRecord, sessionsRecord, s.sessions); err != nil {
		return err
	}
	return out.finish()
}

// RecoverFromSnapshot implements raft.StateMachine. The state is in a
// checkpoint before it is published.
func (m *Meta) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	ctx, cancel := whileOpen(stop)
	defer cancel()
	m.ckptMu.Lock()
	defer m.ckptMu.Unlock()
	if err := stopped(ctx, m.recover(ctx, r)); errors.Is(err, raft.ErrStopped) {
		return err
	} else if err != nil {
		Halt(m.opts.Fatal, fmt.Errorf("metadata: recover from a snapshot: %w", err))
	}
	m.publish()
	m.opts.Logger.Info().Uint64("index", m.index.Load()).Msg("metadata restored from snapshot")
	return nil
}

func (m *Meta) recover(ctx context.Context, r io.Reader) error {
	in, err := newSnapshotReader(r)
	if err != nil {
		return err
	}
	if err := in.expect(kindMeta, m.opts.ShardID); err != nil {
		return err
	}
	records := make(map[uint64][]byte)
	for {
		s, err := in.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if s.typ != sectionRecord {
			return damaged("metadata", fmt.Errorf("unexpected section type %d", s.typ))
		}
		records[s.key] = bytes.Clone(s.body)
	}
	sessions, err := decodeSessions(records[sessionsRecord])
	if err != nil {
		return damaged("metadata", err)
	}
	fresh := metafsm.NewUpTo(m.opts.MaxLevel)
	if err := fresh.Restore(records[shardRecord]); err != nil {
		return damaged("metadata", err)
	}
	index := settled(m.opts.Log.Snapshot(m.opts.ShardID, m.opts.ReplicaID), in.head.index)
	if fresh.Image().Version() > index {
		return damaged("metadata", fmt.Errorf("state index %d is above snapshot index %d", fresh.Image().Version(), index))
	}
	if err := AwaitSpace(ctx, &m.opts.Logger, func() error {
		return m.ckpt.Save(index, true, slices.Values([]checkpoint.Record{
			{Key: shardRecord, Value: records[shardRecord]}, {Key: sessionsRecord, Value: records[sessionsRecord]},
		}))
	}); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.machine.Restore(records[shardRecord]); err != nil {
		return err
	}
	m.sessions = sessions
	m.index.Store(index)
	m.ckptIndex.Store(index)
	m.opts.Log.SetCheckpoint(m.opts.ShardID, m.opts.ReplicaID, index)
	return nil
}

// Sync implements raft.StateMachine.
func (m *Meta) Sync() error {
	rec := m.opts.Log.Snapshot(m.opts.ShardID, m.opts.ReplicaID)
	if !rec.Installed || m.ckptIndex.Load() >= rec.Index {
		return nil
	}
	m.ckptMu.Lock()
	defer m.ckptMu.Unlock()
	m.mu.Lock()
	index, image, sessions := settled(rec, m.index.Load()), m.machine.Image(), m.sessions.encode()
	m.mu.Unlock()
	if err := m.save(index, image, sessions); err != nil {
		Halt(m.opts.Fatal, err)
	}
	m.index.Store(index)
	return nil
}

// settled returns the effective index of a state at index. There is no command between the last one
// in an installed snapshot's state and the snapshot's index, and the entries up to that index are
// not in the log.
func settled(rec wal.SnapshotRecord, index uint64) uint64 {
	if rec.Installed && rec.StateIndex <= index && index < rec.Index {
		return rec.Index
	}
	return index
}
