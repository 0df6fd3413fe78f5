package batch

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Limits says what [Validate] accepts. The zero value accepts any well-formed
// batch that a client may send.
type Limits struct {
	// MaxBatchBytes is max.message.bytes: the largest batch, header included.
	// 0 means no limit.
	MaxBatchBytes int
	// MaxDecompressedBytes bounds the memory that one compressed batch may take
	// while it is checked. 0 means DefaultMaxDecompressedBytes.
	MaxDecompressedBytes int
	// Timestamps limits record timestamps; ignored if LogAppendTime is set.
	Timestamps TimestampLimits
	// LogAppendTime says that the topic stamps records on append
	// (message.timestamp.type), so the client's timestamps do not matter.
	LogAppendTime bool
	// RequireKeys rejects records without a key (compacted topics).
	RequireKeys bool
	// RefuseZstd is for Produce below version 7, whose clients must not send zstd (KIP-110).
	RefuseZstd bool
	// AllowControl accepts control batches: brokers and replication only.
	AllowControl bool
}

// TimestampLimits is message.timestamp.before.max.ms and .after.max.ms (KIP-937)
// together with the time they are relative to.
type TimestampLimits struct {
	// Check turns the limits on.
	Check bool
	// NowMs is the broker's time in ms since the epoch.
	NowMs int64
	// BeforeMaxMs and AfterMaxMs are the largest allowed distances into the past
	// and the future, inclusive, in ms.
	BeforeMaxMs, AfterMaxMs int64
}

// Validate checks that buf is exactly one record batch of format 2 and that every
// record in it can be read, so that nothing accepted can stop a consumer later.
// The result aliases buf.
//
// Checked: size, magic, CRC-32C, attributes, record count against the last offset
// delta, producer fields (KIP-98), the codec with bounded output, then every record
// to its last header, offset deltas 0, 1, 2, ..., timestamps.
//
// The max timestamp of the header may be wrong in batches of honest clients; as
// Kafka does, Validate then corrects it and the CRC in buf. It writes nothing else.
//
// Errors are of type [*Error]:
// CORRUPT_MESSAGE for sizes and CRC, UNSUPPORTED_FOR_MESSAGE_FORMAT for magic 0
// and 1, MESSAGE_TOO_LARGE for both size limits, UNSUPPORTED_COMPRESSION_TYPE,
// INVALID_TIMESTAMP, and INVALID_RECORD for everything else. Uncompressed batches
// are checked without allocation.
func Validate(buf []byte, limits Limits) (Batch, error) {
	b, err := validateFrame(buf, &limits)
	if err != nil {
		return nil, err
	}
	if err := validateHeader(b, &limits); err != nil {
		return nil, err
	}
	var maxTimestamp int64
	if b.Codec() == None {
		maxTimestamp, err = walk(b, b.RecordBytes(), &limits)
	} else {
		maxTimestamp, err = walkCompressed(b, &limits)
	}
	if err != nil {
		return nil, err
	}
	if b.TimestampType() == CreateTime {
		b.SetMaxTimestamp(maxTimestamp)
	}
	return b, nil
}

func validateFrame(buf []byte, limits *Limits) (Batch, error) {
	b, rest, err := Next(buf)
	switch {
	case err == ErrShort: //nolint:errorlint // Next returns the sentinel itself
		return nil, invalid("length field exceeds the bytes sent")
	case err != nil:
		return nil, err
	case limits.MaxBatchBytes > 0 && len(b) > limits.MaxBatchBytes:
		return nil, tooLarge("batch is larger than max.message.bytes")
	case len(rest) > 0:
		return nil, invalid("more than one batch, or bytes after the batch")
	case !b.VerifyCRC():
		return nil, corrupt("CRC-32C does not match")
	}
	return b, nil
}

func validateHeader(b Batch, limits *Limits) error {
	attrs := b.Attributes()
	switch {
	case b.Codec() > Zstd:
		return &Error{Kind: kerr.UnsupportedCompressionType, Reason: "unknown compression codec"}
	case b.Codec() == Zstd && limits.RefuseZstd:
		return &Error{Kind: kerr.UnsupportedCompressionType, Reason: "zstd requires Produce version 7 or later"}
	case attrs&^attrKnownFromClients != 0:
		return invalid("unknown attribute bits")
	case b.NumRecords() <= 0:
		return invalid("batch holds no records")
	case int64(b.LastOffsetDelta())+1 != int64(b.NumRecords()):
		return invalid("last offset delta does not match the record count")
	case b.IsControl() && !limits.AllowControl:
		return invalid("control batch from a client")
	case b.TimestampType() == LogAppendTime && !limits.AllowControl:
		return &Error{Kind: kerr.InvalidTimestamp, Reason: "producers must not set the timestamp type LogAppendTime"}
	}
	return validateProducer(b)
}

