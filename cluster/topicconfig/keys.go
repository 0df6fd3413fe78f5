package topicconfig

import (
	"math"
	"slices"
	"strings"
)

// Honour identifies where a key takes effect.
type Honour uint8

// The ways in which a key is honoured.
const (
	AtAppend     Honour = iota + 1 // the leader checks or changes each batch before it is proposed
	ByRetention                    // the leader's retention pass moves the log start offset
	ByRoll                         // the partition log starts a new segment
	ByCompaction                   // the cleaner rewrites segments
	Inherent                       // the design meets it whatever the value, within the accepted range
	ByMoves                        // throttles partition moves between shards
	NoEffect                       // accepted and stored, as Kafka's tools expect; Doc explains why it has no effect
	Limited                        // honoured up to a limit that the Doc states, see Unmet
)

// String returns a short description for documents and tools.
func (h Honour) String() string {
	switch h {
	case AtAppend:
		return "checked when a batch is appended"
	case ByRetention:
		return "applied by log retention"
	case ByRoll:
		return "applied when a segment is rolled"
	case ByCompaction:
		return "applied by the log cleaner"
	case Inherent:
		return "every accepted value is satisfied by design"
	case ByMoves:
		return "applied to partition moves"
	case NoEffect:
		return "without effect"
	case Limited:
		return "applied up to a limit"
	default:
		return "unknown"
	}
}

// Key is one row of the table.
type Key struct {
	Name     string // as clients write it
	Type     Type   // as DescribeConfigs reports it
	Default  string // as DescribeConfigs reports it; accepted by the row's own check
	Synonym  string // the broker-level key that gives the default, empty if there is none
	Doc      string // one or two sentences for DescribeConfigs
	Honoured Honour
	set      setter
}

// maxInt is the largest value of Kafka's INT.
const maxInt = math.MaxInt32

var (
	compressionNames = []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"}
	timestampNames   = []string{"CreateTime", "LogAppendTime"}
)

