package handlers

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// listPartitionReassignments serves ListPartitionReassignments (KIP-455).
//
// A partition is being reassigned while it moves to another shard, or while its shard's replicas
// change. Replicas lists both the current and the target replicas.
func (h *Handler) listPartitionReassignments(_ *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.ListPartitionReassignmentsRequest)
	resp := q.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	image := h.opts.Metadata.Image()
	list := func(t *metafsm.Topic, only []int32) {
		out := kmsg.NewListPartitionReassignmentsResponseTopic()
		out.Topic = t.Name
		for i := range t.Partitions {
			if _, asked := slices.BinarySearch(only, t.Partitions[i].Index); !asked && only != nil {
				continue
			}
			if p, moving := reassignment(image, &t.Partitions[i]); moving {
				out.Partitions = append(out.Partitions, p)
			}
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	if q.Topics == nil {
		for _, t := range image.SortedTopics() {
			list(t, nil)
		}
	}
	asked := partitionsOf(q.Topics, func(t *kmsg.ListPartitionReassignmentsRequestTopic) (string, []int32) { return t.Topic, t.Partitions })
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		if t := image.Topic(name); t != nil {
			list(t, asked[name])
		}
	}
	return resp
}

// reassignment returns the pending changes to a partition's replicas.
func reassignment(image *metafsm.Image, p *metafsm.Partition) (out kmsg.ListPartitionReassignmentsResponseTopicPartition, moving bool) {
	out = kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	out.Partition = p.Index
	from := image.Shard(p.Shard)
	for _, r := range from.Replicas {
		out.Replicas = append(out.Replicas, r.NodeID)
		switch r.Role {
		case metafsm.NonVoter:
			out.AddingReplicas = append(out.AddingReplicas, r.NodeID)
		case metafsm.Leaving:
			out.RemovingReplicas = append(out.RemovingReplicas, r.NodeID)
		default:
		}
	}
	if m := image.Move(p.ID); m != nil {
		to := image.Shard(m.To)
		for _, r := range to.Replicas {
			if _, has := from.Replica(r.NodeID); !has {
				out.Replicas = append(out.Replicas, r.NodeID)
				out.AddingReplicas = append(out.AddingReplicas, r.NodeID)
			}
		}
		for _, r := range from.Replicas {
			if _, stays := to.Replica(r.NodeID); !stays && r.Role == metafsm.Voter {
				out.RemovingReplicas = append(out.RemovingReplicas, r.NodeID)
			}
		}
		return out, true
	}
	return out, len(out.AddingReplicas)+len(out.RemovingReplicas) > 0
}
