package topicconfig

// MaxMessageBytesCap is the largest max.message.bytes that takes effect. One batch must
// fit into the window of bytes that may be in flight between replicas (R14).
const MaxMessageBytesCap = 64 << 20

// Unlimited is the value of retention.ms and retention.bytes that switches the
// limit off.
const Unlimited = -1

// Shorter reports whether one retention limit keeps less than another. A negative one keeps all.
func Shorter(limit, than int64) bool { return limit >= 0 && (than < 0 || limit < than) }

// CleanupPolicy is the set of mechanisms that remove old records.
type CleanupPolicy uint8

// The members of a CleanupPolicy. Without any, all records stay.
const (
	CleanupDelete  CleanupPolicy = 1 << iota // whole segments by age or size
	CleanupCompact                           // all but the last record of each key
)

// Compression is the codec in which the broker stores batches.
type Compression uint8

// The values of compression.type. Any but CompressionProducer makes the leader
// recompress batches that arrive in another codec.
const (
	CompressionProducer Compression = iota
	CompressionUncompressed
	CompressionGzip
	CompressionSnappy
	CompressionLZ4
	CompressionZstd
)

// TimestampType selects whether the producer or the broker sets a record's timestamp (KIP-32).
type TimestampType uint8

// The values of message.timestamp.type.
const (
	CreateTime TimestampType = iota
	LogAppendTime
)

// Config is the complete configuration of a topic: overrides over defaults.
// It is a plain value without pointers: copy it, compare it with ==.
type Config struct {
	MinCleanableDirtyRatio float64 // share of a log that must be dirty before it is compacted, [0, 1]
	MaxMessageBytes        int64   // largest record batch as it is stored, in bytes; at most MaxMessageBytesCap
	MaxDecompressedBytes   int64   // most bytes of a compressed batch's records once decompressed
	BeforeMaxMs            int64   // how far a record's time may lie before the broker's, in ms (KIP-937)
	AfterMaxMs             int64   // how far a record's time may lie after the broker's, in ms (KIP-937)
	RetentionMs            int64   // age at which segments go, in ms; Unlimited keeps them
	RetentionBytes         int64   // bytes of a partition that are kept; Unlimited keeps all
	SegmentBytes           int64   // size at which a segment is rolled
	SegmentMs              int64   // age at which a segment is rolled, in ms
	DeleteRetentionMs      int64   // how long compaction keeps delete markers, in ms
	MinCompactionLagMs     int64   // age below which a record is not compacted, in ms
	MaxCompactionLagMs     int64   // age above which a record must be considered for compaction, in ms
	Cleanup                CleanupPolicy
	Compression            Compression
	Timestamp              TimestampType
}

// Compacts reports whether the log is compacted.
func (c *Config) Compacts() bool { return c.Cleanup&CleanupCompact != 0 }

// Deletes reports whether retention by time and size applies.
func (c *Config) Deletes() bool { return c.Cleanup&CleanupDelete != 0 }
