package handlers

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// The special timestamps of ListOffsets.
const (
	timestampLatest                = -1
	timestampEarliest              = -2
	timestampMax                   = -3
	timestampEarliestLocal         = -4
	timestampLatestTiered          = -5
	timestampEarliestPendingUpload = -6
)

// timestampFrom holds the first version of each special timestamp, indexed by -timestamp.
var timestampFrom = [...]int16{
	-timestampLatest: 1, -timestampEarliest: 1, -timestampMax: 7,
	-timestampEarliestLocal: 8, -timestampLatestTiered: 9, -timestampEarliestPendingUpload: 11,
}

// dependsOnEnd reports whether records that a stale leader lacks could change the result for a
// timestamp.
func dependsOnEnd(timestamp int64) bool {
	return timestamp >= 0 || timestamp == timestampLatest || timestamp == timestampMax
}

// knownTimestamp reports whether a timestamp is valid in a version.
func knownTimestamp(timestamp int64, version int16) bool {
	return timestamp >= 0 || timestamp >= timestampEarliestPendingUpload && version >= timestampFrom[-timestamp]
}

// listOffsets serves ListOffsets.
//
// A deposed leader may not know it for a while, and would return an offset below what its successor
// has acknowledged. So if a result depends on the log's end, leadership is confirmed once per shard
// and request (R7). That costs a round of heartbeats, and nothing on a single node. A partition
// that is named twice is rejected.
//
// Version notes: v2 adds the isolation level, v4 leader epochs, v7 the offset of the largest
// timestamp (KIP-734), v10 a timeout. v8, v9 and v11 add offsets of tiered storage (KIP-405,
// KIP-1005, KIP-1023). As for a Kafka topic without it, -4 is the log start, and -5 and -6 have no
// offset.
func (h *Handler) listOffsets(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.ListOffsetsRequest)
	resp := q.ResponseKind().(*kmsg.ListOffsetsResponse)
	image := h.opts.Metadata.Image()
	a := h.permissionsOf(r)
	var hidden []kmsg.ListOffsetsRequestTopic
	q.Topics, hidden = split(&a, toDescribe, aTopic, q.Topics, func(t *kmsg.ListOffsetsRequestTopic) string { return t.Topic })
	unconfirmed := h.confirm(r, q, image)
	named := make(map[namedPartition]int)
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			named[namedPartition{q.Topics[i].Topic, q.Topics[i].Partitions[j].Partition}]++
		}
	}
	for i := range q.Topics {
		qt := &q.Topics[i]
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = qt.Topic
		t := image.Topic(qt.Topic)
		for j := range qt.Partitions {
			key := namedPartition{qt.Topic, qt.Partitions[j].Partition}
			switch times := named[key]; {
			case times == 1:
				out.Partitions = append(out.Partitions, h.listOffset(t, &qt.Partitions[j], q, unconfirmed))
			case times > 1:
				out.Partitions = append(out.Partitions, noOffset(key.partition, h.count(kerr.InvalidRequest)))
				delete(named, key)
			}
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	for i := range hidden {
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = hidden[i].Topic
		for j := range hidden[i].Partitions {
			out.Partitions = append(out.Partitions, noOffset(hidden[i].Partitions[j].Partition, h.count(kerr.TopicAuthorizationFailed)))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// namedPartition identifies a partition in a request.
type namedPartition struct {
	topic     string
	partition int32
}

func noOffset(partition int32, code int16) kmsg.ListOffsetsResponseTopicPartition {
	out := kmsg.NewListOffsetsResponseTopicPartition()
	out.Partition, out.ErrorCode = partition, code
	out.Offset, out.Timestamp, out.LeaderEpoch = -1, -1, -1
	return out
}

// offsetNotAvailableFrom is the version whose clients know OFFSET_NOT_AVAILABLE.
const offsetNotAvailableFrom = 5

// confirm confirms the leadership of the shards whose log ends matter, and returns those for which
// that failed.
func (h *Handler) confirm(r *conn.Request, q *kmsg.ListOffsetsRequest, image *metafsm.Image) (unconfirmed map[uint64]bool) {
	var shards []uint64
	for i := range q.Topics {
		t := image.Topic(q.Topics[i].Topic)
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			if !dependsOnEnd(p.Timestamp) {
				continue
			}
			if hd, _, _, kerror := h.find(t, p.Partition); kerror == nil && !slices.Contains(shards, hd.Shard) {
				shards = append(shards, hd.Shard)
			}
		}
	}
	return h.unconfirmed(r, shards, q.TimeoutMillis)
}

func (h *Handler) listOffset(t *metafsm.Topic, q *kmsg.ListOffsetsRequestTopicPartition, req *kmsg.ListOffsetsRequest, unconfirmed map[uint64]bool) kmsg.ListOffsetsResponseTopicPartition {
	out := noOffset(q.Partition, 0)
	if !knownTimestamp(q.Timestamp, req.Version) {
		out.ErrorCode = h.count(kerr.UnsupportedVersion)
		return out
	}
	hd, role, l, kerror := h.find(t, q.Partition)
	if kerror == nil {
		kerror = checkEpoch(hd, role, q.CurrentLeaderEpoch)
	}
	if kerror != nil {
		out.ErrorCode = h.count(kerror)
		return out
	}
	if dependsOnEnd(q.Timestamp) && unconfirmed[hd.Shard] {
		// This node considers itself the leader, but no quorum confirmed it in time.
		if out.ErrorCode = h.count(kerr.OffsetNotAvailable); req.Version < offsetNotAvailableFrom {
			out.ErrorCode = kerr.LeaderNotAvailable.Code
		}
		return out
	}
	v := l.View()
	var err error
	// use takes the result of a search by timestamp, unless the isolation level hides the record.
	use := func(offset, ts int64, epoch int32, found bool, searchErr error) {
		if err = searchErr; found && (req.IsolationLevel != readCommitted || offset < v.LastStable()) {
			out.Offset, out.Timestamp, out.LeaderEpoch = offset, ts, epoch
		}
	}
	switch q.Timestamp {
	case timestampLatest:
		out.Offset = v.HighWatermark()
		if req.IsolationLevel == readCommitted {
			out.Offset = v.LastStable()
		}
		out.LeaderEpoch = hd.LeaderEpoch(role)
	case timestampEarliest, timestampEarliestLocal:
		out.Offset = v.LogStart()
		out.LeaderEpoch = epochAt(v, out.Offset)
	case timestampMax:
		use(v.MaxTimestamp())
	case timestampLatestTiered, timestampEarliestPendingUpload:
	default:
		use(v.OffsetForTimestamp(q.Timestamp))
	}
	if err != nil {
		out.ErrorCode = h.count(codeOf(err))
		if errors.Is(err, partlog.ErrOffsetOutOfRange) {
			out.ErrorCode = h.count(kerr.OffsetNotAvailable)
		}
	}
	return out
}

// epochAt returns the epoch of the batch at an offset, -1 if there is none.
func epochAt(v *partlog.View, offset int64) int32 {
	epoch := int32(-1)
	for _, row := range v.Epochs() {
		if row.Start <= offset {
			epoch = row.Epoch
		}
	}
	return epoch
}
