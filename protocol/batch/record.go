package batch

import (
	"iter"
	"math"
)

// A record, after decompression:
//
//	length varint | attributes int8 | timestamp delta varlong | offset delta varint |
//	key length varint, key | value length varint, value |
//	header count varint | per header: key length varint, key, value length varint, value
//
// A length of -1 is null. length counts the bytes after itself.
const minRecordBody = 6

// Record is one record of a batch. Its slices alias the batch, or the
// iterator's scratch buffer when the batch was compressed.
type Record struct {
	Offset    int64
	Timestamp int64 // ms; the append time if the batch has LogAppendTime
	Key       []byte
	Value     []byte
	// NumHeaders is the count of headers in RawHeaders.
	NumHeaders int32
	// RawHeaders are the encoded headers, already checked.
	RawHeaders []byte
}

// Header is a key and value beside a record (KIP-82). A nil Value is null.
type Header struct {
	Key   string
	Value []byte
}

// Headers iterates over the headers of the record; values alias it.
func (r *Record) Headers() iter.Seq[Header] {
	return func(yield func(Header) bool) {
		i := 0
		for range r.NumHeaders {
			var key, value []byte
			key, i = nullableSpan(r.RawHeaders, i)
			if i < 0 {
				return
			}
			value, i = nullableSpan(r.RawHeaders, i)
			if i < 0 || !yield(Header{Key: string(key), Value: value}) {
				return
			}
		}
	}
}

// nullableSpan reads a varint length and that many bytes; -1 is nil.
func nullableSpan(b []byte, i int) (span []byte, next int) {
	n, i := varint32(b, i)
	if i < 0 || n < -1 || int(n) > len(b)-i {
		return nil, -1
	}
	if n < 0 {
		return nil, i
	}
	end := i + int(n)
	return b[i:end:end], end
}

// rawRecord is a record as positions, before offsets and timestamps are absolute.
type rawRecord struct {
	timestampDelta int64
	offsetDelta    int32
	numHeaders     int32
	key, value     []byte
	headers        []byte
}

// parseRecord reads the record at b[i:] completely, headers included, and returns
// the position after it. A non-empty reason says what is wrong with it.
func parseRecord(b []byte, i int, r *rawRecord) (next int, reason string) {
	n, i := varint32(b, i)
	if i < 0 || n < minRecordBody || int(n) > len(b)-i {
		return 0, "record length is out of bounds"
	}
	end := i + int(n)
	b = b[:end:end]
	i++ // attributes, unused in format 2
	r.timestampDelta, i = varint64(b, i)
	if i < 0 {
		return 0, "timestamp delta is malformed"
	}
	r.offsetDelta, i = varint32(b, i)
	if i < 0 {
		return 0, "offset delta is malformed"
	}
	r.key, i = nullableSpan(b, i)
	if i < 0 {
		return 0, "key length is out of bounds"
	}
	r.value, i = nullableSpan(b, i)
	if i < 0 {
		return 0, "value length is out of bounds"
	}
	r.numHeaders, i = varint32(b, i)
	if i < 0 || r.numHeaders < 0 {
		return 0, "header count is malformed"
	}
	r.headers = b[i:]
	if r.numHeaders > 0 {
		if i = skipHeaders(b, i, r.numHeaders); i < 0 {
			return 0, "header is malformed"
		}
	}
	if i != end {
		return 0, "record length does not match its content"
	}
	return end, ""
}

// skipHeaders walks n headers at b[i:]. A header key must not be null.
func skipHeaders(b []byte, i int, n int32) int {
	for range n {
		var l int32
		l, i = varint32(b, i)
		if i < 0 || l < 0 || int(l) > len(b)-i {
			return -1
		}
		i += int(l)
		l, i = varint32(b, i)
		if i < 0 || l < -1 || int(l) > len(b)-i {
			return -1
		}
		i += int(max(l, 0))
	}
	return i
}

// Iterator walks the records of one batch. The zero value is ready for Reset. It
// keeps its scratch buffer, so reuse costs no allocation; Close gives it back.
type Iterator struct {
	batch   Batch
	buf     []byte
	pos     int
	index   int32
	count   int32
	rec     Record
	scratch *scratch
	err     error
}

