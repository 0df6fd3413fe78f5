package batch

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Producer identifies an idempotent producer's batch (KIP-98).
type Producer struct {
	ID           int64
	Epoch        int16
	BaseSequence int32
}

// Options are the header fields of a batch under construction. The zero value is
// an uncompressed CreateTime batch at offset 0 without a producer.
type Options struct {
	Codec         Codec
	BaseOffset    int64
	LeaderEpoch   int32
	TimestampType TimestampType
	// Producer is nil for a batch without idempotence.
	Producer      *Producer
	Transactional bool
	Control       bool
}

// ErrEmpty is returned by [Builder.Build] when no record was appended: Kafka has
// no empty batches on the produce path.
var ErrEmpty = errors.New("record batch: no records")

// ErrFull is returned by [Builder.Append] when the batch format cannot hold the
// record: its sizes and counts are 32 bits wide.
var ErrFull = errors.New("record batch: record does not fit the format")

// Builder gathers records into one batch. The zero value must be Reset before
// use; a Builder may be reused for any number of batches and belongs to one
// goroutine at a time.
type Builder struct {
	opts  Options
	plain []byte // space for the header, then the uncompressed records
	out   []byte // the batch, if it is compressed
	count int32
	base  int64
	max   int64
}

// NewBuilder returns a Builder for a batch with these options.
func NewBuilder(opts Options) *Builder {
	b := &Builder{}
	b.Reset(opts)
	return b
}

// Reset discards all records, keeps the buffers and sets new options. It invalidates the batch that
// Build returned.
func (b *Builder) Reset(opts Options) {
	b.opts, b.count, b.base, b.max = opts, 0, 0, 0
	b.plain = slices.Grow(b.plain[:0], HeaderSize)[:HeaderSize]
}

// Len returns the size in bytes of the batch before compression.
func (b *Builder) Len() int { return len(b.plain) }

// NumRecords returns the count of appended records.
func (b *Builder) NumRecords() int { return int(b.count) }

// Append adds a record with a timestamp in ms. A nil key or value is null. The
// bytes are copied. On ErrFull the batch is unchanged.
func (b *Builder) Append(timestamp int64, key, value []byte, headers ...Header) error {
	base := b.base
	if b.count == 0 {
		base = timestamp
	}
	delta := timestamp - base
	size := recordSize(delta, b.count, key, value, headers)
	if b.count == math.MaxInt32 || int64(len(b.plain))+int64(size) > math.MaxInt32-HeaderSize {
		return ErrFull
	}
	dst := appendVarint(slices.Grow(b.plain, size+maxVarint32Len), int64(size))
	dst = append(dst, 0)
	dst = appendVarint(dst, delta)
	dst = appendVarint(dst, int64(b.count))
	dst = appendNullable(dst, key)
	dst = appendNullable(dst, value)
	dst = appendVarint(dst, int64(len(headers)))
	for i := range headers {
		dst = appendVarint(dst, int64(len(headers[i].Key)))
		dst = append(dst, headers[i].Key...)
		dst = appendNullable(dst, headers[i].Value)
	}
	if b.count == 0 {
		b.base, b.max = timestamp, timestamp
	}
	b.plain = dst
	b.max = max(b.max, timestamp)
	b.count++
	return nil
}

// recordSize returns the bytes of a record after its length.
func recordSize(timestampDelta int64, offsetDelta int32, key, value []byte, headers []Header) int {
	n := 1 + varintLen(timestampDelta) + varintLen(int64(offsetDelta)) +
		nullableLen(key) + nullableLen(value) + varintLen(int64(len(headers)))
	for i := range headers {
		k := len(headers[i].Key)
		n += varintLen(int64(k)) + k + nullableLen(headers[i].Value)
	}
	return n
}

func nullableLen(b []byte) int {
	if b == nil {
		return 1
	}
	return varintLen(int64(len(b))) + len(b)
}

func appendNullable(dst, b []byte) []byte {
	if b == nil {
		return appendVarint(dst, -1)
	}
	return append(appendVarint(dst, int64(len(b))), b...)
}

// Build encodes the batch. The result is valid until the next Reset, Append or
// Build of this Builder; clone it to keep it. The error is [ErrEmpty] or a codec's.
func (b *Builder) Build() (Batch, error) {
	if b.opts.Codec == None && b.count > 0 {
		out := Batch(slices.Clip(b.plain))
		b.fillHeader(out)
		return out, nil
	}
	out, err := b.AppendTo(b.out[:0])
	if err != nil {
		return nil, err
	}
	b.out = out
	return Batch(out), nil
}

// AppendTo encodes the batch at the end of dst.
func (b *Builder) AppendTo(dst []byte) ([]byte, error) {
	if b.count == 0 {
		return dst, ErrEmpty
	}
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst, err := compress(dst, b.plain[HeaderSize:], b.opts.Codec)
	if err != nil {
		return dst[:start], fmt.Errorf("record batch: %w", err)
	}
	b.fillHeader(Batch(dst[start:]))
	return dst, nil
}

func (b *Builder) fillHeader(out Batch) {
	attrs := int16(b.opts.Codec) & attrCodecMask
	if b.opts.TimestampType == LogAppendTime {
		attrs |= attrLogAppendTime
	}
	if b.opts.Transactional {
		attrs |= attrTransactional
	}
	if b.opts.Control {
		attrs |= attrControl
	}
	p := Producer{ID: -1, Epoch: -1, BaseSequence: -1}
	if b.opts.Producer != nil {
		p = *b.opts.Producer
	}
	out.SetBaseOffset(b.opts.BaseOffset)
	out.put32(offLength, int32(len(out)-lengthOverhead))
	out.SetLeaderEpoch(b.opts.LeaderEpoch)
	out[offMagic] = 2
	out.put16(offAttributes, attrs)
	out.put32(offLastOffsetDelta, b.count-1)
	out.put64(offBaseTimestamp, b.base)
	out.put64(offMaxTimestamp, b.max)
	out.put64(offProducerID, p.ID)
	out.put16(offProducerEpoch, p.Epoch)
	out.put32(offBaseSequence, p.BaseSequence)
	out.put32(offNumRecords, b.count)
	out.UpdateCRC()
}

// Recompress returns b with its records compressed by codec, as the topic config
// compression.type demands. The result is b itself if it has that codec already,
// else fresh memory. All other header fields stay. b must have passed [Validate];
// at most [DefaultMaxDecompressedBytes] are decompressed.
func Recompress(b Batch, codec Codec) (Batch, error) {
	if b.Codec() == codec {
		return b, nil
	}
	records := b.RecordBytes()
	if b.Codec() != None {
		s, err := unpack(b, DefaultMaxDecompressedBytes)
		defer putScratch(s)
		if err != nil {
			return nil, err
		}
		records = s.buf
	}
	room := len(b) // estimate: about the previous compressed size
	if codec == None {
		room = HeaderSize + len(records)
	}
	out := make([]byte, HeaderSize, room)
	copy(out, b)
	out, err := compress(out, records, codec)
	if err != nil {
		return nil, fmt.Errorf("record batch: %w", err)
	}
	if len(out) > math.MaxInt32 {
		return nil, ErrFull
	}
	re := Batch(out)
	re.put32(offLength, int32(len(out)-lengthOverhead))
	re.put16(offAttributes, b.Attributes()&^attrCodecMask|int16(codec))
	re.UpdateCRC()
	return re, nil
}
