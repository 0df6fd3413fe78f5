package wal

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Name is the type of this log store. Dragonboat writes it into its data
// directory and rejects to open it with another one.
const Name = "chronik-wal-1"

var _ raftio.ILogDB = (*LogStore)(nil)

// LogStore is the node's log: Dragonboat's log store for all replicas of the
// node. All methods are goroutine-safe.
type LogStore struct {
	opts    Options
	storeID uint64
	mark    Mark
	began   time.Time
	lock    io.Closer

	fail     *failure
	files    *fileTable
	spares   *spares
	writer   *writer
	releaser *releaser
	monitor  *monitor
	budget   cacheBudget
	metrics  *metrics

	replicaTable
	requests sync.Pool // *request
	closing  sync.Once
}

// replicaTable finds replicas by id.
type replicaTable struct {
	mu       sync.RWMutex
	replicas map[raftio.NodeInfo]*replica
}

// find returns the replica, or nil if nothing is known about it.
func (t *replicaTable) find(shardID, replicaID uint64) *replica {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.replicas[raftio.GetNodeInfo(shardID, replicaID)]
}

// ensure returns the replica and creates it if needed.
func (t *replicaTable) ensure(shardID, replicaID uint64) *replica {
	if rep := t.find(shardID, replicaID); rep != nil {
		return rep
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	id := raftio.GetNodeInfo(shardID, replicaID)
	rep := t.replicas[id]
	if rep == nil {
		rep = &replica{shardID: shardID, replicaID: replicaID}
		t.replicas[id] = rep
	}
	return rep
}

func (t *replicaTable) dropReplica(rep *replica) {
	t.mu.Lock()
	defer t.mu.Unlock()
	id := raftio.GetNodeInfo(rep.shardID, rep.replicaID)
	if t.replicas[id] == rep {
		delete(t.replicas, id)
	}
}

// Name returns the type of the log store. Implements raftio.ILogDB.
func (s *LogStore) Name() string { return Name }

// BinaryFormat returns Dragonboat's number for a plain layout. Implements
// raftio.ILogDB.
func (s *LogStore) BinaryFormat() uint32 { return raftio.PlainLogDBBinVersion }

// Factory returns a factory that hands this open store to a NodeHost. The
// NodeHost's Close closes the store.
func (s *LogStore) Factory() config.LogDBFactory { return factory{s} }

type factory struct{ s *LogStore }

func (f factory) Name() string { return Name }

// Create returns the store. It ignores Dragonboat's directories, because the log is in Options.Dir,
// and never calls Dragonboat's callback; see Options.Events.
func (f factory) Create(config.NodeHostConfig, config.LogDBCallback, []string, []string) (raftio.ILogDB, error) {
	if err := f.s.fail.get(); err != nil {
		return nil, err
	}
	return f.s, nil
}

// SaveRaftState makes the state, entries and installed snapshots of the updates durable before it
// returns. Each update is saved atomically.
//
// An update that only advances the commit index stays in memory and reaches the disk with a later
// record. Losing it is harmless, because Raft learns the index again from a leader elected by the
// shard's members. The commit of a membership change is therefore made durable immediately:
// otherwise a restarted replica could depend on a member that was removed.
//
// Implements raftio.ILogDB. The callers are Dragonboat's step workers, one at a time per replica.
// Any error is final.
func (s *LogStore) SaveRaftState(updates []pb.Update, _ uint64) error {
	if err := s.usable(); err != nil {
		return err
	}
	var r *request
	for i := range updates {
		u := &updates[i]
		if len(u.EntriesToSave) == 0 && pb.IsEmptySnapshot(u.Snapshot) && (pb.IsEmptyState(u.State) || s.saveCommit(u)) {
			continue
		}
		if r == nil {
			r = s.request()
		}
		if err := s.encodeUpdate(r, u); err != nil {
			s.recycleRequest(r)
			return err
		}
	}
	if r == nil {
		return nil
	}
	return s.submit(r)
}

// saveCommit applies a state in memory if it differs from the known one only in its commit index
// and commits no membership change. Otherwise it returns false.
func (s *LogStore) saveCommit(u *pb.Update) bool {
	rep := s.find(u.ShardID, u.ReplicaID)
	if rep == nil {
		return false
	}
	rep.mu.Lock()
	defer rep.mu.Unlock()
	if rep.state.Term != u.Term || rep.state.Vote != u.Vote || rep.state.Commit < rep.change && u.Commit >= rep.change {
		return false
	}
	if rep.state.Commit != u.Commit {
		rep.state.Commit, rep.stateDirty = u.Commit, true
	}
	return true
}

func (s *LogStore) encodeUpdate(r *request, u *pb.Update) error {
	rep := s.ensure(u.ShardID, u.ReplicaID)
	entries := u.EntriesToSave
	for i := range entries {
		if entries[i].Type == pb.ConfigChangeEntry {
			rep.noteChange(entries[i].Index)
		}
		if entries[i].Index != entries[0].Index+uint64(i) {
			return fmt.Errorf("save entries of shard %d replica %d: %d follows %d: %w",
				u.ShardID, u.ReplicaID, entries[i].Index, entries[i-1].Index, ErrEntryGap)
		}
	}
	rep.mu.RLock()
	state := u.State
	if pb.IsEmptyState(state) && rep.stateDirty {
		state = rep.state // brings an unsaved commit index to disk
	}
	last, ok := rep.log.last(), true
	var snapshot []byte
	if !pb.IsEmptySnapshot(u.Snapshot) && u.Snapshot.Index >= rep.snapshotIndex {
		snapshot = pb.MustMarshal(&u.Snapshot)
	} else if len(entries) > 0 {
		ok = rep.accepts(entries[0].Index)
	}
	rep.mu.RUnlock()
	if !ok {
		return fmt.Errorf("save entries of shard %d replica %d from index %d, last saved index is %d: %w",
			u.ShardID, u.ReplicaID, entries[0].Index, last, ErrEntryGap)
	}
	r.reserve(updateBufferSize(entries, len(snapshot)))
	return r.addUpdate(rep, state, snapshot, entries)
}

// SaveSnapshots makes snapshot records durable. It ignores a record that is not newer than the
// known one, and leaves entries unchanged. Implements raftio.ILogDB.
func (s *LogStore) SaveSnapshots(updates []pb.Update) error {
	if err := s.usable(); err != nil {
		return err
	}
	r := s.request()
	for i := range updates {
		u := &updates[i]
		if pb.IsEmptySnapshot(u.Snapshot) {
			continue
		}
		rep := s.ensure(u.ShardID, u.ReplicaID)
		rep.mu.RLock()
		newer := u.Snapshot.Index > rep.snapshotIndex
		rep.mu.RUnlock()
		if newer {
			r.addSmall(kindSnapshot, rep, smallRecord{
				shard: u.ShardID, replica: u.ReplicaID,
				flags: flagSnapshot, snapshot: pb.MustMarshal(&u.Snapshot),
			})
		}
	}
	return s.submit(r)
}

// GetSnapshot returns the newest snapshot record, a zero one if there is none.
// Implements raftio.ILogDB.
func (s *LogStore) GetSnapshot(shardID, replicaID uint64) (pb.Snapshot, error) {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return pb.Snapshot{}, nil
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	return decodeSnapshot(rep.snapshot)
}

// ReadRaftState returns the saved state and the contiguous range of entries after lastIndex, or
// raftio.ErrNoSavedLog if no state was ever saved. The commit index is raised to the snapshot
// index: a snapshot record is always synced and covers only committed entries, while the commit
// index may not be synced, and Raft rejects a state that is behind its snapshot. Implements
// raftio.ILogDB.
func (s *LogStore) ReadRaftState(shardID, replicaID, lastIndex uint64) (raftio.RaftState, error) {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return raftio.RaftState{}, raftio.ErrNoSavedLog
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	if pb.IsEmptyState(rep.state) {
		return raftio.RaftState{}, raftio.ErrNoSavedLog
	}
	rs := raftio.RaftState{State: rep.state, FirstIndex: lastIndex + 1}
	rs.State.Commit = max(rs.State.Commit, rep.snapshotIndex)
	if !rep.log.empty() && rep.log.first <= rs.FirstIndex && rs.FirstIndex <= rep.log.last() {
		rs.EntryCount = rep.log.last() - lastIndex
	}
	return rs, nil
}

// SaveBootstrapInfo makes a bootstrap record durable. Implements
// raftio.ILogDB.
func (s *LogStore) SaveBootstrapInfo(shardID, replicaID uint64, bootstrap pb.Bootstrap) error {
	if err := s.usable(); err != nil {
		return err
	}
	r := s.request()
	r.addSmall(kindBootstrap, s.ensure(shardID, replicaID), smallRecord{
		shard: shardID, replica: replicaID,
		flags: flagBootstrap, bootstrap: pb.MustMarshal(&bootstrap),
	})
	return s.submit(r)
}

// GetBootstrapInfo returns the bootstrap record or raftio.ErrNoBootstrapInfo.
// Implements raftio.ILogDB.
func (s *LogStore) GetBootstrapInfo(shardID, replicaID uint64) (pb.Bootstrap, error) {
	var b pb.Bootstrap
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return b, raftio.ErrNoBootstrapInfo
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	if rep.bootstrap == nil {
		return b, raftio.ErrNoBootstrapInfo
	}
	err := b.Unmarshal(rep.bootstrap)
	return b, err
}

// ListNodeInfo returns every replica with a bootstrap record, ordered by shard
// and replica id. Implements raftio.ILogDB.
func (s *LogStore) ListNodeInfo() ([]raftio.NodeInfo, error) {
	infos := []raftio.NodeInfo{}
	for _, rep := range s.sortedReplicas() {
		rep.mu.RLock()
		if rep.bootstrap != nil {
			infos = append(infos, raftio.GetNodeInfo(rep.shardID, rep.replicaID))
		}
		rep.mu.RUnlock()
	}
	return infos, nil
}

// RemoveNodeData durably removes all data of one replica, which must be stopped. Implements
// raftio.ILogDB.
func (s *LogStore) RemoveNodeData(shardID, replicaID uint64) error {
	if err := s.usable(); err != nil {
		return err
	}
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return nil
	}
	r := s.request()
	r.addSmall(kindForget, rep, smallRecord{shard: shardID, replica: replicaID})
	if err := s.submit(r); err != nil {
		return err
	}
	s.releaser.signal()
	return nil
}

