package checkpoint

import (
	"errors"
	"fmt"
)

// ErrIndexBehind is returned by [Store.Save] for an index below that of the
// last checkpoint.
var ErrIndexBehind = errors.New("checkpoint: index is behind the last checkpoint")

// ErrTooLarge is returned by [Store.Save] for a record value of more than
// [MaxValueBytes].
var ErrTooLarge = errors.New("checkpoint: record is too large")

// CorruptionError reports that a checkpoint file does not hold what was
// written to it, or that a file of the chain is missing.
type CorruptionError struct {
	Path   string
	Offset int64 // bytes from the start of the file, where the damage was noticed
	Err    error
}

// Error implements error.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("checkpoint %s is corrupt at byte %d: %v", e.Path, e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *CorruptionError) Unwrap() error { return e.Err }

// VersionError reports an intact checkpoint file in a newer format than this binary supports.
type VersionError struct {
	Path      string
	Version   uint16 // of the file
	Supported uint16 // the newest that this binary reads
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("checkpoint %s has format version %d, this binary supports up to %d: use a newer chronik",
		e.Path, e.Version, e.Supported)
}

// SyncError reports that publishing a checkpoint failed and left the state of the disk unknown. It
// is fatal for the process (R12): a second attempt may report success without writing anything.
type SyncError struct {
	Path string
	Err  error
}

// Error implements error.
func (e *SyncError) Error() string {
	return fmt.Sprintf("checkpoint %s may not be durable: %v", e.Path, e.Err)
}

// Unwrap returns the cause.
func (e *SyncError) Unwrap() error { return e.Err }

var (
	errShort      = errors.New("file is too short")
	errMagic      = errors.New("not a checkpoint file")
	errHeaderCRC  = errors.New("header checksum mismatch")
	errHeader     = errors.New("header field out of range")
	errName       = errors.New("header and file name disagree")
	errRecordCRC  = errors.New("record checksum mismatch")
	errRecord     = errors.New("record field out of range")
	errTrailerCRC = errors.New("trailer checksum mismatch")
	errCount      = errors.New("record count mismatch")
	errDigest     = errors.New("digest mismatch")
	errChain      = errors.New("file does not continue the previous checkpoint file")
	errNoFull     = errors.New("deltas without a full checkpoint")
	errGap        = errors.New("previous checkpoint file is missing")
)
