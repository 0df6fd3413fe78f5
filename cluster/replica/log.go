package replica

import "chronik/wal"

// Log is the part of the node's write-ahead log that a replica uses. It is a *wal.LogStore, or a
// model of one in simulations.
type Log interface {
	// SetCheckpoint records the index of the newest durable checkpoint. Entries above it are
	// retained (R11).
	SetCheckpoint(shardID, replicaID, index uint64)
	// Snapshot returns the newest snapshot record.
	Snapshot(shardID, replicaID uint64) wal.SnapshotRecord
	// LastIndex returns the index of the last entry, or of an installed snapshot, 0 for none.
	LastIndex(shardID, replicaID uint64) uint64
	// ReadCommands calls fn for the commands in the entries [low, high), in
	// order; cmd is nil for entries that carry none. An entry that is missing is
	// an error.
	ReadCommands(shardID, replicaID, low, high uint64, fn func(index uint64, cmd []byte) error) error
}

var _ Log = (*wal.LogStore)(nil)
