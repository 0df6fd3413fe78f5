package protocol

import (
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
)

// FetchResponse is the response to a [FetchRequest]. It may be reused.
type FetchResponse struct {
	ThrottleMs int32
	// ErrorCode is for the whole request, such as FETCH_SESSION_ID_NOT_FOUND; sent
	// from version 7 on.
	ErrorCode int16
	SessionID int32
	Topics    []FetchTopicResponse
	// NodeEndpoints are the brokers named by CurrentLeader fields; sent from
	// version 16 on.
	NodeEndpoints []NodeEndpoint
}

// FetchTopicResponse is the result for one topic, identified by Name below version 13 and by ID
// from then on.
type FetchTopicResponse struct {
	Name       []byte
	ID         [16]byte
	Partitions []FetchPartitionResponse
}

// FetchPartitionResponse is the result for one partition.
type FetchPartitionResponse struct {
	Index     int32
	ErrorCode int16
	// HighWatermark, LastStableOffset and LogStartOffset are -1 on error.
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	// Aborted are the aborted transactions that reach into Records; nil is null
	// (read uncommitted), empty is none.
	Aborted []AbortedTransaction
	// PreferredReadReplica is -1 for none (KIP-392). Sent from version 11 on.
	PreferredReadReplica int32
	// Records are whole record batches, in pieces as the log holds them; together
	// they are one field. The encoder does not copy them.
	Records [][]byte
	// DivergingEpoch and CurrentLeader are sent from version 12 on; nil for none.
	DivergingEpoch *EpochEndOffset
	CurrentLeader  *LeaderIDAndEpoch
}

// AbortedTransaction tells a read-committed consumer what to drop (KIP-98).
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// EpochEndOffset is the largest epoch up to which logs agree, and its end (KIP-595).
type EpochEndOffset struct {
	Epoch     int32
	EndOffset int64
}

// FetchResponseEncoder encodes fetch responses without copying records: the result
// is a list of slices for one writev, in which pieces of a reused header buffer
// alternate with the record slices of the response. The zero value is ready. It
// belongs to one goroutine at a time and is reused without allocation; a result is
// valid until the next Encode or Reset.
type FetchResponseEncoder struct {
	head []byte
	cuts []recordCut
	bufs [][]byte
}

// recordCut says that records follow head[:at].
type recordCut struct {
	at      int
	records [][]byte
}

// Encode returns the whole frame: size, header and body. The caller may pass it to
// net.Buffers.WriteTo, which consumes it. version must be one that [DecodeFetchRequest] accepts.
// The only error is [ErrResponseTooLarge], which callers avoid by bounding the bytes fetched.
func (e *FetchResponseEncoder) Encode(correlationID int32, version int16, resp *FetchResponse) ([][]byte, error) {
	e.Reset()
	flexible := Fetch.Flexible(version)
	e.head, _ = BeginFrame(e.head)
	e.head = AppendResponseHeader(e.head, Fetch, version, correlationID)
	e.head = kbin.AppendInt32(e.head, resp.ThrottleMs)
	if version >= fetchSessionsFrom {
		e.head = kbin.AppendInt16(e.head, resp.ErrorCode)
		e.head = kbin.AppendInt32(e.head, resp.SessionID)
	}
	e.head = appendArrayLen(e.head, len(resp.Topics), flexible)
	for i := range resp.Topics {
		if !e.topic(version, &resp.Topics[i], flexible) {
			return nil, ErrResponseTooLarge
		}
	}
	switch {
	case version >= fetchEndpointsFrom:
		e.head = appendNodeEndpointsTag(e.head, resp.NodeEndpoints)
	case flexible:
		e.head = append(e.head, 0)
	}
	return e.assemble()
}

// Reset drops all references to records and keeps the encoder's memory. Call it
// when an encoder becomes idle, so that it does not pin the log's buffers.
func (e *FetchResponseEncoder) Reset() {
	clear(e.cuts)
	clear(e.bufs)
	e.head, e.cuts, e.bufs = e.head[:0], e.cuts[:0], e.bufs[:0]
}

