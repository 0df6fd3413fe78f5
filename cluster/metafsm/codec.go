package metafsm

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"
)

// A codec writes or reads msgpack. Each type lists its fields once, in fields(x), so encoding and
// decoding cannot diverge.
//
// A record is a msgpack array of its fields in order. Numbers use their shortest form, so equal
// values have equal bytes. A new field goes at the end and is conditional on a feature level (see
// codec.level), so that no reader meets an unknown field. Missing fields are read as zero; extra
// fields are malformed.
//
// Errors are sticky: after the first one, nothing is read and all values are zero.
type codec struct {
	mode codecMode
	// level is the feature level of the command or snapshot. Fields of higher levels are absent.
	level uint32
	n     int // counting: fields seen; reading: fields left in the record
	buf   bytes.Buffer
	enc   *msgpack.Encoder
	in    *bytes.Reader
	dec   *msgpack.Decoder
	err   error
}

type codecMode uint8

const (
	writing codecMode = iota
	reading
	counting // a record's fields are counted before its array header is written
)

// record is a type that lists its fields.
type record interface{ fields(x *codec) }

var (
	errExtraFields = errors.New("more fields than this version knows")
	errTooLong     = errors.New("length exceeds the remaining bytes")
	errRange       = errors.New("number out of range")
	errTrailing    = errors.New("trailing bytes")
)

func newWriter() *codec {
	x := &codec{mode: writing}
	x.enc = msgpack.NewEncoder(&x.buf)
	return x
}

func newReader(b []byte) *codec {
	x := &codec{mode: reading, in: bytes.NewReader(b)}
	x.dec = msgpack.NewDecoder(x.in)
	return x
}

// next accounts for one field and reports whether it is to be written or read.
func (x *codec) next() bool {
	switch {
	case x.mode == counting:
		x.n++
		return false
	case x.err != nil:
		return false
	case x.mode == reading:
		if x.n == 0 {
			return false // an older writer: the field keeps its zero value
		}
		x.n--
	}
	return true
}

func (x *codec) fail(err error) {
	if x.err == nil && err != nil {
		x.err = err
	}
}

// record writes or reads a record as one field of the current one.
func (x *codec) record(r record) {
	if !x.next() {
		return
	}
	outer := x.n
	if x.mode == writing {
		x.mode, x.n = counting, 0
		r.fields(x)
		x.mode = writing
		x.fail(x.enc.EncodeArrayLen(x.n))
		r.fields(x)
	} else {
		x.n = x.arrayLen()
		r.fields(x)
		if x.n != 0 {
			x.fail(errExtraFields)
		}
	}
	x.n = outer
}

// top writes or reads the outermost record.
func (x *codec) top(r record) {
	x.n = 1
	x.record(r)
	if x.mode == reading && x.in.Len() > 0 {
		x.fail(errTrailing)
	}
}

// arrayLen reads an array header. Each element takes at least one byte, which
// bounds what a hostile length can allocate.
func (x *codec) arrayLen() int {
	n, err := x.dec.DecodeArrayLen()
	x.fail(err)
	if x.err == nil && (n < 0 || n > x.in.Len()) {
		x.fail(errTooLong)
	}
	if x.err != nil {
		return 0
	}
	return n
}

// list writes or reads a slice as one field; elem handles one element.
func list[T any](x *codec, s *[]T, elem func(*codec, *T)) {
	if !x.next() {
		return
	}
	outer := x.n
	if x.mode == writing {
		x.fail(x.enc.EncodeArrayLen(len(*s)))
		for i := range *s {
			elem(x, &(*s)[i])
		}
		return
	}
	n := x.arrayLen()
	x.n = n
	var out []T
	for range n {
		var v T
		elem(x, &v)
		if x.err != nil {
			return
		}
		out = append(out, v)
	}
	*s = out
	x.n = outer
}

// recordOf makes an element handler of a record type for list.
func recordOf[T any, P interface {
	*T
	record
}](x *codec, v *T) {
	x.record(P(v))
}

func (x *codec) u64(v *uint64) {
	if !x.next() {
		return
	}
	if x.mode == writing {
		x.fail(x.enc.EncodeUint(*v))
		return
	}
	n, err := x.dec.DecodeUint64()
	x.fail(err)
	*v = n
}

func (x *codec) i64(v *int64) {
	if !x.next() {
		return
	}
	if x.mode == writing {
		x.fail(x.enc.EncodeInt(*v))
		return
	}
	n, err := x.dec.DecodeInt64()
	x.fail(err)
	*v = n
}

// small handles the integer types that are narrower than int64.
func small[T ~int8 | ~int16 | ~int32 | ~uint8 | ~uint16 | ~uint32](x *codec, v *T) {
	n := int64(*v)
	x.i64(&n)
	if x.mode != reading {
		return
	}
	if int64(T(n)) != n {
		x.fail(errRange)
		return
	}
	*v = T(n)
}

func (x *codec) u32(v *uint32) { small(x, v) }
func (x *codec) i32(v *int32)  { small(x, v) }
func (x *codec) i16(v *int16)  { small(x, v) }

func (x *codec) boolean(v *bool) {
	if !x.next() {
		return
	}
	if x.mode == writing {
		x.fail(x.enc.EncodeBool(*v))
		return
	}
	b, err := x.dec.DecodeBool()
	x.fail(err)
	*v = b
}

func (x *codec) str(v *string) {
	if !x.next() {
		return
	}
	if x.mode == writing {
		x.fail(x.enc.EncodeString(*v))
		return
	}
	n, err := x.dec.DecodeBytesLen()
	x.fail(err)
	if x.err == nil && n > x.in.Len() {
		x.fail(errTooLong)
	}
	if x.err != nil || n <= 0 {
		return
	}
	b := make([]byte, n)
	x.fail(x.dec.ReadFull(b))
	*v = string(b)
}

func (x *codec) id(v *TopicID) {
	if !x.next() {
		return
	}
	if x.mode == writing {
		x.fail(x.enc.EncodeBytes(v[:]))
		return
	}
	n, err := x.dec.DecodeBytesLen()
	x.fail(err)
	if x.err == nil && n != len(v) {
		x.fail(fmt.Errorf("topic id of %d bytes", n))
	}
	if x.err == nil {
		x.fail(x.dec.ReadFull(v[:]))
	}
}

// maxCounter keeps the ID counters far from overflow.
const maxCounter = math.MaxInt64 / 2