// ImportSnapshot resets a replica to the snapshot: a bootstrap record for joining, a state
// committed up to the snapshot, and no entries. The replica must be stopped. Implements
// raftio.ILogDB; the callers are offline tools.
func (s *LogStore) ImportSnapshot(snapshot pb.Snapshot, replicaID uint64) error {
	if err := s.usable(); err != nil {
		return err
	}
	if pb.IsEmptySnapshot(snapshot) || snapshot.Type == pb.UnknownStateMachine {
		return errors.New("wal: cannot import a snapshot without an index or type")
	}
	bootstrap := pb.Bootstrap{Join: true, Type: snapshot.Type}
	r := s.request()
	r.addSmall(kindImport, s.ensure(snapshot.ShardID, replicaID), smallRecord{
		shard: snapshot.ShardID, replica: replicaID,
		flags:     flagState | flagSnapshot | flagBootstrap,
		state:     pb.State{Term: snapshot.Term, Commit: snapshot.Index},
		snapshot:  pb.MustMarshal(&snapshot),
		bootstrap: pb.MustMarshal(&bootstrap),
	})
	return s.submit(r)
}

// LastIndex returns the index of the replica's last entry, 0 if it never had
// one. After an installed snapshot it is the snapshot's index.
func (s *LogStore) LastIndex(shardID, replicaID uint64) uint64 {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	return rep.log.last()
}

// SnapshotIndex returns the index of the newest snapshot record, 0 if there is
// none.
func (s *LogStore) SnapshotIndex(shardID, replicaID uint64) uint64 {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	return rep.snapshotIndex
}

// usable returns the store's failure, if any. It first waits until OnFatal has returned.
func (s *LogStore) usable() error {
	if s.fail.get() != nil {
		return s.fail.wait()
	}
	return nil
}

func (s *LogStore) request() *request {
	if r, ok := s.requests.Get().(*request); ok {
		return r
	}
	return newRequest()
}

// maxPooledBuffer is the largest buffer that a pooled request retains.
const maxPooledBuffer = 4 << 20

func (s *LogStore) recycleRequest(r *request) {
	r.reset()
	if cap(r.buf) > maxPooledBuffer {
		r.buf = nil
	}
	s.requests.Put(r)
}

// submit writes r, waits until it is durable and recycles it. An empty request returns immediately.
func (s *LogStore) submit(r *request) error {
	if len(r.recs) > 0 {
		if err := s.writer.submit(r); err != nil {
			return err // the writer may still hold r: do not recycle it
		}
	}
	s.recycleRequest(r)
	return nil
}
