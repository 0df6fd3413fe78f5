package batch

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Layout of a record batch, big endian (Kafka protocol, message format 2):
//
//	 0        8      12          16    17   21         23               27
//	+--------+------+-----------+-----+----+----------+----------------+
//	| base   | len  | partition |magic| crc|attributes| last offset    |
//	| offset |      | leader    | = 2 |    |          | delta          |
//	|        |      | epoch     |     |    |          |                |
//	+--------+------+-----------+-----+----+----------+----------------+
//	27              35             43           51         53         57       61
//	+--------------+--------------+------------+----------+----------+--------+
//	| base         | max          | producer   | producer | base     | record |
//	| timestamp    | timestamp    | id         | epoch    | sequence | count  |
//	+--------------+--------------+------------+----------+----------+--------+
//	61: records, compressed as a whole by the codec in attributes
//
// len counts the bytes after itself. crc is CRC-32C over everything from
// attributes to the end, so base offset and leader epoch can be patched freely.
//
// attributes: bits 0-2 codec, bit 3 timestamp type, bit 4 transactional,
// bit 5 control, bit 6 delete horizon (base timestamp holds it).
const (
	offBaseOffset      = 0
	offLength          = 8
	offLeaderEpoch     = 12
	offMagic           = 16
	offCRC             = 17
	offAttributes      = 21
	offLastOffsetDelta = 23
	offBaseTimestamp   = 27
	offMaxTimestamp    = 35
	offProducerID      = 43
	offProducerEpoch   = 51
	offBaseSequence    = 53
	offNumRecords      = 57
)

// HeaderSize is the size in bytes of a batch without its records.
const HeaderSize = 61

// lengthOverhead is what precedes and includes the length field, which does not
// count itself.
const lengthOverhead = 12

const (
	attrCodecMask     = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	// attrKnownFromClients is every bit that a producer may set. The delete
	// horizon bit is not among them: it changes the meaning of base timestamp.
	attrKnownFromClients = attrCodecMask | attrLogAppendTime | attrTransactional | attrControl
)

// TimestampType says which clock a batch's timestamps come from.
type TimestampType uint8

// The two timestamp types of Kafka (message.timestamp.type).
const (
	CreateTime    TimestampType = 0
	LogAppendTime TimestampType = 1
)

// castagnoli is computed once; crc32 picks the hardware instruction for it.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is a view of the bytes of exactly one record batch. Its methods need at least [HeaderSize]
// bytes, which [Next], [Validate] and the builders guarantee. Getters may run concurrently; a
// setter needs exclusive access.
type Batch []byte

// Next splits the first batch off buf. It is the one iterator over bytes that
// hold several batches:
//
//	for len(buf) > 0 {
//		b, buf, err = batch.Next(buf)
//	}
//
// It checks size and magic but neither the CRC nor the records. The error is
// [ErrShort] when buf ends before the batch does, else an [*Error]. On an error
// rest is buf. b aliases buf and has no spare capacity.
func Next(buf []byte) (b Batch, rest []byte, err error) {
	if len(buf) < lengthOverhead {
		return nil, buf, ErrShort
	}
	n := int64(int32(binary.BigEndian.Uint32(buf[offLength:])))
	if len(buf) > offMagic && buf[offMagic] != 2 {
		return nil, buf, magicError(buf[offMagic])
	}
	if n < HeaderSize-lengthOverhead {
		return nil, buf, corrupt("length field is smaller than a batch header")
	}
	size := n + lengthOverhead
	if int64(len(buf)) < size {
		return nil, buf, ErrShort
	}
	return Batch(buf[:size:size]), buf[size:], nil
}

// magicError returns the error for a magic byte other than 2. It distinguishes the formats that
// Kafka 4 no longer stores from corrupt bytes.
func magicError(magic byte) error {
	if magic < 2 {
		return &Error{Kind: kerr.InvalidRecord, Reason: "message format 0 or 1 (magic below 2)"}
	}
	return corrupt("unknown magic")
}

func (b Batch) i64(off int) int64 { return int64(binary.BigEndian.Uint64(b[off:])) }
func (b Batch) i32(off int) int32 { return int32(binary.BigEndian.Uint32(b[off:])) }
func (b Batch) i16(off int) int16 { return int16(binary.BigEndian.Uint16(b[off:])) }

func (b Batch) put64(off int, v int64) { binary.BigEndian.PutUint64(b[off:], uint64(v)) }
func (b Batch) put32(off int, v int32) { binary.BigEndian.PutUint32(b[off:], uint32(v)) }
func (b Batch) put16(off int, v int16) { binary.BigEndian.PutUint16(b[off:], uint16(v)) }

// BaseOffset returns the offset of the first record.
func (b Batch) BaseOffset() int64 { return b.i64(offBaseOffset) }

// LastOffset returns the offset of the last record, inclusive.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset returns the offset after the last record.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// Size returns the size in bytes that the length field announces, header included.
func (b Batch) Size() int { return int(b.i32(offLength)) + lengthOverhead }

