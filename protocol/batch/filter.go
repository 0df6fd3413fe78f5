package batch

import (
	"math"
)

// attrDeleteHorizon says that the base timestamp is a delete horizon.
const attrDeleteHorizon = 0x40

// DeleteHorizon returns the time in ms from which on log compaction may remove
// the batch's tombstones and markers, false if none was set (KIP-534).
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	return b.BaseTimestamp(), b.Attributes()&attrDeleteHorizon != 0
}

// Thinned reports whether compaction has removed records from the batch or set its delete horizon.
// [Validate] rejects such batches from producers.
func (b Batch) Thinned() bool {
	_, horizon := b.DeleteHorizon()
	return horizon || int64(b.NumRecords()) < b.NextOffset()-b.BaseOffset()
}

func (b Batch) hasHorizon(ms int64) bool {
	had, ok := b.DeleteHorizon()
	return ok && had == ms
}

// AppendFiller appends a batch without records that covers the offsets from base
// to last, as log compaction leaves them. Clients skip it.
func AppendFiller(dst []byte, base, last int64, leaderEpoch int32) []byte {
	at := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	b := Batch(dst[at:])
	b.put32(offLength, HeaderSize-lengthOverhead)
	b[offMagic] = 2
	b.put32(offLastOffsetDelta, int32(last-base))
	for _, off := range []int{offBaseTimestamp, offMaxTimestamp, offProducerID} {
		b.put64(off, -1)
	}
	b.put16(offProducerEpoch, -1)
	b.put32(offBaseSequence, -1)
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(leaderEpoch)
	b.UpdateCRC()
	return dst
}

// NoHorizon leaves the delete horizon of a batch as it is.
const NoHorizon = -1

// Filter removes records from batches, for log compaction. It keeps its
// buffers; the zero value is ready. It belongs to one goroutine.
type Filter struct {
	records, out []byte
	scratch      scratch
}

// Retain returns b with only the records for which keep is true: nil if there are none, and b
// itself if nothing changes. It preserves base offset, last offset delta, leader epoch, producer
// id, epoch and sequence, codec, timestamp type, and the records' offsets and timestamps. Unless
// horizonMs is [NoHorizon], it becomes the delete horizon, which is stored in the base timestamp.
// The result is valid until the next call. b must have passed [Validate]. The error is for records
// that cannot be decoded.
func (f *Filter) Retain(b Batch, horizonMs int64, keep func(r *Record) bool) (Batch, error) {
	records := b.RecordBytes()
	if b.Codec() != None {
		var err error
		f.scratch.buf, err = decompress(f.scratch.buf[:0], records, b.Codec(), DefaultMaxDecompressedBytes)
		if err != nil {
			return nil, err
		}
		records = f.scratch.buf
	}
	base := b.BaseTimestamp()
	if horizonMs != NoHorizon {
		base = horizonMs
	}
	f.records = f.records[:0]
	kept, newest := int32(0), int64(math.MinInt64)
	at := 0
	for i := range b.NumRecords() {
		var raw rawRecord
		next, reason := parseRecord(records, at, &raw)
		if reason != "" {
			return nil, invalidRecord(i, reason)
		}
		r := recordOf(b, &raw)
		if keep(&r) {
			f.records = appendRebased(f.records, records[at:next], b.BaseTimestamp()+raw.timestampDelta-base)
			newest = max(newest, r.Timestamp)
			kept++
		}
		at = next
	}
	switch {
	case at != len(records):
		return nil, invalid("bytes remain after the last record")
	case kept == 0:
		return nil, nil
	case kept == b.NumRecords() && (horizonMs == NoHorizon || b.hasHorizon(horizonMs)):
		return b, nil
	}
	return f.build(b, base, newest, kept, horizonMs != NoHorizon)
}

// build makes a batch of f.records with the header of b.
func (f *Filter) build(b Batch, base, newest int64, kept int32, horizon bool) (Batch, error) {
	out, err := compress(append(f.out[:0], b[:HeaderSize]...), f.records, b.Codec())
	if err != nil {
		return nil, err
	}
	f.out = out
	re := Batch(out)
	re.put32(offLength, int32(len(out)-lengthOverhead))
	re.put32(offNumRecords, kept)
	re.put64(offBaseTimestamp, base)
	re.put64(offMaxTimestamp, newest)
	if horizon {
		re.put16(offAttributes, b.Attributes()|attrDeleteHorizon)
	}
	re.UpdateCRC()
	return re, nil
}

// recordOf returns a record with absolute offset and timestamp.
func recordOf(b Batch, raw *rawRecord) Record {
	r := Record{
		Offset:    b.BaseOffset() + int64(raw.offsetDelta),
		Timestamp: b.BaseTimestamp() + raw.timestampDelta,
		Key:       raw.key, Value: raw.value, NumHeaders: raw.numHeaders, RawHeaders: raw.headers,
	}
	if b.TimestampType() == LogAppendTime {
		r.Timestamp = b.MaxTimestamp()
	}
	return r
}

// appendRebased appends an encoded record with another timestamp delta.
func appendRebased(dst, record []byte, delta int64) []byte {
	_, body := varint32(record, 0)
	_, rest := varint64(record, body+1)
	dst = appendVarint(dst, int64(1+varintLen(delta)+len(record)-rest))
	dst = appendVarint(append(dst, record[body]), delta)
	return append(dst, record[rest:]...)
}
