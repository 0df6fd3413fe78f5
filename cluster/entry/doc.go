// Package entry defines the format of the entries in a data shard's Raft log. One entry holds
// appends to many partitions, batched by the shard's commit queue, and control items that change
// partitions (open, close, seal, transaction markers and so on).
//
// A [Builder] writes an entry into a reusable buffer. [Parse] validates a whole entry, so that a
// state machine can reject it before applying any part. An [Iterator] walks the items without
// allocating; batches and states alias the entry's bytes.
//
// The format has no checksum, because the write-ahead log has one. It is canonical: an entry has
// exactly one encoding and decoding rejects any other, so equal bytes and equal meaning coincide on
// every replica.
//
// Every entry carries its format version. A shard's state machine accepts a version only if the
// shard's feature level allows it (R5, [VersionForLevel]). The level is replicated state, so old
// and new binaries reject the same entries. The encoding of a version never changes; a golden test
// enforces that.
//
// The package is pure: no clock, no I/O, no goroutines. A Builder belongs to one goroutine; an
// Entry may be read concurrently.
package entry
