package wal

import (
	"errors"
	"fmt"
)

var (
	// ErrClosed is returned by every method after Close.
	ErrClosed = errors.New("wal: closed")
	// ErrDiskHung is given to Options.OnFatal when one write with its fsync
	// took longer than Options.FsyncLimit.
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

// DiskFullError tells that the disk had no room for what the log was to write while nobody could
// wait: when it was opened or closed. All that was acknowledged is there, so that
// Options.OnFatal is not called.
type DiskFullError struct{ Err error }

// Error implements error.
func (e *DiskFullError) Error() string {
	return "no disk space for the write-ahead log: " + e.Err.Error()
}

// Unwrap returns what the disk said.
func (e *DiskFullError) Unwrap() error { return e.Err }

// CorruptionError tells that bytes which were durable once are damaged now.
// The replicas whose entries they are must be replaced; nothing repairs them.
type CorruptionError struct {
	Path   string // file
	Offset int64  // where the damaged record or entry begins, in bytes
	Err    error  // what is wrong with it
}

// Error implements error.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("wal: %s is corrupt at byte %d: %v", e.Path, e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *CorruptionError) Unwrap() error { return e.Err }

// VersionError tells that a file was written by a newer version of the format.
type VersionError struct {
	Path      string
	Found     uint32 // version in the file
	Supported uint32 // newest version this code reads
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("wal: %s has format version %d, this binary supports up to %d: use a newer chronik", e.Path, e.Found, e.Supported)
}
