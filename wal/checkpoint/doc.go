// Package checkpoint stores the durable image of one shard replica: its complete state at a Raft
// index (R11).
//
// An image is a set of records, one per partition and one for the shard. A full checkpoint holds
// all of them; a delta holds those that changed since the previous checkpoint. A [Store] writes
// checkpoints as files in one directory, and Open merges the newest full one with the deltas after
// it. [Store.Save] is durable when it returns nil. After a crash the image is that of the last
// successful Save or of the interrupted one, never a mixture.
//
// # Files
//
// Files have consecutive sequence numbers:
//
//	00000000000000000007.full        the whole image
//	00000000000000000008.delta       changes since 7
//	00000000000000000009.delta       changes since 8
//	00000000000000000010.delta.tmp   not published: deleted by Open
//
// The live chain is the newest full file and all later deltas, without gaps. A delta records the
// sequence number, index and digest of its predecessor, so a file from another history cannot join
// the chain. Files before the newest full one are obsolete.
//
// # Crash safety
//
//   - A file is written under a temporary name and synced before it is renamed, so a published file
//     is always complete.
//   - The directory is synced before Save returns, so a reported file persists.
//   - Obsolete files are removed only after that (R10). The removal is not synced: Open removes any
//     that reappear.
//   - Open syncs the directory before it returns an image (R12), because the previous process may
//     have died between a rename and its sync.
//
// An error before the temporary file's sync leaves the published files unchanged, and Save may be
// retried. From that sync on, an error leaves the state of the disk unknown: it is a [SyncError],
// and the store rejects all further saves. The exception is a full disk before the file is renamed;
// the next Save then writes a new file.
//
// This package never repairs or skips corruption. The log below the checkpoint is gone, so the
// replica must be rebuilt from its peers. Open returns a [CorruptionError] and deletes nothing.
//
// The package does not decide when to checkpoint, does not interpret records and starts no
// goroutines. Save writes as fast as its sequence yields records, so the caller throttles writes
// there (R15).
package checkpoint
