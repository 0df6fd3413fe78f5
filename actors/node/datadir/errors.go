package datadir

import (
	"errors"
	"fmt"

	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/wal"
	"chronik/wal/checkpoint"
	"chronik/wal/partlog"
)

// Error reports that a node cannot use its data directory.
type Error struct {
	Dir string
	Err error
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("data directory %s: %v", e.Dir, e.Err) }

// Unwrap implements errors.Unwrap.
func (e *Error) Unwrap() error { return e.Err }

// FormatError reports a data directory written by a newer version.
type FormatError struct {
	Path          string
	Format, Knows int
}

// Error implements error.
func (e *FormatError) Error() string {
	return fmt.Sprintf("%s: data format %d is newer than this version supports (%d); use a newer chronik", e.Path, e.Format, e.Knows)
}

// StorageError reports that a node could not start because of corrupt data or a disk failure.
type StorageError struct{ Err error }

// Error implements error.
func (e *StorageError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *StorageError) Unwrap() error { return e.Err }

// IsNewer reports whether err means that a newer version wrote the data. Such data is not corrupt.
func IsNewer(err error) bool {
	return errors.As(err, new(*FormatError)) || errors.As(err, new(*metafsm.LevelError)) || errors.As(err, new(*shardfsm.LevelError)) ||
		errors.As(err, new(*wal.VersionError)) || errors.As(err, new(*checkpoint.VersionError)) ||
		errors.As(err, new(*shardfsm.RecordVersionError)) || errors.As(err, new(*partlog.VersionError))
}
