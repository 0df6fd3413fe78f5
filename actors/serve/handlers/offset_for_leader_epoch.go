package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// offsetForLeaderEpoch serves OffsetForLeaderEpoch (KIP-101, KIP-320).
//
// The end of the newest epoch is confirmed with a quorum, like the latest offset. Otherwise a
// deposed leader would make consumers treat records from its successor as truncated.
func (h *Handler) offsetForLeaderEpoch(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.OffsetForLeaderEpochRequest)
	resp := q.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	image := h.opts.Metadata.Image()
	var hidden []kmsg.OffsetForLeaderEpochRequestTopic
	if a := h.permissionsOf(r); !a.sees(toActForCluster, theCluster, authz.ClusterName) {
		q.Topics, hidden = split(&a, toDescribe, aTopic, q.Topics, func(t *kmsg.OffsetForLeaderEpochRequestTopic) string { return t.Topic })
	}
	unconfirmed := h.unconfirmed(r, h.shardsOfNewest(q, image), 0)
	for i := range q.Topics {
		qt := &q.Topics[i]
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = qt.Topic
		t := image.Topic(qt.Topic)
		for j := range qt.Partitions {
			qp := &qt.Partitions[j]
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = qp.Partition, -1, -1
			hd, role, l, kerror := h.find(t, qp.Partition)
			if kerror == nil {
				kerror = checkEpoch(hd, role, qp.CurrentLeaderEpoch)
			}
			if kerror == nil && unconfirmed[hd.Shard] && isNewest(l.View(), qp.LeaderEpoch) {
				kerror = kerr.NotLeaderForPartition
			}
			if kerror != nil {
				p.ErrorCode = h.count(kerror)
			} else if qp.LeaderEpoch <= hd.LeaderEpoch(role) {
				p.LeaderEpoch, p.EndOffset = l.View().EndOffsetForEpoch(qp.LeaderEpoch)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	for i := range hidden {
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = hidden[i].Topic
		for j := range hidden[i].Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = hidden[i].Partitions[j].Partition, -1, -1
			p.ErrorCode = h.count(kerr.TopicAuthorizationFailed)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// shardsOfNewest returns the shards for which the end of the newest epoch is requested.
func (h *Handler) shardsOfNewest(q *kmsg.OffsetForLeaderEpochRequest, image *metafsm.Image) (shards []uint64) {
	for i := range q.Topics {
		t := image.Topic(q.Topics[i].Topic)
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			hd, _, l, kerror := h.find(t, p.Partition)
			if kerror == nil && isNewest(l.View(), p.LeaderEpoch) && !slices.Contains(shards, hd.Shard) {
				shards = append(shards, hd.Shard)
			}
		}
	}
	return shards
}

// isNewest reports whether the log has no later epoch, so that records that a stale leader lacks
// could change where this one ends.
func isNewest(v *partlog.View, epoch int32) bool {
	rows := v.Epochs()
	return epoch >= 0 && (len(rows) == 0 || epoch >= rows[len(rows)-1].Epoch)
}
