package protocol

import (
	"fmt"
	"math"
)

//go:generate go run ./internal/guardgen guard_gen.go

// The guard exists because kmsg trusts the counts in a request. It allocates an array of n elements
// if n bytes remain, although an element may take 100 bytes in memory, and does so at every level
// of nesting. A count of tagged fields can make it loop 2^32 times past the end of the input. A
// tiny frame could thus cost minutes of CPU time, and a frame of megabytes could take gigabytes.
// CheckRequest first walks the body by its schema, without allocating, and rejects any count that
// the remaining bytes cannot hold.

// kind is the shape of a value on the wire.
type kind uint8

const (
	kindFixed    kind = iota // size bytes
	kindString               // nullable or not
	kindBytes                // nullable or not
	kindArray                // of elem
	kindStruct               // fields
	kindNullable             // int8, negative 1 for null, then fields
)

type wireType struct {
	kind   kind
	size   int
	elem   *wireType
	fields []field
}

// field exists in versions [from, until); until 0 means no end.
type field struct {
	name        string
	from, until int16
	typ         wireType
}

func (f *field) in(version int16) bool {
	return version >= f.from && (f.until == 0 || version < f.until)
}

// schema is a request: its highest version and its fields.
type schema struct {
	max    int16
	fields []field
}

// Tagged fields that kmsg does not know are kept in maps, at some 300 bytes each.
// Clients send next to none, so their number is bounded by the size of the request.
const (
	freeUnknownTags     = 64
	bytesPerUnknownTag  = 64
	minTaggedFieldBytes = 2
)

// MaxRequestElements bounds the strings, byte strings and structures in all arrays of
// one request. Without it a request of 100 MiB could take gigabytes once decoded.
const MaxRequestElements = 1 << 20

// CheckRequest checks the body of a request without allocating: every length and
// count must fit the bytes left, so that decoding it with kmsg takes memory and time
// in proportion to len(body) (at most [MaxDecodeAmplification] bytes per byte). It
// accepts every well-formed request that a client may send to a broker, at every
// version kmsg knows, unless it has more than [MaxRequestElements], and ignores bytes
// after the body, as Kafka does.
//
// The error is a [*VersionError] for an API or version that it does not know, or a
// [*DecodeError] that names the field.
func CheckRequest(key APIKey, version int16, body []byte) error {
	if !key.ClientFacing() || version < 0 || version > requestSchemas[key].max {
		return &VersionError{Key: key, Version: version}
	}
	g := guard{
		version:  version,
		flexible: key.Flexible(version),
		r:        reader{src: body},
		tagsLeft: freeUnknownTags + len(body)/bytesPerUnknownTag,
		elemLeft: MaxRequestElements,
	}
	if !g.fields(requestSchemas[key].fields) {
		return &DecodeError{Key: key, Version: version, Field: g.at}
	}
	return nil
}

// guard walks one request.
type guard struct {
	version  int16
	flexible bool
	r        reader
	tagsLeft int
	elemLeft int
	// at is the field that the walk stopped at.
	at string
}

// fields walks a structure: its fields, then its tagged fields. False stops the walk.
func (g *guard) fields(fields []field) bool {
	for i := range fields {
		f := &fields[i]
		if f.in(g.version) && !g.value(&f.typ) {
			if g.at == "" {
				g.at = f.name
			}
			return false
		}
	}
	if g.flexible && !g.tags() {
		g.at = "tagged fields"
		return false
	}
	return true
}

func (g *guard) value(t *wireType) bool {
	switch t.kind {
	case kindFixed:
		g.r.span(t.size)
	case kindString:
		g.r.nullableString(g.flexible)
	case kindBytes:
		g.r.nullableBytes(g.flexible)
	case kindArray:
		return g.array(t.elem)
	case kindStruct:
		return g.fields(t.fields)
	case kindNullable:
		if g.r.int8() != -1 && !g.r.bad {
			return g.fields(t.fields)
		}
	}
	return !g.r.bad
}

func (g *guard) array(elem *wireType) bool {
	n := g.r.arrayLen(g.flexible, g.minSize(elem))
	if elem.kind == kindFixed {
		g.r.span(n * elem.size)
		return !g.r.bad
	}
	if g.elemLeft -= n; g.elemLeft < 0 {
		g.at = fmt.Sprintf("an array: more than %d elements in one request", MaxRequestElements)
		return false
	}
	for ; n > 0; n-- {
		if !g.value(elem) {
			return false
		}
	}
	return !g.r.bad
}

func (g *guard) tags() bool {
	n := g.r.uvarint()
	if uint64(n)*minTaggedFieldBytes > uint64(len(g.r.src)) || int64(n) > int64(g.tagsLeft) {
		return false
	}
	g.tagsLeft -= int(n)
	for ; n > 0; n-- {
		g.r.uvarint()
		size := g.r.uvarint()
		if size > math.MaxInt32 {
			return false
		}
		g.r.span(int(size))
	}
	return !g.r.bad
}

// minSize returns the smallest encoding of a value in this version.
func (g *guard) minSize(t *wireType) int {
	switch t.kind {
	case kindFixed:
		return t.size
	case kindString:
		if !g.flexible {
			return 2
		}
	case kindBytes, kindArray:
		if !g.flexible {
			return 4
		}
	case kindStruct:
		n := 0
		for i := range t.fields {
			if t.fields[i].in(g.version) {
				n += g.minSize(&t.fields[i].typ)
			}
		}
		if g.flexible {
			n++
		}
		return max(n, 1)
	case kindNullable:
	}
	return 1
}
