package groupfsm

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// This file has the parts of Kafka's flexible encoding (KIP-482) that record values use.

const (
	noTags        = 0 // ends a struct without tagged fields
	structPresent = 1 // starts a nullable struct that is not null
)

func appendLen(b []byte, n int) []byte { return kbin.AppendCompactArrayLen(b, n) }

func appendArray[T any](b []byte, items []T, appendItem func([]byte, T) []byte) []byte {
	b = appendLen(b, len(items))
	for _, item := range items {
		b = appendItem(b, item)
	}
	return b
}

// appendOptional appends a nullable string, which is null if s is empty.
func appendOptional(b []byte, s string) []byte {
	if s == "" {
		return kbin.AppendCompactNullableString(b, nil)
	}
	return kbin.AppendCompactString(b, s)
}

// appendTag ends a struct with one tagged field, number 0.
func appendTag(b, field []byte) []byte {
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

// appendInt64Tag ends a struct with v as tagged field 0, which is omitted if v is the default.
func appendInt64Tag(b []byte, v int64) []byte {
	if v == 0 {
		return append(b, noTags)
	}
	return appendTag(b, kbin.AppendInt64(nil, v))
}

// appendTopics appends an array of structs that start with a topic ID, in the order of the IDs.
func appendTopics[T any](b []byte, topics map[[16]byte][]T, appendRest func([]byte, []T) []byte) []byte {
	ids := slices.SortedFunc(maps.Keys(topics), func(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) })
	return appendArray(b, ids, func(b []byte, id [16]byte) []byte { return appendRest(kbin.AppendUuid(b, id), topics[id]) })
}

// valueReader reads a value. After the first error, Ok is false and all reads return zero.
type valueReader struct{ kbin.Reader }

func (r *valueReader) optional() string { return deref(r.CompactNullableString()) }

// tags reads the tagged fields that end a struct. It calls readFirst, if that is not nil, with the
// reader limited to field 0, and skips all other fields.
func (r *valueReader) tags(readFirst func()) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag, field := r.Uvarint(), r.Span(int(r.Uvarint()))
		if tag == 0 && readFirst != nil {
			rest := r.Src
			r.Src = field
			if readFirst(); r.Ok() {
				r.Src = rest
			}
			readFirst = nil // a repeated field must not repeat the work
		}
	}
}

// readArray returns nil for a null or empty array. It allocates only for items that are present.
func readArray[T any](r *valueReader, readItem func() T) []T {
	var items []T
	for n := r.Uvarint(); n > 1 && r.Ok(); n-- {
		items = append(items, readItem())
	}
	return items
}

// readTopics reads what appendTopics wrote. It sorts the partitions and drops duplicates and empty
// topics.
func readTopics[T any](r *valueReader, compare func(a, b T) int, readRest func() []T) map[[16]byte][]T {
	var topics map[[16]byte][]T
	for n := r.Uvarint(); n > 1 && r.Ok(); n-- {
		var id [16]byte
		copy(id[:], r.Span(len(id)))
		if partitions := readRest(); len(partitions) > 0 {
			if topics == nil {
				topics = map[[16]byte][]T{}
			}
			topics[id] = append(topics[id], partitions...)
		}
	}
	for id, partitions := range topics {
		slices.SortStableFunc(partitions, compare)
		topics[id] = slices.CompactFunc(partitions, func(a, b T) bool { return compare(a, b) == 0 })
	}
	return topics
}
