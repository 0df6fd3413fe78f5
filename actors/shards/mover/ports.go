package mover

import (
	"context"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
)

// Source is the shard that a partition leaves. Its methods are called from the actor's jobs and may
// block until ctx ends.
type Source interface {
	// Pull returns a chunk of the partition's log starting at offset from, and reports whether the
	// shard's leader served it. See replica.Data.Pull.
	Pull(ctx context.Context, m *metafsm.Move, from int64, maxBytes int) (c replica.Chunk, byLeader bool, err error)
	// Seal fixes the partition's end offset and returns its state. The state does not change unless
	// the metadata records that the move was aborted.
	Seal(ctx context.Context, m *metafsm.Move) (replica.Moved, error)
}

// Target is the shard that a partition moves to; this node leads it. Mutating methods return once
// the change is applied. An error means that it was not applied or that the outcome is unknown.
type Target interface {
	// Holding returns the state of the partition in the shard.
	Holding(m *metafsm.Move) replica.Holding
	// Bytes returns the approximate number of bytes imported.
	Bytes(m *metafsm.Move) int64
	// Prepare creates the partition in a state that accepts imports.
	Prepare(ctx context.Context, m *metafsm.Move, start int64) error
	// Import appends batches, back to back, in the given Raft term or not at all.
	Import(ctx context.Context, m *metafsm.Move, term uint64, batches []byte) error
	// Open makes the partition writable.
	Open(ctx context.Context, m *metafsm.Move, state replica.Moved) error
}