func validateProducer(b Batch) error {
	switch id := b.ProducerID(); {
	case id < -1:
		return invalid("negative producer id")
	case id == -1 && b.IsTransactional():
		return invalid("transactional batch without a producer id")
	case id == -1:
		return nil
	case b.ProducerEpoch() < 0:
		return invalid("producer id without a producer epoch")
	case b.BaseSequence() < 0 && !b.IsControl():
		return invalid("producer id without a base sequence")
	}
	return nil
}

func walkCompressed(b Batch, limits *Limits) (maxTimestamp int64, err error) {
	maxBytes := limits.MaxDecompressedBytes
	if maxBytes <= 0 {
		maxBytes = DefaultMaxDecompressedBytes
	}
	if err = checkFrame(b.RecordBytes(), b.Codec()); err != nil {
		return 0, err
	}
	s, long, err := unpackShort(b, maxBytes)
	if long {
		putScratch(s)
		if maxTimestamp, err = walkStream(b, maxBytes, limits); !errors.Is(err, errNoStream) {
			return maxTimestamp, err
		}
		s, err = unpackLong(b, maxBytes)
	}
	defer putScratch(s)
	if err != nil {
		return 0, err
	}
	return walk(b, s.buf, limits)
}

// walk checks the decompressed records and returns the largest timestamp.
func walk(b Batch, records []byte, limits *Limits) (maxTimestamp int64, err error) {
	// A record takes at least one byte of length and minRecordBody bytes, so a
	// count that cannot be true is refused before the walk.
	if int64(b.NumRecords())*(minRecordBody+1) > int64(len(records)) {
		return 0, invalid("record count is too large for the bytes sent")
	}
	w := newWalker(b, limits)
	pos, err := w.walk(records, b.NumRecords())
	if err != nil {
		return 0, err
	}
	if pos != len(records) {
		return 0, errBytesRemain
	}
	return w.result()
}

// walker checks the records of a batch one after the other.
type walker struct {
	base, low, high int64
	requireKeys     bool
	next            int32 // record
	maxTimestamp    int64
	refused         *Error
}

func newWalker(b Batch, limits *Limits) walker {
	low, high := timestampRange(limits)
	return walker{base: b.BaseTimestamp(), low: low, high: high, requireKeys: limits.RequireKeys, maxTimestamp: noTimestamp}
}

// walk checks the next n records and returns where they end. Errors of single records, which a
// client can omit when it resends the batch, are left for result.
func (w *walker) walk(records []byte, n int32) (pos int, err error) {
	var (
		r            rawRecord
		maxTimestamp = w.maxTimestamp
	)
	for i := w.next; i < w.next+n; i++ {
		next, reason := parseRecord(records, pos, &r)
		if reason != "" {
			return 0, invalidRecord(i, reason)
		}
		pos = next
		if r.offsetDelta != i {
			return 0, invalidRecord(i, "offset deltas are not consecutive")
		}
		if r.key == nil && w.requireKeys {
			w.refused = refuseRecord(w.refused, i, kerr.InvalidRecord, "record without a key in a compacted topic")
		}
		ts, ok := addDelta(w.base, r.timestampDelta)
		if !ok {
			return 0, refuseRecord(nil, i, kerr.InvalidTimestamp, "timestamp delta overflows")
		}
		if (ts < w.low || ts > w.high) && ts != noTimestamp {
			w.refused = refuseRecord(w.refused, i, kerr.InvalidTimestamp, "timestamp is outside message.timestamp.before.max.ms and after.max.ms")
		}
		maxTimestamp = max(maxTimestamp, ts)
	}
	w.next, w.maxTimestamp = w.next+n, maxTimestamp
	return pos, nil
}

// result returns the largest timestamp, or the rejected records.
func (w *walker) result() (maxTimestamp int64, err error) {
	if w.refused != nil {
		return 0, w.refused
	}
	return w.maxTimestamp, nil
}
