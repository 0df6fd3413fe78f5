// Package batch reads, validates, builds and compresses Kafka record batches in message format 2
// (KIP-98), the only format that Chronik stores.
//
// The wire, the commit entry, the in-memory tail and the segment files all use the same bytes, so
// the package works on byte slices. A [Batch] holds one batch, whose fields are read and patched in
// place. [Next] iterates over consecutive batches. [Validate] checks bytes from a client; all other
// functions may then trust the batch. [Records] and [Iterator] walk the records and decompress them
// if needed. [Builder] and [AppendMarker] create batches.
//
// The package uses no clock, I/O or goroutine. Its only state is pools of codecs and scratch
// buffers; large batches share one buffer under a lock. All functions are safe for concurrent use,
// but an [Iterator] or [Builder] belongs to one goroutine at a time.
//
// No other package may import a compression library.
package batch