// LeaderEpoch returns the partition leader epoch; clients send -1 or 0.
func (b Batch) LeaderEpoch() int32 { return b.i32(offLeaderEpoch) }

// Magic returns the message format version, 2 for every valid batch.
func (b Batch) Magic() int8 { return int8(b[offMagic]) }

// CRC returns the stored CRC-32C.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[offCRC:]) }

// Attributes returns the raw attribute bits.
func (b Batch) Attributes() int16 { return b.i16(offAttributes) }

// Codec returns the compression codec; values above [Zstd] are not known.
func (b Batch) Codec() Codec { return Codec(b.Attributes() & attrCodecMask) }

// TimestampType returns which clock the timestamps come from.
func (b Batch) TimestampType() TimestampType {
	if b.Attributes()&attrLogAppendTime != 0 {
		return LogAppendTime
	}
	return CreateTime
}

// IsTransactional reports whether the batch belongs to a transaction (KIP-98).
func (b Batch) IsTransactional() bool { return b.Attributes()&attrTransactional != 0 }

// IsControl reports whether the batch is a control batch such as a transaction marker.
func (b Batch) IsControl() bool { return b.Attributes()&attrControl != 0 }

// LastOffsetDelta returns the last offset relative to the base offset.
func (b Batch) LastOffsetDelta() int32 { return b.i32(offLastOffsetDelta) }

// BaseTimestamp returns the timestamp in ms that record deltas are relative to.
func (b Batch) BaseTimestamp() int64 { return b.i64(offBaseTimestamp) }

// MaxTimestamp returns the largest timestamp in ms, or the append time of all
// records when the timestamp type is [LogAppendTime].
func (b Batch) MaxTimestamp() int64 { return b.i64(offMaxTimestamp) }

// ProducerID returns the producer id, -1 for a producer without idempotence.
func (b Batch) ProducerID() int64 { return b.i64(offProducerID) }

// ProducerEpoch returns the producer epoch, -1 without idempotence.
func (b Batch) ProducerEpoch() int16 { return b.i16(offProducerEpoch) }

// BaseSequence returns the sequence of the first record, -1 without idempotence
// and in control batches.
func (b Batch) BaseSequence() int32 { return b.i32(offBaseSequence) }

// LastSequence returns the sequence of the last record. Sequences wrap from
// MaxInt32 to 0. It is -1 when the base sequence is.
func (b Batch) LastSequence() int32 {
	if b.BaseSequence() < 0 {
		return b.BaseSequence()
	}
	return AddSequence(b.BaseSequence(), b.LastOffsetDelta())
}

// NumRecords returns the record count of the header.
func (b Batch) NumRecords() int32 { return b.i32(offNumRecords) }

// RecordBytes returns the records as stored, compressed if the codec says so.
func (b Batch) RecordBytes() []byte { return b[HeaderSize:] }

// AddSequence adds delta >= 0 to a producer sequence, wrapping from MaxInt32 to 0
// as Kafka does.
func AddSequence(sequence, delta int32) int32 {
	return int32((int64(sequence) + int64(delta)) & math.MaxInt32)
}

// SetBaseOffset sets the base offset. The CRC does not cover it.
func (b Batch) SetBaseOffset(offset int64) { b.put64(offBaseOffset, offset) }

// SetLeaderEpoch sets the partition leader epoch. The CRC does not cover it.
func (b Batch) SetLeaderEpoch(epoch int32) { b.put32(offLeaderEpoch, epoch) }

// SetMaxTimestamp sets the max timestamp (ms) and the CRC. It does nothing if the
// value is the same, so that the common case costs no CRC.
func (b Batch) SetMaxTimestamp(ts int64) {
	if b.MaxTimestamp() == ts {
		return
	}
	b.put64(offMaxTimestamp, ts)
	b.UpdateCRC()
}

// SetLogAppendTime makes ts (ms) the timestamp of every record: it sets the
// timestamp type, the max timestamp and the CRC (message.timestamp.type=LogAppendTime).
func (b Batch) SetLogAppendTime(ts int64) {
	b.put16(offAttributes, b.Attributes()|attrLogAppendTime)
	b.put64(offMaxTimestamp, ts)
	b.UpdateCRC()
}

// SetProducer sets producer id, epoch and base sequence, and the CRC.
func (b Batch) SetProducer(id int64, epoch int16, baseSequence int32) {
	b.put64(offProducerID, id)
	b.put16(offProducerEpoch, epoch)
	b.put32(offBaseSequence, baseSequence)
	b.UpdateCRC()
}

// ComputeCRC returns the CRC-32C of the bytes as they are.
func (b Batch) ComputeCRC() uint32 { return crc32.Checksum(b[offAttributes:], castagnoli) }

// UpdateCRC stores the CRC-32C of the bytes as they are.
func (b Batch) UpdateCRC() { binary.BigEndian.PutUint32(b[offCRC:], b.ComputeCRC()) }

// VerifyCRC reports whether the stored CRC-32C matches the bytes.
func (b Batch) VerifyCRC() bool { return b.CRC() == b.ComputeCRC() }
