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
	// Dir is the directory of the shard replica, .../s<shard>/r<replica>. The store owns the
	// entries p<number> and spill in it and ignores the others. Required.
	Dir string
	// SegmentBytes is the size at which a segment is rolled, unless Rolling returns less. At most
	// 2^31-1; 0 means DefaultSegmentBytes. A single larger batch gets its own segment.
	SegmentBytes int64
	// Rolling returns a partition's segment limits. It is called under the writer lock and must
	// neither block nor call the store. If nil, SegmentBytes applies to all partitions.
	Rolling func(partition uint64) Rolling
	// IndexIntervalBytes is the number of bytes between two entries of the offset index (Kafka's
	// index.interval.bytes). 0 means DefaultIndexIntervalBytes, which is sixteen times Kafka's
	// default: a read covers more than one interval anyway, and the indexes of active segments stay
	// in memory.
	IndexIntervalBytes int
	// SpillBytes is the size below which a remainder goes to the spill file
	// instead of the partition's segment. 0 means DefaultSpillBytes.
	SpillBytes int
	// MaxSpillFiles bounds the number of spill files between flushes. 0 means
	// DefaultMaxSpillFiles.
	MaxSpillFiles int
	// Log is the write-ahead log whose entries are lent to the store. A flush leaves long runs of
	// batches in its files. If nil, the store copies everything to its own files.
	Log EntryLog
	// KeepBytes is the amount of data in long runs that a flush needs to do so. 0 means
	// DefaultKeepBytes.
	KeepBytes int64
	// KeepRunBytes is the minimum average length of those runs; each later costs a separate read. 0
	// means DefaultKeepRunBytes.
	KeepRunBytes int
	// SyncBytes is how many bytes a flush writes before it syncs what it wrote
	// so far, so that no fsync is long (R15). 0 means DefaultSyncBytes.
	SyncBytes int64
	// Budget is the node-wide limit of tail memory. nil means no limit.
	Budget *Budget
	// Files is the node-wide cache of open files. nil gives the store its own
	// of DefaultMaxFiles.
	Files *FileCache
	// Pace is called by a flush between writes, with no lock held, with the number of bytes just
	// written. It blocks to throttle the flush (R15). An error aborts the flush. nil means no
	// throttling.
	Pace func(ctx context.Context, bytes int) error
	// OnDamage is called when a read, or the loading, merging or compaction of files, finds a
	// partition corrupt. It is called once, until the partition is healed, replaced or reopened. It
	// must neither block nor call the store. It may be nil: reads report the corruption as well.
	OnDamage func(partition uint64, damage *CorruptionError)
	// SkipReadCRC turns off the CRC check of batches read from files.
	SkipReadCRC bool
	// Metrics counts what the stores of a node do. nil counts nothing.
	Metrics *Metrics

	// ChunkBytes is the size of a chunk of tail memory. 0 means 1 MiB. Simulations, which have many
	// small stores, use less.
	ChunkBytes int
}

// Rolling holds the limits at which a partition's segment is rolled. Segments are local files:
// replicas need not agree on them.
type Rolling struct {
	Bytes int64 // segment.bytes; 0 or more than Options.SegmentBytes means that limit
	// Millis is the largest difference in timestamp, in ms, between a segment's first batch and a
	// later one (segment.ms). For batches without timestamps the time of writing is used. 0 means
	// no limit.
	Millis int64
}

// rolling returns a partition's segment limits with defaults applied.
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

// Validate rejects invalid options.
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
