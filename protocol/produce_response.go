package protocol

import "github.com/twmb/franz-go/pkg/kbin"

// Versions at which ProduceResponse grew fields.
const (
	produceLogStartFrom     = 5  // KIP-207: LogStartOffset
	produceRecordErrorsFrom = 8  // KIP-467: RecordErrors and ErrorMessage
	produceLeaderFrom       = 10 // KIP-951: CurrentLeader and NodeEndpoints
)

// ProduceResponse is the response to a [ProduceRequest]. It may be reused.
type ProduceResponse struct {
	Topics     []ProduceTopicResponse
	ThrottleMs int32
	// NodeEndpoints are the brokers named by CurrentLeader fields; sent from
	// version 10 on.
	NodeEndpoints []NodeEndpoint
}

// ProduceTopicResponse is the result for one topic, identified by Name below version 13 and by ID
// from then on.
type ProduceTopicResponse struct {
	Name       []byte
	ID         [16]byte
	Partitions []ProducePartitionResponse
}

// ProducePartitionResponse is the result for one partition.
type ProducePartitionResponse struct {
	Index     int32
	ErrorCode int16
	// BaseOffset is the offset of the first record, -1 on error.
	BaseOffset int64
	// LogAppendTimeMs is -1 unless the topic has LogAppendTime.
	LogAppendTimeMs int64
	LogStartOffset  int64
	RecordErrors    []RecordError
	// ErrorMessage is null when empty.
	ErrorMessage string
	// CurrentLeader is sent with NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH;
	// nil for none.
	CurrentLeader *LeaderIDAndEpoch
}

// RecordError names one record of a rejected batch (KIP-467).
type RecordError struct {
	// BatchIndex is the index of the record inside its batch.
	BatchIndex int32
	// Message is null when empty.
	Message string
}

// LeaderIDAndEpoch names the current leader, which saves the client a Metadata request (KIP-951).
type LeaderIDAndEpoch struct {
	LeaderID    int32
	LeaderEpoch int32
}

// NodeEndpoint is the address of a broker that a CurrentLeader names (KIP-951).
type NodeEndpoint struct {
	NodeID int32
	Host   string
	Port   int32
	// Rack is null when empty.
	Rack string
}

// AppendProduceResponse appends the body of the response, without frame size and
// header. version must be one that [DecodeProduceRequest] took.
func AppendProduceResponse(dst []byte, version int16, resp *ProduceResponse) []byte {
	flexible := Produce.Flexible(version)
	dst = appendArrayLen(dst, len(resp.Topics), flexible)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if version >= topicIDsFromProduce {
			dst = append(dst, t.ID[:]...)
		} else {
			dst = appendString(dst, t.Name, flexible)
		}
		dst = appendArrayLen(dst, len(t.Partitions), flexible)
		for j := range t.Partitions {
			dst = appendProducePartition(dst, version, &t.Partitions[j], flexible)
		}
		dst = appendNoTags(dst, flexible)
	}
	dst = kbin.AppendInt32(dst, resp.ThrottleMs)
	if !flexible {
		return dst
	}
	if version >= produceLeaderFrom {
		return appendNodeEndpointsTag(dst, resp.NodeEndpoints)
	}
	return append(dst, 0)
}

func appendProducePartition(dst []byte, version int16, p *ProducePartitionResponse, flexible bool) []byte {
	dst = kbin.AppendInt32(dst, p.Index)
	dst = kbin.AppendInt16(dst, p.ErrorCode)
	dst = kbin.AppendInt64(dst, p.BaseOffset)
	dst = kbin.AppendInt64(dst, p.LogAppendTimeMs)
	if version >= produceLogStartFrom {
		dst = kbin.AppendInt64(dst, p.LogStartOffset)
	}
	if version >= produceRecordErrorsFrom {
		dst = appendArrayLen(dst, len(p.RecordErrors), flexible)
		for i := range p.RecordErrors {
			dst = kbin.AppendInt32(dst, p.RecordErrors[i].BatchIndex)
			dst = appendNullableString(dst, p.RecordErrors[i].Message, flexible)
			dst = appendNoTags(dst, flexible)
		}
		dst = appendNullableString(dst, p.ErrorMessage, flexible)
	}
	if !flexible {
		return dst
	}
	if version < produceLeaderFrom || p.CurrentLeader == nil {
		return append(dst, 0)
	}
	return appendLeaderTag(append(dst, 1), 0, p.CurrentLeader)
}

// appendLeaderTag appends one tagged field:
//
//	tag uvarint | size uvarint = 9 | leader id int32 | leader epoch int32 | tags = 0
func appendLeaderTag(dst []byte, tag byte, l *LeaderIDAndEpoch) []byte {
	dst = append(dst, tag, 4+4+1)
	dst = kbin.AppendInt32(dst, l.LeaderID)
	dst = kbin.AppendInt32(dst, l.LeaderEpoch)
	return append(dst, 0)
}

// appendNodeEndpointsTag ends a response: its tag count, and tag 0 with the
// endpoints if there are any. The size precedes the content, so it is computed.
func appendNodeEndpointsTag(dst []byte, nodes []NodeEndpoint) []byte {
	if len(nodes) == 0 {
		return append(dst, 0)
	}
	size := kbin.UvarintLen(uint32(len(nodes)) + 1)
	for i := range nodes {
		size += 4 + compactLen(nodes[i].Host) + 4 + 1
		if nodes[i].Rack == "" {
			size++
		} else {
			size += compactLen(nodes[i].Rack)
		}
	}
	dst = append(dst, 1, 0)
	dst = kbin.AppendUvarint(dst, uint32(size))
	dst = kbin.AppendCompactArrayLen(dst, len(nodes))
	for i := range nodes {
		dst = kbin.AppendInt32(dst, nodes[i].NodeID)
		dst = appendString(dst, nodes[i].Host, true)
		dst = kbin.AppendInt32(dst, nodes[i].Port)
		dst = appendNullableString(dst, nodes[i].Rack, true)
		dst = append(dst, 0)
	}
	return dst
}

// compactLen returns the bytes of a compact string.
func compactLen(s string) int { return kbin.UvarintLen(uint32(len(s))+1) + len(s) }
