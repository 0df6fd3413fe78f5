package wal

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/wal/vfs"
)

const (
	minFileBytes = 16 << 10
	maxFileBytes = 1 << 30
	// MaxRecordBytes bounds one Raft update on disk. Raft passes at most 64 MiB at a time, plus one
	// oversize entry.
	MaxRecordBytes = 1 << 30
)

// Options configure a LogStore. Zero values mean the default.
type Options struct {
	// FS is the file system. Default: vfs.OS().
	FS vfs.FS
	// Dir is the log's directory; Open creates it. Required. It must contain nothing else.
	Dir string
	// FileBytes is the size of one log file. Default 64 MiB, 16 KiB to 1 GiB.
	FileBytes int64
	// FirstFileBytes is the size of the file that Open creates, and of a file that the log is
	// waiting for on a full disk. Each further file is four times larger, up to FileBytes. Default
	// 1 MiB, so that a new node opens in milliseconds.
	FirstFileBytes int64
	// SpareFiles is the number of files prepared ahead of the active one. They hide the cost of
	// preparation, and they let in-flight proposals be written when the disk is full. Default 2.
	SpareFiles int
	// PrewriteBytesPerSecond limits the rate at which new files are zero-filled, so that this does
	// not delay the log's fsyncs (R15). If half of the measured disk throughput is higher, that
	// rate is used. Default 64 MiB.
	PrewriteBytesPerSecond int64
	// CacheBytes bounds the commands of recent entries that are kept in memory
	// by reference. Default 32 MiB.
	CacheBytes int64
	// PressureBytes is the total size of files in use above which OnPressure is called. Released
	// files are retained for reuse up to the same size, unless the disk is nearly full. Default 8
	// times FileBytes.
	PressureBytes int64
	// ReserveBytes is the free disk space below which the disk counts as nearly full, until 5/4 of
	// it is free again. Default 4 times FileBytes. On copy-on-write file systems the size of the
	// spare files is added.
	ReserveBytes uint64
	// FsyncLimit is the longest that one write with its fsync may take before
	// the disk counts as hung. Default 10 s.
	FsyncLimit time.Duration
	// DiskCheckInterval is the time between checks of the free space. Default 1 s.
	DiskCheckInterval time.Duration
	// MaxOpenFiles bounds the descriptors held open for reading. Default 16.
	MaxOpenFiles int

	// Logger receives state changes and errors.
	Logger zerolog.Logger
	// Registerer receives the metrics; nil means none.
	Registerer prometheus.Registerer
	// Events are called from goroutines that hold no lock.
	Events
}

// Events are the callbacks of a LogStore; each may be nil.
type Events struct {
	// OnFatal is called once, with the first error of a write or fsync or with ErrDiskHung. Nothing
	// is reported durable afterwards. Blocked calls return the error after OnFatal has returned.
	OnFatal func(error)
	// OnPressure is called for each replica with entries in the oldest file while more than
	// PressureBytes are in use. The replica should checkpoint soon (R13).
	OnPressure func(shardID, replicaID uint64)
	// OnDiskFull is called by Open to free disk space when it cannot create its first file. It
	// returns false if it cannot free any. Open retries immediately, because other processes may
	// take the freed space.
	OnDiskFull func() bool
	// OnDiskState is called after each change of DiskState.
	OnDiskState func(DiskState)
	// OnCorruption is called once per replica when a read finds corrupt entries. Raft either hides
	// that error or panics, so an owner that wants to exit cleanly must not return from the
	// callback. All readers of the replica's corrupt entries wait for it.
	OnCorruption func(shardID, replicaID uint64, err error)
}

// EnsureDefaults fills in defaults for zero values.
func (o *Options) EnsureDefaults() {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	o.FileBytes = cmp.Or(o.FileBytes, 64<<20)
	o.FirstFileBytes = cmp.Or(o.FirstFileBytes, min(1<<20, o.FileBytes))
	o.SpareFiles = cmp.Or(o.SpareFiles, 2)
	o.PrewriteBytesPerSecond = cmp.Or(o.PrewriteBytesPerSecond, 64<<20)
	o.CacheBytes = cmp.Or(o.CacheBytes, 32<<20)
	o.PressureBytes = cmp.Or(o.PressureBytes, 8*o.FileBytes)
	o.ReserveBytes = cmp.Or(o.ReserveBytes, 4*uint64(max(o.FileBytes, 0)))
	o.FsyncLimit = cmp.Or(o.FsyncLimit, 10*time.Second)
	o.DiskCheckInterval = cmp.Or(o.DiskCheckInterval, time.Second)
	o.MaxOpenFiles = cmp.Or(o.MaxOpenFiles, 16)
}

// Validate rejects values that cannot work. Call it after EnsureDefaults.
func (o *Options) Validate() error {
	if o.Dir == "" {
		return errors.New("wal: Dir is empty")
	}
	if o.FileBytes < minFileBytes || o.FileBytes > maxFileBytes {
		return fmt.Errorf("wal: FileBytes %d is not in [%d, %d]", o.FileBytes, minFileBytes, maxFileBytes)
	}
	if o.FirstFileBytes < minFileBytes || o.FirstFileBytes > o.FileBytes {
		return fmt.Errorf("wal: FirstFileBytes %d is not in [%d, FileBytes]", o.FirstFileBytes, minFileBytes)
	}
	if o.SpareFiles < 1 || o.MaxOpenFiles < 1 {
		return errors.New("wal: SpareFiles and MaxOpenFiles must be positive")
	}
	if o.PrewriteBytesPerSecond < 0 || o.CacheBytes < 0 || o.PressureBytes < 0 {
		return errors.New("wal: byte limits must not be negative")
	}
	if o.FsyncLimit < 0 || o.DiskCheckInterval < 0 {
		return errors.New("wal: durations must not be negative")
	}
	return nil
}
