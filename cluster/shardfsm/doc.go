// Package shardfsm is the replicated state machine of a data shard. It tracks the offsets, leader
// epochs, producers and transactions of each partition.
//
// A [Machine] applies the entries of its shard's Raft log (package entry) one at a time. It assigns
// offsets and leader epochs, enforces the order of each leader's entries (R1), validates idempotent
// producers (R4) and transactions (R22), and opens, seals and closes partitions (R6, R17). The
// result of each item says what the partition log must append and what to return to the client. The
// machine stores no records; the partition logs do.
//
// The machine is a pure function of its entries. It has no clock, randomness, I/O, goroutines or
// logger, and nothing depends on map order. Two machines that applied the same entries have the
// same [Machine.Digest] and encode to the same bytes, even if one was restored from an encoding in
// between.
//
// A machine belongs to the shard's apply goroutine. No method, including the read-only accessors,
// may be called concurrently with another. The slices returned by [Partition.Epochs] and
// [Partition.Aborted] are never modified and may be shared with other goroutines.
package shardfsm
