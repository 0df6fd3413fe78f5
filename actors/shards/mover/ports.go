package mover

import (
	"context"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
)

// Source is the shard that a partition leaves. Methods block until ctx ends and
// are called on the actor's jobs.
type Source interface {
	// Pull returns a part of the partition's log from the offset from on, and
	// says if the leader of the shard has told it. See replica.Data.Pull.
	Pull(ctx context.Context, m *metafsm.Move, from int64, maxBytes int) (c replica.Chunk, byLeader bool, err error)
	// Seal fixes the partition's end and returns its state, which stays like
	// this until the metadata say that the move was given up.
	Seal(ctx context.Context, m *metafsm.Move) (replica.Moved, error)
}

// Target is the shard that a partition goes to, which this node leads. Methods
// that change something return when that was applied, or an error if it was not
// or may not have been.
type Target interface {
	// Holding tells what the shard has of the partition.
	Holding(m *metafsm.Move) replica.Holding
	// Bytes returns about how many bytes of it there are.
	Bytes(m *metafsm.Move) int64
	// Prepare makes the partition one that takes imports.
	Prepare(ctx context.Context, m *metafsm.Move, start int64) error
	// Import appends batches, back to back, in the given Raft term or not at all.
	Import(ctx context.Context, m *metafsm.Move, term uint64, batches []byte) error
	// Open makes the partition writable.
	Open(ctx context.Context, m *metafsm.Move, state replica.Moved) error
}
