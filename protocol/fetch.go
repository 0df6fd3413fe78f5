package protocol

import (
	"math"
	"slices"
)

// The versions of Fetch that this package decodes.
const (
	FetchMinVersion int16 = 4
	FetchMaxVersion int16 = 18
)

// Versions at which FetchRequest grew or lost fields.
const (
	fetchLogStartFrom     = 5  // KIP-107
	fetchSessionsFrom     = 7  // KIP-227
	fetchLeaderEpochFrom  = 9  // KIP-320
	fetchRackFrom         = 11 // KIP-392
	fetchLastEpochFrom    = 12 // KIP-595; also the first flexible version
	fetchTopicIDsFrom     = 13 // KIP-516
	fetchReplicaStateFrom = 15 // KIP-903: ReplicaID becomes a tagged ReplicaState
	fetchEndpointsFrom    = 16 // KIP-951
	fetchDirectoryFrom    = 17 // KIP-853
	fetchHighMarkFrom     = 18 // KIP-1166
)

// FetchRequest is a decoded request. All slices alias the request body. Reusing the struct
// invalidates its previous content. Fields that a version lacks hold Kafka's defaults.
type FetchRequest struct {
	Version int16
	// ClusterID is a tag of Raft clients, nil when absent or null.
	ClusterID []byte
	// ReplicaID is -1 for consumers; ReplicaEpoch is -1 below version 15.
	ReplicaID    int32
	ReplicaEpoch int64
	MaxWaitMs    int32
	MinBytes     int32
	MaxBytes     int32
	// IsolationLevel is 0 (read uncommitted) or 1 (read committed).
	IsolationLevel int8
	// SessionID 0 and SessionEpoch -1 mean no fetch session (KIP-227).
	SessionID    int32
	SessionEpoch int32
	Topics       []FetchTopic
	// Forgotten are partitions to take out of the session.
	Forgotten []ForgottenTopic
	// RackID is empty for none.
	RackID []byte

	partitions []FetchPartition
	indexes    []int32
}

// FetchTopic is one topic of a request, by Name below version 13, by ID from then on.
type FetchTopic struct {
	Name       []byte
	ID         [16]byte
	Partitions []FetchPartition
}

// FetchPartition says from where and how much to read.
type FetchPartition struct {
	Index int32
	// CurrentLeaderEpoch and LastFetchedEpoch are -1 when not known.
	CurrentLeaderEpoch int32
	FetchOffset        int64
	LastFetchedEpoch   int32
	// LogStartOffset is the follower's, -1 for consumers.
	LogStartOffset int64
	MaxBytes       int32
	// ReplicaDirectoryID is zero when absent.
	ReplicaDirectoryID [16]byte
	// HighWatermark is the one the replica knows, MaxInt64 when absent.
	HighWatermark int64
}

// ForgottenTopic names partitions to take out of a fetch session.
type ForgottenTopic struct {
	Name       []byte
	ID         [16]byte
	Partitions []int32
}

// DecodeFetchRequest decodes the body of a Fetch request of version 4 to 18 into
// dst. Names alias body; a reused dst makes it free of allocation. The error is a
// [*VersionError] or a [*DecodeError]; dst is undefined then. Memory is bounded by a
// small multiple of len(body).
func DecodeFetchRequest(dst *FetchRequest, version int16, body []byte) error {
	if version < FetchMinVersion || version > FetchMaxVersion {
		return &VersionError{Key: Fetch, Version: version}
	}
	flexible := Fetch.Flexible(version)
	r := reader{src: body}
	dst.reset(version)
	if version < fetchReplicaStateFrom {
		dst.ReplicaID = r.int32()
	}
	dst.MaxWaitMs = r.int32()
	dst.MinBytes = r.int32()
	dst.MaxBytes = r.int32()
	dst.IsolationLevel = r.int8()
	if version >= fetchSessionsFrom {
		dst.SessionID = r.int32()
		dst.SessionEpoch = r.int32()
	}
	n := r.arrayLen(flexible, fetchTopicMinSize(version))
	dst.Topics = slices.Grow(dst.Topics, n)
	for ; n > 0 && !r.bad; n-- {
		dst.topic(&r, flexible)
	}
	if version >= fetchSessionsFrom {
		n = r.arrayLen(flexible, fetchTopicMinSize(version))
		dst.Forgotten = slices.Grow(dst.Forgotten, n)
		for ; n > 0 && !r.bad; n-- {
			dst.forgotten(&r, flexible)
		}
	}
	if version >= fetchRackFrom {
		dst.RackID = r.string(flexible)
	}
	if flexible {
		r.tags(dst.tag)
	}
	if r.bad {
		return &DecodeError{Key: Fetch, Version: version, Field: "FetchRequest"}
	}
	return nil
}

