package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
)

// writeTxnMarkers serves WriteTxnMarkers, with which operators end hanging transactions. Chronik's
// own coordinators do not use this API.
func (h *Handler) writeTxnMarkers(r *conn.Request, req kmsg.Request) kmsg.Response {
	ctx, cancel := within(r, 0)
	defer cancel()
	return markersResponse(req.(*kmsg.WriteTxnMarkersRequest), func(m *kmsg.WriteTxnMarkersRequestMarker, t string, index int32) int16 {
		return h.count(h.writeMarker(ctx, h.opts.Metadata.Image().Topic(t), index, m))
	})
}

// markersResponse builds a response from the error code of each marker in each of its partitions.
func markersResponse(q *kmsg.WriteTxnMarkersRequest, code func(m *kmsg.WriteTxnMarkersRequestMarker, topic string, index int32) int16) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	for i := range q.Markers {
		m := &q.Markers[i]
		out := kmsg.NewWriteTxnMarkersResponseMarker()
		out.ProducerID = m.ProducerID
		for j := range m.Topics {
			ot := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			ot.Topic = m.Topics[j].Topic
			for _, index := range m.Topics[j].Partitions {
				p := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
				p.Partition, p.ErrorCode = index, code(m, ot.Topic, index)
				ot.Partitions = append(ot.Partitions, p)
			}
			out.Topics = append(out.Topics, ot)
		}
		resp.Markers = append(resp.Markers, out)
	}
	return resp
}

func (h *Handler) writeMarker(ctx context.Context, t *metafsm.Topic, index int32, m *kmsg.WriteTxnMarkersRequestMarker) *kerr.Error {
	hd, _, _, kerror := h.find(t, index)
	switch {
	case kerror != nil:
		return kerror
	case m.ProducerID < 0 || m.ProducerEpoch < 0 || m.CoordinatorEpoch < 0:
		return kerr.InvalidRequest
	}
	codes, err := h.opts.Transactions.Write(ctx, hd.Shard, []entry.Marker{{
		Partition: hd.ID, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
	}})
	if err != nil {
		return kerr.NotLeaderForPartition
	}
	return codeOfResult(codes[0])
}

func failWriteTxnMarkers(q *kmsg.WriteTxnMarkersRequest, code int16) kmsg.Response {
	return markersResponse(q, func(*kmsg.WriteTxnMarkersRequestMarker, string, int32) int16 { return code })
}

func auditWriteTxnMarkers(d *audit.Details, q *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse) {
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				d.SetResult(audit.Target{Name: t.Topic, Index: p.Partition, ID: m.ProducerID}, p.ErrorCode)
			}
		}
	}
	for _, m := range q.Markers {
		verb := "abort"
		if m.Committed {
			verb = "commit"
		}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				d.Add(d.Code(audit.Target{Name: t.Topic, Index: p, ID: m.ProducerID}), "%s/%d: %s transaction of producer %d", audit.Truncate(t.Topic), p, verb, m.ProducerID)
			}
		}
	}
}
