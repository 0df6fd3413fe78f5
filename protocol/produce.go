package protocol

import "slices"

// The versions of Produce that this package decodes.
const (
	ProduceMinVersion int16 = 3
	ProduceMaxVersion int16 = 13
)

const (
	// topicIDsFromProduce is the first version that names topics by id (KIP-516).
	topicIDsFromProduce = 13
	// maxKeptElements bounds the capacity that a reused request struct keeps after
	// an unusually wide request.
	maxKeptElements = 16 << 10
)

// ProduceRequest is a decoded request. All slices alias the request body. Reusing the struct
// invalidates the previous Topics.
type ProduceRequest struct {
	Version int16
	// TransactionalID is nil when null: no transaction (KIP-98).
	TransactionalID []byte
	// Acks is 0 (no response), 1 or -1 (all). Other values are INVALID_REQUIRED_ACKS.
	Acks int16
	// TimeoutMs is how long the client waits for the acks.
	TimeoutMs int32
	Topics    []ProduceTopic

	partitions []ProducePartition
}

// ProduceTopic is one topic of a request.
type ProduceTopic struct {
	// Name is set below version 13, ID from 13 on.
	Name       []byte
	ID         [16]byte
	Partitions []ProducePartition
}

// ProducePartition holds the records to append to one partition.
type ProducePartition struct {
	Index int32
	// Records are the bytes of one record batch, unchecked; nil when null.
	Records []byte
}

// DecodeProduceRequest decodes the body of a Produce request of version 3 to 13
// into dst without copying: names, ids and records alias body. A reused dst makes
// it free of allocation. The error is a [*VersionError] or a [*DecodeError]; dst is
// undefined then. Memory is bounded by a small multiple of len(body), because every
// count is checked against the bytes left before it is believed.
func DecodeProduceRequest(dst *ProduceRequest, version int16, body []byte) error {
	if version < ProduceMinVersion || version > ProduceMaxVersion {
		return &VersionError{Key: Produce, Version: version}
	}
	flexible := Produce.Flexible(version)
	r := reader{src: body}
	dst.Forget()
	dst.Version = version
	dst.TransactionalID = r.nullableString(flexible)
	dst.Acks = r.int16()
	dst.TimeoutMs = r.int32()
	n := r.arrayLen(flexible, produceTopicMinSize(version))
	dst.Topics = slices.Grow(dst.Topics, n)
	for ; n > 0 && !r.bad; n-- {
		dst.topic(&r, flexible)
	}
	if flexible {
		r.tags(nil)
	}
	if r.bad {
		return &DecodeError{Key: Produce, Version: version, Field: "ProduceRequest"}
	}
	return nil
}

// Forget drops all references to the decoded frame, which would otherwise stay in
// memory until the next request is decoded.
func (dst *ProduceRequest) Forget() {
	dst.TransactionalID = nil
	dst.Topics = reuse(dst.Topics)
	dst.partitions = reuse(dst.partitions)
}

// produceTopicMinSize returns the smallest encoding of a topic: name or id, partition count and tag
// count.
func produceTopicMinSize(version int16) int {
	switch {
	case version >= topicIDsFromProduce:
		return 16 + 1 + 1
	case Produce.Flexible(version):
		return 1 + 1 + 1
	default:
		return 2 + 4
	}
}

// topic decodes one topic. Its partitions are a slice of dst.partitions. If that grows, earlier
// topics keep the old array, which remains valid.
func (dst *ProduceRequest) topic(r *reader, flexible bool) {
	var t ProduceTopic
	if dst.Version >= topicIDsFromProduce {
		t.ID = r.uuid()
	} else {
		t.Name = r.string(flexible)
	}
	minSize := 4 + 4
	if flexible {
		minSize = 4 + 1 + 1
	}
	start := len(dst.partitions)
	n := r.arrayLen(flexible, minSize)
	dst.partitions = slices.Grow(dst.partitions, n)
	for ; n > 0 && !r.bad; n-- {
		p := ProducePartition{Index: r.int32(), Records: r.nullableBytes(flexible)}
		if flexible {
			r.tags(nil)
		}
		dst.partitions = append(dst.partitions, p)
	}
	if flexible {
		r.tags(nil)
	}
	end := len(dst.partitions)
	t.Partitions = dst.partitions[start:end:end]
	dst.Topics = append(dst.Topics, t)
}

// reuse empties s for the next request: it drops the references to the last frame
// and the memory of an unusually wide request.
func reuse[T any](s []T) []T {
	if cap(s) > maxKeptElements {
		return nil
	}
	clear(s)
	return s[:0]
}
