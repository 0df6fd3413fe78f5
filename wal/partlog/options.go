package partlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"chronik/wal/vfs"
)

// Defaults of [Options].
const (
	DefaultSegmentBytes       = 512 << 20
	DefaultIndexIntervalBytes = 64 << 10
	DefaultSpillBytes         = 64 << 10
	DefaultMaxSpillFiles      = 8
	DefaultKeepBytes          = 256 << 20
	DefaultKeepRunBytes       = 12 << 10
	DefaultSyncBytes          = 8 << 20
)

// Options configure a [Store].
type Options struct {
	// FS is the file system. Required.
	FS vfs.FS
	// Dir is the directory of the shard replica, .../s<shard>/r<replica>. The
	// store owns the names p<number> and spill in it and leaves others alone.
	// Required.
	Dir string
	// SegmentBytes is the size at which a segment is sealed and a new one
	// begins, unless Rolling says less. At most 2^31-1; 0 means
	// DefaultSegmentBytes. A single larger batch gets a segment of its own.
	SegmentBytes int64
	// Rolling returns when segments of a partition end. It is called under the
	// writer lock and must neither block nor call the store. nil: SegmentBytes
	// holds for all.
	Rolling func(partition uint64) Rolling
	// IndexIntervalBytes is how many bytes of batches lie between two entries
	// of the offset index (Kafka's index.interval.bytes). 0 means
	// DefaultIndexIntervalBytes, sixteen times Kafka's: a read looks at more bytes
	// than lie between two entries anyway, and the indexes of segments that are
	// written stay in memory.
	IndexIntervalBytes int
	// SpillBytes is the size below which a remainder goes to the spill file
	// instead of the partition's segment. 0 means DefaultSpillBytes.
	SpillBytes int
	// MaxSpillFiles bounds the number of spill files between flushes. 0 means
	// DefaultMaxSpillFiles.
	MaxSpillFiles int
	// Log is the write-ahead log whose entries are lent. A flush has long runs of batches
	// stay there. nil: it writes all to files of its own.
	Log EntryLog
	// KeepBytes is how much a flush must have for that. 0 means DefaultKeepBytes.
	KeepBytes int64
	// KeepRunBytes is how long runs must be in the mean. Each is a read of its own later.
	// 0 means DefaultKeepRunBytes.
	KeepRunBytes int
	// SyncBytes is how many bytes a flush writes before it syncs what it wrote
	// so far, so that no fsync is long (R15). 0 means DefaultSyncBytes.
	SyncBytes int64
	// Budget is the node-wide limit of tail memory. nil means no limit.
	Budget *Budget
	// Files is the node-wide cache of open files. nil gives the store its own
	// of DefaultMaxFiles.
	Files *FileCache
	// Pace is called by a flush between its writes, without any lock, with the
	// bytes just written. It waits as long as the disk should rest (R15). An
	// error ends the flush. nil means no pause.
	Pace func(ctx context.Context, bytes int) error
	// OnDamage is called when a partition is found damaged, by a read or while
	// its files are opened, merged or compacted, once until the next open. It
	// must neither block nor call the store. May be nil: reads report the
	// damage as well.
	OnDamage func(partition uint64, damage *CorruptionError)
	// SkipReadCRC turns off the CRC check of batches read from files.
	SkipReadCRC bool
	// Metrics counts what the stores of a node do. nil counts nothing.
	Metrics *Metrics

	// ChunkBytes is the size of a chunk of tail memory. 0 means 1 MiB; a
	// simulation, whose stores are many and small, takes less.
	ChunkBytes int
}

// Rolling says when a segment of a partition ends and the next one begins.
// Segments are files of one replica: replicas need not agree on them.
type Rolling struct {
	Bytes int64 // segment.bytes; 0, or more than Options.SegmentBytes: that
	// Millis is how much later than the segment's first batch a batch may be,
	// by their timestamps in ms, to be written to the same segment
	// (segment.ms). Without timestamps the time of writing counts. 0 sets no limit.
	Millis int64
}

// rolling returns when segments of a partition end, without zero values.
func (o *Options) rolling(partition uint64) Rolling {
	var r Rolling
	if o.Rolling != nil {
		r = o.Rolling(partition)
	}
	if r.Bytes <= 0 || r.Bytes > o.SegmentBytes {
		r.Bytes = o.SegmentBytes
	}
	if r.Millis <= 0 {
		r.Millis = math.MaxInt64
	}
	return r
}

// EnsureDefaults fills zero values.
func (o *Options) EnsureDefaults() {
	o.SegmentBytes = cmp.Or(o.SegmentBytes, DefaultSegmentBytes)
	o.IndexIntervalBytes = cmp.Or(o.IndexIntervalBytes, DefaultIndexIntervalBytes)
	o.SpillBytes = cmp.Or(o.SpillBytes, DefaultSpillBytes)
	o.MaxSpillFiles = cmp.Or(o.MaxSpillFiles, DefaultMaxSpillFiles)
	o.KeepBytes = cmp.Or(o.KeepBytes, DefaultKeepBytes)
	o.KeepRunBytes = cmp.Or(o.KeepRunBytes, DefaultKeepRunBytes)
	o.SyncBytes = cmp.Or(o.SyncBytes, DefaultSyncBytes)
	o.ChunkBytes = cmp.Or(o.ChunkBytes, chunkBytes)
	if o.Budget == nil {
		o.Budget = NewBudget(math.MaxInt64)
	}
	if o.Files == nil {
		o.Files = NewFileCache(DefaultMaxFiles)
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
}

// Validate refuses what the store cannot work with.
func (o *Options) Validate() error {
	switch {
	case o.FS == nil:
		return errors.New("partlog: FS is required")
	case o.Dir == "":
		return errors.New("partlog: Dir is required")
	case o.SegmentBytes < 1 || o.SegmentBytes > math.MaxInt32:
		return fmt.Errorf("partlog: SegmentBytes %d is not in [1, 2^31)", o.SegmentBytes)
	case o.IndexIntervalBytes < 1:
		return fmt.Errorf("partlog: IndexIntervalBytes %d is below 1", o.IndexIntervalBytes)
	case o.SpillBytes < 1 || o.SpillBytes > pieceBytes:
		return fmt.Errorf("partlog: SpillBytes %d is not in [1, %d]", o.SpillBytes, pieceBytes)
	case o.MaxSpillFiles < 1:
		return fmt.Errorf("partlog: MaxSpillFiles %d is below 1", o.MaxSpillFiles)
	case o.KeepBytes < 0 || o.KeepRunBytes < 0:
		return errors.New("partlog: KeepBytes and KeepRunBytes must not be negative")
	case o.SyncBytes < 1:
		return fmt.Errorf("partlog: SyncBytes %d is below 1", o.SyncBytes)
	}
	return nil
}
