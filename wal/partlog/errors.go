package partlog

import (
	"errors"
	"fmt"
)

// Errors of this package. A read never reports a failure as "no data": it returns no bytes and no
// error only at the end of the log, and otherwise one of these errors or a file system error.
var (
	// ErrDropped is returned for a partition that was dropped.
	ErrDropped = errors.New("partlog: partition was dropped")
	// ErrClosed is returned by everything that needs a file after Store.Close.
	ErrClosed = errors.New("partlog: store is closed")
	// ErrOffsetOutOfRange is returned for an offset below the log start offset
	// or above the high watermark.
	ErrOffsetOutOfRange = errors.New("partlog: offset out of range")
	// ErrExists is returned by Store.Create for an id that is in use, or whose
	// files wait for a checkpoint before they are removed (R6, R10).
	ErrExists = errors.New("partlog: partition exists")
	// ErrNotContiguous is returned by Log.Append for a base offset that is not
	// the end of the log.
	ErrNotContiguous = errors.New("partlog: base offset is not the end of the log")
	// ErrEpochOrder is returned by Log.Append for a leader epoch below that of
	// the last batch; leader epochs never go back (R2).
	ErrEpochOrder = errors.New("partlog: leader epoch is below that of the last batch")
	// ErrMalformed is returned by Log.Append for bytes that are not exactly one
	// record batch of format 2.
	ErrMalformed = errors.New("partlog: data is not exactly one record batch")
	// ErrSync marks a failed fsync. It is final: unsynced data may be lost even if a later fsync
	// succeeds, so the process must exit (R12).
	ErrSync = errors.New("partlog: fsync failed")
	// ErrFlushState is returned by Flush.Run for a flush that was replaced by a
	// later one or has run already.
	ErrFlushState = errors.New("partlog: flush is not the current one")
)

// Reasons in a [CorruptionError].
var (
	errBadHeader  = errors.New("batch header is corrupt")
	errBadCRC     = errors.New("batch CRC does not match")
	errBadEpoch   = errors.New("batch leader epoch does not match the epoch table")
	errMissing    = errors.New("bytes are missing")
	errBadRecords = errors.New("records cannot be decoded")
)

// CorruptionError reports previously durable bytes that are corrupt or missing. They are never
// served. The owner takes the partition's replica offline and rebuilds it from its peers.
type CorruptionError struct {
	Path   string // file, or directory if a file is missing
	Offset int64  // position in the file in bytes
	Err    error  // what is wrong
}

// Error implements error.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("partlog: %s is corrupt at byte %d: %v", e.Path, e.Offset, e.Err)
}

// Unwrap returns the reason.
func (e *CorruptionError) Unwrap() error { return e.Err }

// VersionError reports a file in a format that a newer version wrote.
type VersionError struct {
	Path    string
	Version uint32
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("partlog: %s has format version %d, this binary supports up to %d: use a newer chronik", e.Path, e.Version, spillVersion)
}

// syncError makes an fsync failure recognisable by [ErrSync].
func syncError(path string, err error) error {
	return fmt.Errorf("sync %s: %w", path, errors.Join(ErrSync, err))
}
