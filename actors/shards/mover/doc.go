// Package mover moves partitions between shards (R17).
//
// Every node runs one [Actor], which drives the moves whose target shard the node leads. It pulls
// records from the source shard and proposes them as imports to the target shard's Raft log, so
// they are replicated, checkpointed and snapshotted like any other records. When the copy has
// caught up, the source shard seals the partition, the remaining records are copied, the target
// opens the partition with the sealed state, and the metadata records the new location.
//
// The actor is level-triggered: each step derives the next action from the metadata and the target
// shard's state, so a move continues on whichever node leads the target. Every proposal identifies
// the move by the partition's new ID, which is never reused, so the state machines reject stale
// proposals.
package mover
