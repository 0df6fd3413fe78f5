// Package metafsm is the metadata state machine: it records the cluster's brokers, shards, topics
// and partitions. One Raft group, the metadata shard, drives it. Every node has a replica and reads
// it locally.
//
// # Commands and images
//
// A Command is encoded by Encode, committed by Raft and applied by Machine.Apply, which returns a
// Result with a Kafka error code. The state is an immutable Image, published through an atomic
// pointer, so any goroutine can read a consistent state without a lock. Successive images share
// unchanged data through persistent hash tries: the cost of a command, and of Compare, is
// proportional to what changed.
//
// # Validation
//
// Proposers and validate-only requests call Decide, which checks a command against an image,
// including this version's policy (configuration keys, replication factors). Apply checks only
// rules that depend on the state and never change: existence, identity, epochs and the limits of
// the format. This split keeps replicas identical in a mixed-version cluster and when a new binary
// replays an old log (R5): a later version can accept another configuration key without changing
// Apply. The behaviour of Apply changes only with the feature level, which is part of the state and
// which SetLevel raises once every broker supports it. Each command declares the level that it
// needs and is rejected below that level.
//
// # Identity (R6)
//
// Partition, replica, shard, broker and producer IDs come from counters in the state and are never
// reused. A partition that moves to another shard gets a new ID there, so every command in a
// shard's log names exactly one incarnation and a late Close or Open cannot affect another. An ID
// that a shard still has to close stays in that shard's Closing set until ConfirmClosed.
//
// # Determinism
//
// The package must not use a clock, randomness, I/O, goroutines or a logger, and no result may
// depend on map iteration order. Machine.Apply and Machine.Restore are called by one goroutine at a
// time; everything else is safe for concurrent use.
package metafsm