// reset gives every field its default and keeps the memory.
func (dst *FetchRequest) reset(version int16) {
	*dst = FetchRequest{
		Version:      version,
		ReplicaID:    -1,
		ReplicaEpoch: -1,
		SessionEpoch: -1,
		Topics:       reuse(dst.Topics),
		Forgotten:    reuse(dst.Forgotten),
		partitions:   reuse(dst.partitions),
		indexes:      reuse(dst.indexes),
	}
}

// fetchTopicMinSize returns the smallest encoding of a topic or forgotten topic.
func fetchTopicMinSize(version int16) int {
	switch {
	case version >= fetchTopicIDsFrom:
		return 16 + 1 + 1
	case Fetch.Flexible(version):
		return 1 + 1 + 1
	default:
		return 2 + 4
	}
}

// fetchPartitionMinSize returns the smallest encoding of a partition.
func fetchPartitionMinSize(version int16) int {
	size := 4 + 8 + 4
	if version >= fetchLogStartFrom {
		size += 8
	}
	if version >= fetchLeaderEpochFrom {
		size += 4
	}
	if version >= fetchLastEpochFrom {
		size += 4 + 1
	}
	return size
}

func (dst *FetchRequest) topicName(r *reader, flexible bool) (name []byte, id [16]byte) {
	if dst.Version >= fetchTopicIDsFrom {
		return nil, r.uuid()
	}
	return r.string(flexible), id
}

// topic decodes one topic; see ProduceRequest.topic on how partitions are kept.
func (dst *FetchRequest) topic(r *reader, flexible bool) {
	var t FetchTopic
	t.Name, t.ID = dst.topicName(r, flexible)
	start := len(dst.partitions)
	n := r.arrayLen(flexible, fetchPartitionMinSize(dst.Version))
	dst.partitions = slices.Grow(dst.partitions, n)
	for ; n > 0 && !r.bad; n-- {
		dst.partition(r, flexible)
	}
	if flexible {
		r.tags(nil)
	}
	end := len(dst.partitions)
	t.Partitions = dst.partitions[start:end:end]
	dst.Topics = append(dst.Topics, t)
}

func (dst *FetchRequest) partition(r *reader, flexible bool) {
	dst.partitions = append(dst.partitions, FetchPartition{
		CurrentLeaderEpoch: -1,
		LastFetchedEpoch:   -1,
		LogStartOffset:     -1,
		HighWatermark:      math.MaxInt64,
	})
	p := &dst.partitions[len(dst.partitions)-1]
	p.Index = r.int32()
	if dst.Version >= fetchLeaderEpochFrom {
		p.CurrentLeaderEpoch = r.int32()
	}
	p.FetchOffset = r.int64()
	if dst.Version >= fetchLastEpochFrom {
		p.LastFetchedEpoch = r.int32()
	}
	if dst.Version >= fetchLogStartFrom {
		p.LogStartOffset = r.int64()
	}
	p.MaxBytes = r.int32()
	if flexible {
		version := dst.Version
		r.tags(func(tag uint32, value []byte) bool { return p.tag(version, tag, value) })
	}
}

// tag reads the tagged fields of a partition; those of later versions are skipped.
func (p *FetchPartition) tag(version int16, tag uint32, value []byte) bool {
	r := reader{src: value}
	switch {
	case tag == 0 && version >= fetchDirectoryFrom:
		p.ReplicaDirectoryID = r.uuid()
	case tag == 1 && version >= fetchHighMarkFrom:
		p.HighWatermark = r.int64()
	}
	return !r.bad
}

func (dst *FetchRequest) forgotten(r *reader, flexible bool) {
	var t ForgottenTopic
	t.Name, t.ID = dst.topicName(r, flexible)
	start := len(dst.indexes)
	n := r.arrayLen(flexible, 4)
	dst.indexes = slices.Grow(dst.indexes, n)
	for ; n > 0 && !r.bad; n-- {
		dst.indexes = append(dst.indexes, r.int32())
	}
	if flexible {
		r.tags(nil)
	}
	end := len(dst.indexes)
	t.Partitions = dst.indexes[start:end:end]
	dst.Forgotten = append(dst.Forgotten, t)
}

// tag reads the tagged fields of the request; those of later versions are skipped.
func (dst *FetchRequest) tag(tag uint32, value []byte) bool {
	r := reader{src: value}
	switch {
	case tag == 0:
		dst.ClusterID = r.nullableString(true)
	case tag == 1 && dst.Version >= fetchReplicaStateFrom:
		dst.ReplicaID = r.int32()
		dst.ReplicaEpoch = r.int64()
		r.tags(nil)
	}
	return !r.bad
}