// Reset starts at the first record of b, decompressing at most maxBytes of
// records; maxBytes <= 0 means [DefaultMaxDecompressedBytes]. b must have passed
// [Next]. The same error is returned by Err.
func (it *Iterator) Reset(b Batch, maxBytes int) error {
	it.batch, it.buf, it.pos, it.index, it.rec, it.err = b, nil, 0, 0, Record{}, nil
	it.count = b.NumRecords()
	if b.Codec() == None {
		it.buf = b.RecordBytes()
		return nil
	}
	if it.scratch == nil {
		it.scratch = getScratch()
	}
	if maxBytes <= 0 {
		maxBytes = DefaultMaxDecompressedBytes
	}
	it.scratch.buf, it.err = decompress(it.scratch.buf[:0], b.RecordBytes(), b.Codec(), maxBytes)
	it.buf = it.scratch.buf
	return it.err
}

// Next moves to the next record and reports whether there is one.
func (it *Iterator) Next() bool {
	if it.err != nil || it.index >= it.count {
		if it.err == nil && it.pos != len(it.buf) {
			it.err = invalid("bytes remain after the last record")
		}
		return false
	}
	var raw rawRecord
	next, reason := parseRecord(it.buf, it.pos, &raw)
	if reason != "" {
		it.err = invalidRecord(it.index, reason)
		return false
	}
	it.pos = next
	it.index++
	it.rec = Record{
		Offset:     it.batch.BaseOffset() + int64(raw.offsetDelta),
		Timestamp:  it.batch.BaseTimestamp() + raw.timestampDelta,
		Key:        raw.key,
		Value:      raw.value,
		NumHeaders: raw.numHeaders,
		RawHeaders: raw.headers,
	}
	if it.batch.TimestampType() == LogAppendTime {
		it.rec.Timestamp = it.batch.MaxTimestamp()
	}
	return true
}

// Record returns the current record. It and what its slices alias are valid until
// the next call of Next, Reset or Close; the slices of an uncompressed batch live
// as long as the batch.
func (it *Iterator) Record() *Record { return &it.rec }

// Err returns what stopped the walk early, or nil.
func (it *Iterator) Err() error { return it.err }

// Close gives the scratch buffer back. The iterator may be Reset again.
func (it *Iterator) Close() {
	if it.scratch != nil {
		putScratch(it.scratch)
	}
	*it = Iterator{}
}

// Records iterates over the records of b, decompressing at most
// [DefaultMaxDecompressedBytes]. An error ends the walk and is yielded with a zero
// record. Records are valid only inside the loop body.
func Records(b Batch) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		var it Iterator
		defer it.Close()
		if err := it.Reset(b, 0); err != nil {
			yield(Record{}, err)
			return
		}
		for it.Next() {
			if !yield(*it.Record(), nil) {
				return
			}
		}
		if err := it.Err(); err != nil {
			yield(Record{}, err)
		}
	}
}

// Scan calls visit for each record of b until it returns false. Unlike [Records], it may wait for
// the buffer that large batches share, so visit must not scan another batch. Records are valid only
// inside visit.
func Scan(b Batch, visit func(r *Record) bool) error {
	it := Iterator{batch: b, buf: b.RecordBytes(), count: b.NumRecords()}
	if b.Codec() != None {
		s, err := unpack(b, DefaultMaxDecompressedBytes)
		defer putScratch(s)
		if err != nil {
			return err
		}
		it.buf = s.buf
	}
	for it.Next() {
		if !visit(it.Record()) {
			return nil
		}
	}
	return it.Err()
}

// noTimestamp is what clients send for "no timestamp".
const noTimestamp = -1

// addDelta adds a timestamp delta and reports whether it did not overflow.
func addDelta(base, delta int64) (int64, bool) {
	if delta > 0 && base > math.MaxInt64-delta || delta < 0 && base < math.MinInt64-delta {
		return 0, false
	}
	return base + delta, true
}
