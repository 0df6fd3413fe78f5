package wal

import "slices"

// SnapshotRecord describes a replica's newest snapshot.
type SnapshotRecord struct {
	Index uint64 // 0 if there is none
	// StateIndex is the index of the last command that the state machine had applied at Index. The
	// entries between the two are not commands.
	StateIndex uint64
	// Installed is set if the state came from another replica; entries up to Index are then not in
	// this log. Otherwise the record only marks how far the local state was applied when Raft's log
	// was compacted.
	Installed bool
}

// Snapshot returns the newest snapshot record of a replica.
func (s *LogStore) Snapshot(shardID, replicaID uint64) SnapshotRecord {
	ss, err := s.GetSnapshot(shardID, replicaID)
	if err != nil {
		return SnapshotRecord{} // the in-memory record has been decoded before
	}
	return SnapshotRecord{Index: ss.Index, StateIndex: ss.OnDiskIndex, Installed: ss.Index > 0 && !ss.Dummy && !ss.Witness}
}

// IndexBelow returns the highest index after which a replica's log has at least that many bytes, or
// 0 if the whole log has fewer. Its cost is linear in the number of entries after that index.
func (s *LogStore) IndexBelow(shardID, replicaID uint64, bytes int64) uint64 {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	for i, p := range slices.Backward(rep.log.pos) {
		if bytes -= int64(p.size); bytes <= 0 {
			return max(rep.log.first+uint64(i), 1) - 1
		}
	}
	return 0
}

// BytesBetween returns the size of a replica's entries in (after, upTo] that the log still holds
// for Raft. Its cost is linear in their number.
func (s *LogStore) BytesBetween(shardID, replicaID, after, upTo uint64) (bytes int64) {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	if rep.log.empty() {
		return 0
	}
	after = max(after, rep.removed, rep.log.first-1)
	upTo = min(upTo, rep.log.last())
	for at := after + 1; at <= upTo; at++ {
		bytes += int64(rep.log.pos[at-rep.log.first].size)
	}
	return bytes
}

// AppendedBytes returns the bytes of all entries that were appended to a
// replica's log since the store was opened.
func (s *LogStore) AppendedBytes(shardID, replicaID uint64) uint64 {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return 0
	}
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	return rep.appended
}