// table is sorted by name; it is never modified.
var table = []Key{
	{
		Name: "cleanup.policy", Type: List, Default: "delete", Synonym: "log.cleanup.policy", Honoured: ByRetention,
		Doc: "How old records are removed: \"delete\" removes whole segments by age and size, \"compact\" keeps the latest record of each key. Both can be listed; an empty list keeps all records. The active segment is compacted only after max.compaction.lag.ms.",
		set: setCleanup,
	},
	{
		Name: "compression.gzip.level", Type: Int, Default: "-1", Synonym: "compression.gzip.level", Honoured: NoEffect,
		Doc: "Has no effect: when the broker compresses a batch with gzip, it uses the codec's default level.",
		set: gzipLevel,
	},
	{
		Name: "compression.lz4.level", Type: Int, Default: "9", Synonym: "compression.lz4.level", Honoured: NoEffect,
		Doc: "Has no effect: when the broker compresses a batch with lz4, it uses the codec's default level.",
		set: met(1, 17),
	},
	{
		Name: "compression.type", Type: String, Default: "producer", Synonym: "compression.type", Honoured: AtAppend,
		Doc: "The compression codec of stored batches. \"producer\" keeps the producer's codec; with \"uncompressed\", \"gzip\", \"snappy\", \"lz4\" or \"zstd\" the leader converts batches that arrive in another codec.",
		set: oneOf(func(c *Config) *Compression { return &c.Compression }, compressionNames),
	},
	{
		Name: "compression.zstd.level", Type: Int, Default: "3", Synonym: "compression.zstd.level", Honoured: NoEffect,
		Doc: "Has no effect: when the broker compresses a batch with zstd, it uses the codec's default level.",
		set: met(-131072, 22),
	},
	{
		Name: "delete.retention.ms", Type: Long, Default: "86400000", Synonym: "log.cleaner.delete.retention.ms", Honoured: ByCompaction,
		Doc: "How long compaction retains tombstones, so that a consumer that reads from the beginning still sees them.",
		set: intBetween(func(c *Config) *int64 { return &c.DeleteRetentionMs }, 0, math.MaxInt64),
	},
	{
		Name: "errors.deadletterqueue.group.enable", Type: Boolean, Default: "false", Honoured: NoEffect,
		Doc: "Has no effect: it applies to share groups, which are not supported.",
		set: accepted,
	},
	{
		Name: "file.delete.delay.ms", Type: Long, Default: "60000", Synonym: "log.segment.delete.delay.ms", Honoured: NoEffect,
		Doc: "Has no effect: a segment file is deleted as soon as no checkpoint references it and no reader has it open.",
		set: met(0, math.MaxInt64),
	},
	{
		Name: "flush.messages", Type: Long, Default: "1", Synonym: "log.flush.interval.messages", Honoured: Inherent,
		Doc: "The number of records after which the log must be flushed. Any value is met, because every batch is on disk on a majority of replicas before it is acknowledged.",
		set: met(1, math.MaxInt64),
	},
	{
		Name: "flush.ms", Type: Long, Default: "0", Synonym: "log.flush.interval.ms", Honoured: Inherent,
		Doc: "The time after which the log must be flushed. Any value is met, because every batch is on disk on a majority of replicas before it is acknowledged.",
		set: met(0, math.MaxInt64),
	},
	{
		Name: FollowerThrottled, Type: List, Default: "", Honoured: ByMoves,
		Doc: "The replicas whose moves to a broker are limited by that broker's follower.replication.throttled.rate: a list of PARTITION:BROKER pairs, or * for all.",
		set: throttled,
	},
	{
		Name: "index.interval.bytes", Type: Int, Default: "4096", Synonym: "log.index.interval.bytes", Honoured: NoEffect,
		Doc: "Has no effect: the broker chooses the density of its indexes.",
		set: met(0, maxInt),
	},
	{
		Name: LeaderThrottled, Type: List, Default: "", Honoured: ByMoves,
		Doc: "The replicas whose moves away from a broker are limited by that broker's leader.replication.throttled.rate: a list of PARTITION:BROKER pairs, or * for all.",
		set: throttled,
	},
	{
		Name: "local.retention.bytes", Type: Long, Default: "-2", Synonym: "log.local.retention.bytes", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported. Use retention.bytes.",
		set: met(-2, math.MaxInt64),
	},
	{
		Name: "local.retention.ms", Type: Long, Default: "-2", Synonym: "log.local.retention.ms", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported. Use retention.ms.",
		set: met(-2, math.MaxInt64),
	},
	{
		Name: "max.compaction.lag.ms", Type: Long, Default: "9223372036854775807", Synonym: "log.cleaner.max.compaction.lag.ms", Honoured: ByCompaction,
		Doc: "The record age at which a compacted topic rolls the segment that holds the record and becomes due for compaction, regardless of min.cleanable.dirty.ratio.",
		set: intBetween(func(c *Config) *int64 { return &c.MaxCompactionLagMs }, 1, math.MaxInt64),
	},
	{
		Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639", Synonym: "max.decompressed.message.bytes", Honoured: AtAppend,
		Doc: "The maximum size of a compressed batch's records after decompression. A batch above 128 MiB is rejected regardless of this value.",
		set: intBetween(func(c *Config) *int64 { return &c.MaxDecompressedBytes }, 1, maxInt-8),
	},
	{
		Name: "max.message.bytes", Type: Int, Default: "1048588", Synonym: "message.max.bytes", Honoured: Limited,
		Doc: "The maximum size of a record batch, after compression, that the topic accepts. Regardless of this value, a batch above 64 MiB minus 4 KiB, or in a request above socket.request.max.bytes, is rejected with MESSAGE_TOO_LARGE.",
		set: setMaxMessageBytes,
	},
	{
		Name: "message.timestamp.after.max.ms", Type: Long, Default: "3600000", Synonym: "log.message.timestamp.after.max.ms", Honoured: AtAppend,
		Doc: "How far a record's timestamp may be ahead of the broker's clock when message.timestamp.type is CreateTime.",
		set: intBetween(func(c *Config) *int64 { return &c.AfterMaxMs }, 0, math.MaxInt64),
	},
	{
		Name: "message.timestamp.before.max.ms", Type: Long, Default: "9223372036854775807", Synonym: "log.message.timestamp.before.max.ms", Honoured: AtAppend,
		Doc: "How far a record's timestamp may be behind the broker's clock when message.timestamp.type is CreateTime.",
		set: intBetween(func(c *Config) *int64 { return &c.BeforeMaxMs }, 0, math.MaxInt64),
	},
	{
		Name: "message.timestamp.type", Type: String, Default: "CreateTime", Synonym: "log.message.timestamp.type", Honoured: AtAppend,
		Doc: "Whether a record's timestamp is set by the producer (CreateTime) or by the broker (LogAppendTime).",
		set: oneOf(func(c *Config) *TimestampType { return &c.Timestamp }, timestampNames),
	},
	{
		Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", Synonym: "log.cleaner.min.cleanable.ratio", Honoured: ByCompaction,
		Doc: "The fraction of a log, from 0 to 1, that must be uncompacted before the log is compacted.",
		set: ratio(func(c *Config) *float64 { return &c.MinCleanableDirtyRatio }),
	},
	{
		Name: "min.compaction.lag.ms", Type: Long, Default: "0", Synonym: "log.cleaner.min.compaction.lag.ms", Honoured: ByCompaction,
		Doc: "The minimum time for which a record stays uncompacted.",
		set: intBetween(func(c *Config) *int64 { return &c.MinCompactionLagMs }, 0, math.MaxInt64),
	},
	{
		Name: "min.insync.replicas", Type: Int, Default: "1", Synonym: "min.insync.replicas", Honoured: Limited,
		Doc: "The number of replicas that must store a write. Every write is on disk on a majority of the replicas before it is acknowledged, which meets any value up to that majority. A larger value is not enforced: writes neither wait for more replicas nor fail without them.",
		set: met(1, maxInt),
	},
	{
		Name: "preallocate", Type: Boolean, Default: "false", Synonym: "log.preallocate", Honoured: NoEffect,
		Doc: "Has no effect: the write-ahead log, which all topics share, is always preallocated.",
		set: accepted,
	},
	{
		Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Synonym: "log.remote.copy.lag.bytes", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported.",
		set: met(-1, math.MaxInt64),
	},
	{
		Name: "remote.copy.lag.ms", Type: Long, Default: "0", Synonym: "log.remote.copy.lag.ms", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported.",
		set: met(-1, math.MaxInt64),
	},
	{
		Name: "remote.log.copy.disable", Type: Boolean, Default: "false", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported.",
		set: accepted,
	},
	{
		Name: "remote.log.delete.on.disable", Type: Boolean, Default: "false", Honoured: NoEffect,
		Doc: "Has no effect: tiered storage is not supported.",
		set: accepted,
	},
	{
		Name: "remote.storage.enable", Type: Boolean, Default: "false", Honoured: Inherent,
		Doc: "Must be false: tiered storage is not supported.",
		set: onlyFalse("Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."),
	},
	{
		Name: "retention.bytes", Type: Long, Default: "-1", Synonym: "log.retention.bytes", Honoured: ByRetention,
		Doc: "The size that a partition may reach before its oldest segments are deleted. A negative value means no limit.",
		set: setRetentionBytes,
	},
	{
		Name: "retention.ms", Type: Long, Default: "604800000", Synonym: "log.retention.ms", Honoured: ByRetention,
		Doc: "The age at which a partition's segments are deleted. -1 means no limit.",
		set: intBetween(func(c *Config) *int64 { return &c.RetentionMs }, Unlimited, math.MaxInt64),
	},
	{
		Name: "segment.bytes", Type: Int, Default: "1073741824", Synonym: "log.segment.bytes", Honoured: ByRoll,
		Doc: "The size at which a partition's active segment is rolled. Retention deletes only whole segments.",
		set: intBetween(func(c *Config) *int64 { return &c.SegmentBytes }, 1<<20, maxInt),
	},
	{
		Name: "segment.index.bytes", Type: Int, Default: "10485760", Synonym: "log.index.size.max.bytes", Honoured: NoEffect,
		Doc: "Has no effect: an index grows as large as its segment requires.",
		set: met(4, maxInt),
	},
	{
		Name: "segment.jitter.ms", Type: Long, Default: "0", Synonym: "log.roll.jitter.ms", Honoured: NoEffect,
		Doc: "Has no effect: each partition rolls its segments based on its own records, so rolls are not synchronized.",
		set: met(0, math.MaxInt64),
	},
	{
		Name: "segment.ms", Type: Long, Default: "604800000", Synonym: "log.roll.ms", Honoured: ByRoll,
		Doc: "The age at which a partition's active segment is rolled even if it is not full, so that retention can delete it.",
		set: intBetween(func(c *Config) *int64 { return &c.SegmentMs }, 1, math.MaxInt64),
	},
	{
		Name: "unclean.leader.election.enable", Type: Boolean, Default: "false", Synonym: "unclean.leader.election.enable", Honoured: NoEffect,
		Doc: "Has no effect: a replica that lacks acknowledged records is never elected. A partition without a majority stays unavailable until the majority returns or an operator runs chronik doctor recover-shard.",
		set: accepted,
	},
}

// Keys returns the table, sorted by name. The caller must not modify it.
func Keys() []Key { return table }

// Lookup returns the row of a key and whether there is one.
func Lookup(name string) (Key, bool) {
	i, ok := slices.BinarySearchFunc(table, name, func(k Key, n string) int { return strings.Compare(k.Name, n) })
	if !ok {
		return Key{}, false
	}
	return table[i], true
}
