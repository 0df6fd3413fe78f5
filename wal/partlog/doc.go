// Package partlog stores the record batches of all partitions of one shard replica, from the moment
// they are applied until retention removes them.
//
// Append adds a batch to the tail, the in-memory part of the log. Tail memory is either a chunk
// shared by all partitions of the store or the Raft entry that carried the batch. A [Flush] later
// writes the batch to one of three places:
//
//   - the partition's segment, if there is enough to write;
//   - otherwise a spill file shared by many partitions, from which the batch moves to a segment
//     once the partition has grown (spill_format.go);
//   - a kept segment, which hard-links the write-ahead log's files instead of copying the batch
//     (keep.go).
//
// A partition's contiguous batches in a spill file are an extent, and its extents in offset order
// are its spill chain. The node's write-ahead log retains everything that no checkpoint covers;
// after a crash the store's owner appends it again.
//
//	Append -> tail chunk --Run--> spill file --a later Run--> segment
//	                     |--------Run, if large------------->'
//	                     `--------Run, if the write-ahead log has long runs--> kept segment
//	readers:  View = { log start, end, last stable, tail, files }   atomic pointer
//
// # Goroutines
//
// One apply goroutine calls Create, Drop, BeginFlush, Lend, Append, AppendStable, SetStable and
// AdvanceStart, and also Replace and Settle when restoring a snapshot. One background goroutine
// calls Flush.Run and then, once the checkpoint is durable, Flush.Commit and Sweep. Other
// goroutines may call Log.Clean, Log.Verify and Log.Repair. Store.Log, Store.Pin, Log.View and all
// methods of [View] may be called from any goroutine.
//
// # Lock-free reads
//
// A [View] is immutable. A writer publishes a new view with compare-and-swap and retries if another
// change came first. There are two kinds of change, each with one owner:
//
//   - the log's contents (new tail entries, log start, last stable offset) belong to the apply
//     goroutine;
//   - the location of its bytes (segments, spill extents, the end of the data in files) belongs to
//     the holder of the store's writer lock.
//
// Tail entries are appended in place, beyond the length that published views expose, so publishing
// costs one small allocation. Entries are dropped from the front once they are in files. Against a
// busy appender, a copy-and-swap from another goroutine could lose indefinitely, so that goroutine
// leaves a mark and the next Append drops the entries. The garbage collector frees the memory when
// no view refers to it.
//
// Readers take no per-log mutex because a fetch would then wait for a flush of its partition, and a
// fetch of tens of thousands of partitions would take as many locks.
//
// # Locks
//
// The writer lock serializes everything that writes files: Flush.Run, in pieces of about 1 MiB and
// never during an fsync; appends over the memory budget; and the first load of a partition's
// directory. Below it are only leaf locks. They protect a map, a list or the loading of one index,
// and nothing in this package is called back while they are held.
//
// # Crash safety
//
// The checkpoint records each partition's log start and end ([Durable]); everything else is derived
// from the directories. Before the checkpoint is written, Run syncs the segments, then the names of
// new files, then the spill file, whose footer is written last. Files are removed only after the
// checkpoint (R10). At open, everything below a checkpointed end is therefore present, and anything
// beyond it is truncated.
//
// The data is deterministic: whatever a file holds below the checkpointed end is correct, even if
// the flush that wrote it never reached its checkpoint. That is why Open needs no list of files,
// and why the remains of a failed write must be removed before the next checkpoint
// (failed_write.go).
//
// Compaction ([Log.Clean]) rewrites segments below the checkpoint. A new file is durable before it
// gets its name, which encodes the offsets that it replaces; the old files are removed after that
// name is durable. Open uses the newest file for every offset and deletes the others. [Log.Repair]
// and [Log.Rebuild] install another replica's data in the same way. copy.go explains when parts of
// two replicas' logs may be joined.
//
// # Corruption
//
// Invalid bytes, missing files and unreadable files count as corruption of the affected partitions
// ([CorruptionError], "damage" in identifiers) and never fail a flush. Intact batches around them
// are still moved. That leaves a hole, which reads report until [Log.Repair] fills it.
//
// Indexes are hints without a checksum; see index.go. Batches read from files are checked for
// order, leader epoch and CRC-32C before they are served.
package partlog
