// Package partlog holds the logs of all partitions of one shard replica: the
// record batches, from the moment they are applied until retention removes
// them.
//
// A batch lives in one to three places. Append adds it to the tail, which is
// memory that all partitions of the store fill together, or the log entry that
// brought the batch. A [Flush] writes it behind: into its partition's segment if
// there is enough to write, else into a spill file that many partitions share,
// and from there into the segment once the partition has grown. The write-ahead
// log of the node still has everything that no checkpoint covers; after a crash the
// owner appends it again. A kept segment lies in that log's files (see keep.go).
//
//	Append -> tail chunk --Run--> spill file --a later Run--> segment
//	                     |--------Run, if large------------->'
//	                     `--------Run, if the write-ahead log has long runs--> kept segment
//	readers:  View = { log start, end, last stable, tail, files }   atomic pointer
//
// # Who calls what
//
// One apply goroutine calls Create, Drop, BeginFlush, Lend, Append, AppendStable,
// SetStable and AdvanceStart; Replace and Settle, too, when the state is taken
// from another replica. One background goroutine calls Flush.Run and
// then, when the checkpoint is durable, Flush.Commit and Sweep. Others may call
// Log.Clean, Log.Verify and Log.Repair. Everything on [View],
// and Store.Log, Pin, Log.View, may be called from anywhere.
//
// # How readers need no lock
//
// A [View] is immutable. Whoever changes a partition publishes a new one with
// compare-and-swap and starts over if another change came first; there are
// two kinds of change and each has one owner:
//
//   - what the log holds (tail entries at the end, log start, last stable
//     offset) belongs to the apply goroutine;
//   - where its bytes are (segments, spill extents, the end of what is in
//     files) belongs to the holder of the store's writer lock.
//
// Tail entries are added in place behind the length that published views
// show, so that publishing costs one small allocation. Entries are dropped
// from the front once they are in files; with a busy appender a copy and swap
// from outside could lose for ever, so the dropper leaves a mark and the next
// Append drops them itself. Memory is freed by the garbage collector when the
// last view that shows it is gone.
//
// The simpler way, a mutex per log taken by readers, was not taken because a
// fetch would wait for a flush of its partition, and because with tens of
// thousands of partitions every fetch would take as many locks.
//
// # Locks
//
// The writer lock serialises everything that writes files: Flush.Run in
// pieces of about 1 MiB and never during an fsync, appends over budget, and
// the first look at a partition's directory. Below it are only leaf locks,
// which protect a map, a list or the loading of one index, and under which
// nothing of this package is called back.
//
// # Crashes
//
// The checkpoint names, per partition, log start and end ([Durable]); the
// rest follows from the directories. Run syncs segments, then the names of
// new files, then the spill file, whose footer is written last, before the
// checkpoint is written; files are removed only after it (R10). So at open
// everything below a checkpointed end is there, and what lies beyond it is
// cut. Data is deterministic: whatever a file holds below the checkpointed
// end is right, also if a flush put it there that did not get to its
// checkpoint. That is why open needs no list of files, and why what a refused write
// leaves behind must go before the next checkpoint (failed_write.go).
//
// The cleaner ([Log.Clean]) rewrites segments below the checkpoint. The new file
// is durable before it gets its name, which says what it replaces; the old
// files go after the name is durable. Open takes the newest file for every
// offset and deletes the others. [Log.Repair] and [Log.Rebuild] install another
// replica's data in the same way. copy.go says when parts of two replicas' logs may be joined.
//
// # Damage
//
// Wrong bytes, missing files and what the disk does not give are damage of the
// partitions in there ([CorruptionError]), never an error of a flush. What is sound
// moves on around them and leaves a hole that reads report, until [Log.Repair] fills it.
//
// Indexes are hints without a checksum; see the comment in index.go. Batches
// read from files are checked for their order, their leader epoch and their
// CRC-32C before they are served.
package partlog
