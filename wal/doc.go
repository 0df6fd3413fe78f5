// Package wal implements the node's write-ahead log, shared by all Raft replicas on the node, and
// exposes it as Dragonboat's log store (raftio.ILogDB).
//
// [LogStore] is the main type. Dragonboat's step workers pass it Raft updates through
// SaveRaftState. The writer takes everything that is queued, writes it with one pwritev and makes
// it durable with one fdatasync; the next group can be written during that sync. Files are
// preallocated, zero-filled when there is time, and recycled, because an fdatasync that does not
// update metadata is several times faster. Writes and large reads bypass the page cache
// (vfs.BypassCache), because little is read twice. An in-memory index holds the position of each
// replica's entries, and recent entries are cached by reference, so disk reads are rare. FORMAT.md
// describes the file format, the recovery algorithm and why a crash at any point is safe.
//
// A file that another component has hard-linked is never overwritten ([EntryFiles]).
//
// The log does not decide what may be discarded. An entry is released only when it is covered by
// both Raft's compaction mark (RemoveEntriesTo) and the checkpoint of the replica's state machine
// (SetCheckpoint).
//
// A write that fails because the disk is full is repeated when there is space. Any other failed
// write or fsync is final: the log calls Options.OnFatal once and acknowledges nothing afterwards.
//
// All exported methods are goroutine-safe, within the limits of raftio.ILogDB (one SaveRaftState at
// a time per replica).
package wal
