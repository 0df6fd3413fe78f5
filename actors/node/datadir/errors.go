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

// Error is why a node cannot use its data directory.
type Error struct {
	Dir string
	Err error
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("data directory %s: %v", e.Dir, e.Err) }

// Unwrap implements errors.Unwrap.
func (e *Error) Unwrap() error { return e.Err }

// FormatError tells that the data directory was written by a newer program.
type FormatError struct {
	Path          string
	Format, Knows int
}

// Error returns a sentence.
func (e *FormatError) Error() string {
	return fmt.Sprintf("%s: data format %d is newer than this version supports (%d); use a newer chronik", e.Path, e.Format, e.Knows)
}

// StorageError tells that a node could not start because its data is damaged
// or its disk failed.
type StorageError struct{ Err error }

// Error implements error.
func (e *StorageError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *StorageError) Unwrap() error { return e.Err }

// IsNewer tells if err says that a newer program wrote the data, which is no
// damage.
func IsNewer(err error) bool {
	var (
		log    *wal.VersionError
		image  *checkpoint.VersionError
		record *shardfsm.RecordVersionError
		logs   *partlog.VersionError
		format *FormatError
		level  *metafsm.LevelError
		shard  *shardfsm.LevelError
	)
	return errors.As(err, &format) || errors.As(err, &level) || errors.As(err, &shard) || errors.As(err, &log) || errors.As(err, &image) || errors.As(err, &record) || errors.As(err, &logs)
}
