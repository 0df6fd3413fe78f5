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
	// MaxRecordBytes bounds one Raft update on disk. Raft hands over at most
	// 64 MiB at a time, plus one oversize entry.
	MaxRecordBytes = 1 << 30
)

// Options configure a LogStore. Zero values mean the default.
type Options struct {
	// FS is the file system. Default: vfs.OS().
	FS vfs.FS
	// Dir is the directory of the log; it is created. Required. Nothing else
	// may live in it.
	Dir string
	// FileBytes is the size of one log file. Default 64 MiB, 16 KiB to 1 GiB.
	FileBytes int64
	// FirstFileBytes is the size of the file that Open writes to at once, and of one for
	// which the log waits on a full disk. Each further one is four times larger until
	// FileBytes is reached. Default 1 MiB, so that a fresh node opens in
	// milliseconds.
	FirstFileBytes int64
	// SpareFiles is how many files are kept prepared ahead of the one in use:
	// they hide the cost of preparing and are the reserve that lets proposals
	// already under way be written when the disk is full. Default 2.
	SpareFiles int
	// PrewriteBytesPerSecond paces the writing of zeros into new files so that
	// the log's own fsync does not wait behind it (R15). A disk that turns out to
	// be faster gets up to half of what it can do. Default 64 MiB.
	PrewriteBytesPerSecond int64
	// CacheBytes bounds the commands of recent entries that are kept in memory
	// by reference. Default 32 MiB.
	CacheBytes int64
	// PressureBytes is the total size of files in use above which OnPressure
	// is called. Released files wait for their next use up to the same size, unless
	// the disk is nearly full. Default 8 times FileBytes.
	PressureBytes int64
	// ReserveBytes is the free disk space below which the disk counts as
	// nearly full; it is in order again above 5/4 of it. Default 4 times
	// FileBytes. Where prepared files hold no room, theirs is added.
	ReserveBytes uint64
	// FsyncLimit is the longest that one write with its fsync may take before
	// the disk counts as hung. Default 10 s.
	FsyncLimit time.Duration
	// DiskCheckInterval is the time between looks at the free space. Default 1 s.
	DiskCheckInterval time.Duration
	// MaxOpenFiles bounds the descriptors held open for reading. Default 16.
	MaxOpenFiles int

	// Logger receives state changes and errors.
	Logger zerolog.Logger
	// Registerer receives the metrics; nil means none.
	Registerer prometheus.Registerer
	// Events are told what happened, each from a goroutine that holds no lock.
	Events
}

// Events are the callbacks of a LogStore; each may be nil.
type Events struct {
	// OnFatal is called once, with the first error of a write or fsync or with
	// ErrDiskHung. Nothing is reported durable after it; calls that wait
	// return the error after OnFatal has returned.
	OnFatal func(error)
	// OnPressure names a replica whose entries lie in the oldest file while
	// more than PressureBytes are in use: it should checkpoint soon (R13).
	OnPressure func(shardID, replicaID uint64)
	// OnDiskFull is asked by Open to free some room when there is none for its file. It returns
	// false if it cannot. Others may take what is freed at once, so Open does not wait.
	OnDiskFull func() bool
	// OnDiskState is called after each change of DiskState.
	OnDiskState func(DiskState)
	// OnCorruption is called when entries of a replica turn out to be damaged
	// on disk while they are read, once for each replica. Raft hides that
	// error or ends the process with a panic: an owner that ends the process in
	// its own way must not return. All who read damaged entries of the replica
	// wait for it.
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

// Validate refuses values that cannot work. Call it after EnsureDefaults.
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
