package entry

import (
	"encoding/binary"
	"math"
)

// Reader consumes fields from a buffer and accepts only canonical encodings. The first failure is
// sticky and every later field reads as zero, so a decoder checks Err once at the end. It does not
// allocate. Package shardfsm also uses it for its records.
type Reader struct {
	buf []byte
	err error
}

// NewReader returns a reader of buf.
func NewReader(buf []byte) Reader { return Reader{buf: buf} }

// Err returns the first failure: [ErrTruncated], [ErrRange],
// [ErrNotCanonical] or what Fail was given.
func (r *Reader) Err() error { return r.err }

// Len returns how many bytes are left, 0 after a failure.
func (r *Reader) Len() int { return len(r.buf) }

// Fail makes the reader fail unless it has already.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.buf = nil
}

// U8 reads one byte.
func (r *Reader) U8() byte {
	if len(r.buf) == 0 {
		r.Fail(ErrTruncated)
		return 0
	}
	v := r.buf[0]
	r.buf = r.buf[1:]
	return v
}

// U64 reads eight bytes, little-endian.
func (r *Reader) U64() uint64 {
	if len(r.buf) < 8 {
		r.Fail(ErrTruncated)
		return 0
	}
	v := binary.LittleEndian.Uint64(r.buf)
	r.buf = r.buf[8:]
	return v
}

// Uvarint reads a varint, which must be in its shortest form.
func (r *Reader) Uvarint() uint64 {
	if len(r.buf) > 0 && r.buf[0] < 0x80 { // most values are small
		v := r.buf[0]
		r.buf = r.buf[1:]
		return uint64(v)
	}
	v, n := binary.Uvarint(r.buf)
	switch {
	case n == 0:
		r.Fail(ErrTruncated)
		return 0
	case n < 0:
		r.Fail(ErrRange)
		return 0
	case r.buf[n-1] == 0:
		r.Fail(ErrNotCanonical)
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

// UpTo reads a varint that must not exceed limit.
func (r *Reader) UpTo(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Fail(ErrRange)
		return 0
	}
	return v
}

// Int64 reads a varint that is a non-negative int64.
func (r *Reader) Int64() int64 { return int64(r.UpTo(math.MaxInt64)) }

// Int32 reads a varint that is a non-negative int32.
func (r *Reader) Int32() int32 { return int32(r.UpTo(math.MaxInt32)) }

// Int16 reads a varint that is a non-negative int16.
func (r *Reader) Int16() int16 { return int16(r.UpTo(math.MaxInt16)) }

// Count reads the number of elements that follow, each of at least size bytes. It rejects a count
// that the buffer cannot hold before anything is allocated for it.
func (r *Reader) Count(size int) int {
	return int(r.UpTo(uint64(len(r.buf) / size)))
}

// Bytes reads a length and that many bytes, which alias the buffer. Their capacity is clipped, so
// that an append cannot overwrite what follows.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.buf)) {
		r.Fail(ErrTruncated)
		return nil
	}
	v := r.buf[:n:n]
	r.buf = r.buf[n:]
	return v
}
