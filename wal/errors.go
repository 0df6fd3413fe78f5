package wal

import (
	"errors"
	"fmt"
)

var (
	// ErrClosed is returned by every method after Close.
	ErrClosed = errors.New("wal: closed")
	// ErrDiskHung is passed to Options.OnFatal when a write or fsync takes longer than
	// Options.FsyncLimit.
	ErrDiskHung = errors.New("wal: disk is not responding")
	// ErrNotRetained is returned by ReadEntries when a part of the range is
	// not in the log: released, replaced by a snapshot, or never written.
	ErrNotRetained = errors.New("wal: entries are not in the log")
	// ErrEntryGap is returned by SaveRaftState for entries that do not follow
	// the entries already saved. Raft never does that; accepting it would hide
	// lost entries.
	ErrEntryGap = errors.New("wal: entries leave a gap in the log")
	// ErrTooLarge is returned for one Raft update that exceeds MaxRecordBytes.
	ErrTooLarge = errors.New("wal: update is too large for one record")
)

// DiskFullError reports that the disk was full at a time when the log could not wait for space:
// while opening or closing. No acknowledged data is lost, so Options.OnFatal is not called.
type DiskFullError struct{ Err error }

// Error implements error.
func (e *DiskFullError) Error() string {
	return "no disk space for the write-ahead log: " + e.Err.Error()
}

// Unwrap returns the file system's error.
func (e *DiskFullError) Unwrap() error { return e.Err }

// CorruptionError reports that previously durable bytes are corrupt. The replicas that own the
// affected entries must be replaced; the log cannot be repaired.
type CorruptionError struct {
	Path   string // file
	Offset int64  // where the corrupt record or entry begins, in bytes
	Err    error  // what is wrong with it
}

// Error implements error.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("wal: %s is corrupt at byte %d: %v", e.Path, e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *CorruptionError) Unwrap() error { return e.Err }

// VersionError reports a file written in a newer format version.
type VersionError struct {
	Path      string
	Found     uint32 // version in the file
	Supported uint32 // newest version this code reads
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("wal: %s has format version %d, this binary supports up to %d: use a newer chronik", e.Path, e.Found, e.Supported)
}
