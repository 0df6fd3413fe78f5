// Package replica implements the Raft state machine of one shard replica by combining a pure state
// machine, the partition logs and a checkpoint store.
//
// [Data] replicates partitions. It runs cluster/shardfsm over committed entries, applies the
// results to the partition logs and passes them to a [Sink]. [Meta] replicates the cluster metadata
// with cluster/metafsm and publishes immutable images.
//
// # Recovery (R11)
//
// A checkpoint holds the complete state at one Raft index and the offset up to which each partition
// log is durable. Open loads it, truncates the logs to those offsets, and replays the node's
// write-ahead log from there to at least the index of Raft's last snapshot record. The write-ahead
// log is released only below the checkpoint, so the cost of recovery depends on the length of its
// tail, not on the number of partitions.
//
// If Raft has received a snapshot beyond the checkpoint, Open returns the checkpoint's state and
// Raft then calls RecoverFromSnapshot. This repeats after every crash until a checkpoint at the
// snapshot's index is durable. stream.go describes the snapshot format.
//
// # Concurrency
//
// Apply runs on Raft's apply goroutine and Checkpoint on its caller's. A mutex excludes Apply while
// a checkpoint or snapshot is captured; writing it runs concurrently with further applies. Readers
// use the logs' published views and take no lock.
package replica
