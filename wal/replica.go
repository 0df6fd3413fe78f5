package wal

import (
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/invariant"
)

// replica is the in-memory state of one Raft replica.
//
// The state changes in two places: the writer publishes records in log order once they are durable,
// and saveCommit applies a commit index that needs no fsync. mu guards all fields below it.
type replica struct {
	shardID, replicaID uint64

	mu            sync.RWMutex
	state         pb.State // empty: none was ever saved
	stateDirty    bool     // the commit index is newer than in the log
	markDirty     bool     // removed is newer than in the log
	change        uint64   // last entry that may be a membership change
	snapshot      []byte   // newest snapshot record, encoded; nil: none
	snapshotIndex uint64
	bootstrap     []byte // encoded; nil: none
	removed       uint64 // entries up to here are gone for Raft
	checkpoint    uint64 // entries up to here are not needed for replay
	hasCheckpoint bool
	log           entryIndex
	appended      uint64 // bytes of entries appended since the log was opened
	cache         entryCache
	damaged       chan struct{} // closed when OnCorruption has returned; nil: it was not called
}

func (r *replica) noteChange(index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.change = index
}

// position locates an entry: its header starts at off in the file with that sequence (low 32 bits),
// and size includes header and command.
type position struct {
	file uint32
	off  uint32
	size uint32
}

// entryIndex maps the indexes [first, first+len) to positions. Positions are
// pointer-free and 12 bytes each, files never decrease along the slice.
type entryIndex struct {
	pos     []position
	first   uint64 // index of pos[0]; meaningless while empty
	emptyAt uint64 // last index while pos is empty
}

func (x *entryIndex) empty() bool { return len(x.pos) == 0 }

// last returns the index of the last entry, even if that entry has been released.
func (x *entryIndex) last() uint64 {
	if x.empty() {
		return x.emptyAt
	}
	return x.first + uint64(len(x.pos)) - 1
}

func (x *entryIndex) reset(last uint64) {
	x.pos, x.first, x.emptyAt = nil, 0, last
}

// truncate drops the entries from index on.
func (x *entryIndex) truncate(index uint64) {
	switch {
	case x.empty() || index > x.last():
	case index <= x.first:
		x.reset(max(index, 1) - 1)
	default:
		x.pos = x.pos[:index-x.first]
	}
}

func (x *entryIndex) append(index uint64, p position) {
	if x.empty() {
		x.first = index
	}
	invariant.Check(index == x.first+uint64(len(x.pos)), "entry index has a hole")
	x.pos = append(x.pos, p)
}

// move gives an entry that is still there a new position.
func (x *entryIndex) move(index uint64, p position) {
	if !x.empty() && index >= x.first && index <= x.last() {
		x.pos[index-x.first] = p
	}
}

// trim forgets the entries up to index.
func (x *entryIndex) trim(index uint64) {
	if x.empty() || index < x.first {
		return
	}
	if index >= x.last() {
		x.reset(x.last())
		return
	}
	n := index - x.first + 1
	x.first += n
	if n > uint64(len(x.pos))/2 {
		x.pos = append([]position(nil), x.pos[n:]...) // frees the memory of the trimmed positions
		return
	}
	x.pos = x.pos[n:]
}

// releasable is the highest index whose entry neither Raft nor replay needs.
func (r *replica) releasable() uint64 {
	if !r.hasCheckpoint {
		return 0
	}
	return min(r.removed, r.checkpoint)
}

// release trims what is not needed any more. mu is held.
func (r *replica) release() { r.log.trim(r.releasable()) }

// baseRecord returns the replica's state, excluding its entries. mu is held.
func (r *replica) baseRecord() (s smallRecord, ok bool) {
	s = smallRecord{
		shard: r.shardID, replica: r.replicaID,
		state: r.state, removed: r.removed, last: r.log.last(),
		snapshot: r.snapshot, bootstrap: r.bootstrap,
	}
	if !pb.IsEmptyState(r.state) {
		s.flags |= flagState
	}
	if len(r.snapshot) > 0 {
		s.flags |= flagSnapshot
	}
	if r.bootstrap != nil {
		s.flags |= flagBootstrap
	}
	return s, s.flags != 0 || s.removed != 0 || s.last != 0
}

// applyBase applies a base record during recovery. It returns false if the entries before it do not
// end at the recorded index.
func (r *replica) applyBase(s *smallRecord) bool {
	r.applySmall(s)
	r.removed = max(r.removed, s.removed)
	if r.log.empty() {
		r.log.reset(s.last)
		return true
	}
	return r.log.last() == s.last
}

// applySmall applies the state, snapshot record and bootstrap record that s contains. Slices are
// copied. mu is held.
func (r *replica) applySmall(s *smallRecord) {
	if s.flags&flagState != 0 {
		r.state, r.stateDirty = s.state, false
	}
	if s.flags&flagSnapshot != 0 {
		if index := snapshotIndex(s.snapshot); index > r.snapshotIndex {
			r.snapshot, r.snapshotIndex = append([]byte(nil), s.snapshot...), index
		}
	}
	if s.flags&flagBootstrap != 0 {
		r.bootstrap = append([]byte{}, s.bootstrap...)
	}
}

// accepts reports whether entries starting at first leave no gap. Entries directly after the newest
// snapshot are always accepted. mu is held.
func (r *replica) accepts(first uint64) bool {
	return r.log.empty() || first <= r.log.last()+1 || first == r.snapshotIndex+1
}

// beginAppend drops the entries that an append starting at first replaces. mu is held.
func (r *replica) beginAppend(first uint64) {
	if r.log.empty() || first > r.log.last()+1 {
		r.log.reset(first - 1)
		r.cache.reset()
	}
	r.log.truncate(first)
	r.cache.truncate(first)
}

// applyInstall applies a snapshot received from the leader. It replaces all entries, including
// those above its index. An older snapshot is ignored. mu is held.
func (r *replica) applyInstall(snapshot []byte) {
	index := snapshotIndex(snapshot)
	if index < r.snapshotIndex {
		return
	}
	r.snapshot, r.snapshotIndex = append([]byte(nil), snapshot...), index
	r.log.reset(index)
	r.cache.reset()
}

// applyImport resets the replica to an imported snapshot. mu is held.
func (r *replica) applyImport(s *smallRecord) {
	r.forget()
	r.applySmall(s)
	r.log.reset(r.snapshotIndex)
}

// forget drops everything. mu is held.
func (r *replica) forget() {
	r.state, r.stateDirty, r.markDirty = pb.State{}, false, false
	r.snapshot, r.snapshotIndex, r.bootstrap = nil, 0, nil
	r.removed, r.checkpoint, r.hasCheckpoint, r.damaged = 0, 0, false, nil
	r.log.reset(0)
	r.cache.reset()
}

// snapshotIndex reads the index out of an encoded snapshot record.
func snapshotIndex(b []byte) uint64 {
	ss, err := decodeSnapshot(b)
	if err != nil {
		return 0
	}
	return ss.Index
}

func decodeSnapshot(b []byte) (pb.Snapshot, error) {
	var ss pb.Snapshot
	if len(b) == 0 {
		return ss, nil
	}
	err := ss.Unmarshal(b)
	return ss, err
}