// topic returns false if a record field is too large for its length.
func (e *FetchResponseEncoder) topic(version int16, t *FetchTopicResponse, flexible bool) bool {
	if version >= fetchTopicIDsFrom {
		e.head = append(e.head, t.ID[:]...)
	} else {
		e.head = appendString(e.head, t.Name, flexible)
	}
	e.head = appendArrayLen(e.head, len(t.Partitions), flexible)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		e.partitionHead(version, p, flexible)
		if !e.records(p.Records, flexible) {
			return false
		}
		if flexible {
			e.head = appendFetchPartitionTags(e.head, p)
		}
	}
	e.head = appendNoTags(e.head, flexible)
	return true
}

func (e *FetchResponseEncoder) partitionHead(version int16, p *FetchPartitionResponse, flexible bool) {
	dst := kbin.AppendInt32(e.head, p.Index)
	dst = kbin.AppendInt16(dst, p.ErrorCode)
	dst = kbin.AppendInt64(dst, p.HighWatermark)
	dst = kbin.AppendInt64(dst, p.LastStableOffset)
	if version >= fetchLogStartFrom {
		dst = kbin.AppendInt64(dst, p.LogStartOffset)
	}
	if flexible {
		dst = kbin.AppendCompactNullableArrayLen(dst, len(p.Aborted), p.Aborted == nil)
	} else {
		dst = kbin.AppendNullableArrayLen(dst, len(p.Aborted), p.Aborted == nil)
	}
	for i := range p.Aborted {
		dst = kbin.AppendInt64(dst, p.Aborted[i].ProducerID)
		dst = kbin.AppendInt64(dst, p.Aborted[i].FirstOffset)
		dst = appendNoTags(dst, flexible)
	}
	if version >= fetchRackFrom {
		dst = kbin.AppendInt32(dst, p.PreferredReadReplica)
	}
	e.head = dst
}

// records writes the length and records where the slices belong. An empty set is encoded as empty
// bytes, because old clients reject null.
func (e *FetchResponseEncoder) records(records [][]byte, flexible bool) bool {
	size := 0
	for _, r := range records {
		size += len(r)
	}
	if size >= math.MaxInt32 {
		return false
	}
	if flexible {
		e.head = kbin.AppendUvarint(e.head, uint32(size)+1)
	} else {
		e.head = kbin.AppendInt32(e.head, int32(size))
	}
	if size > 0 {
		e.cuts = append(e.cuts, recordCut{at: len(e.head), records: records})
	}
	return true
}

func appendFetchPartitionTags(dst []byte, p *FetchPartitionResponse) []byte {
	count := byte(0)
	if p.DivergingEpoch != nil {
		count++
	}
	if p.CurrentLeader != nil {
		count++
	}
	dst = append(dst, count)
	if d := p.DivergingEpoch; d != nil {
		// tag 0 | size = 13 | epoch int32 | end offset int64 | tags = 0
		dst = append(dst, 0, 4+8+1)
		dst = kbin.AppendInt32(dst, d.Epoch)
		dst = kbin.AppendInt64(dst, d.EndOffset)
		dst = append(dst, 0)
	}
	if p.CurrentLeader != nil {
		dst = appendLeaderTag(dst, 1, p.CurrentLeader)
	}
	return dst
}

// assemble interleaves the header buffer, which no longer moves, with the records
// and sets the frame size.
func (e *FetchResponseEncoder) assemble() ([][]byte, error) {
	total := len(e.head) - frameSizeLen
	from := 0
	for _, c := range e.cuts {
		e.bufs = append(e.bufs, e.head[from:c.at:c.at])
		from = c.at
		for _, r := range c.records {
			if len(r) > 0 {
				e.bufs = append(e.bufs, r)
				total += len(r)
			}
		}
	}
	if from < len(e.head) {
		e.bufs = append(e.bufs, e.head[from:])
	}
	if total > math.MaxInt32 {
		return nil, ErrResponseTooLarge
	}
	frame := e.head[:frameSizeLen]
	_ = kbin.AppendInt32(frame[:0], int32(total))
	return e.bufs, nil
}
