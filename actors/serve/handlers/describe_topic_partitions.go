package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// partitionsPerResponse caps what a client may ask for in one response, as
// Kafka's max.request.partition.size.limit does.
const partitionsPerResponse = 2000

// describeTopicPartitions serves DescribeTopicPartitions (KIP-966).
//
// Topics are returned in name order; an empty list means all. A full response ends with a cursor
// for the next request. As in Kafka, a cursor is rejected if its topic was not requested or its
// partition is negative, and a limit below 1 means 1. Eligible leader replicas are empty, because a
// quorum elects the leader.
func (h *Handler) describeTopicPartitions(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeTopicPartitionsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	image := h.opts.Metadata.Image()
	all := len(q.Topics) == 0
	var names []string
	if all {
		for t := range image.Topics() {
			names = append(names, t.Name)
		}
	}
	for i := range q.Topics {
		names = append(names, q.Topics[i].Topic)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	a := h.permissionsOf(r)
	first := int32(0) // partition of the first topic
	if q.Cursor != nil {
		at, found := slices.BinarySearch(names, q.Cursor.Topic)
		if !found && !all || q.Cursor.Partition < 0 {
			// The response has no top-level error, so each requested topic fails.
			for i := range q.Topics {
				resp.Topics = append(resp.Topics, h.failedTopic(q.Topics[i].Topic, kerr.InvalidRequest))
			}
			return resp
		}
		if names = names[at:]; found {
			first = q.Cursor.Partition
		}
	}
	var hidden []string
	if all {
		names = slices.DeleteFunc(names, func(name string) bool { return !a.sees(toDescribe, aTopic, name) })
	} else {
		names, hidden = split(&a, toDescribe, aTopic, names, itself)
	}
	if len(names) > 0 && q.Cursor != nil && names[0] != q.Cursor.Topic {
		first = 0 // the cursor's topic is hidden
	}
	d := h.newDescriber(image)
	room := max(min(int(q.ResponsePartitionLimit), partitionsPerResponse), 1)
	for i, name := range names {
		if i > 0 {
			first = 0
		}
		if room == 0 {
			resp.NextCursor = cursorAt(name, first)
			break
		}
		t := image.Topic(name)
		if t == nil {
			resp.Topics = append(resp.Topics, h.noTopicPartitions(name))
			continue
		}
		out, next := d.topicPartitions(t, first, room)
		out.AuthorizedOperations = a.authorized(true, aTopic, name)
		resp.Topics = append(resp.Topics, out)
		room -= len(out.Partitions)
		if int(next) < len(t.Partitions) {
			resp.NextCursor = cursorAt(name, next)
			break
		}
	}
	for _, name := range hidden {
		resp.Topics = append(resp.Topics, h.failedTopic(name, kerr.TopicAuthorizationFailed))
	}
	return resp
}

// failedTopic returns the response for a topic that cannot be described.
func (h *Handler) failedTopic(name string, e *kerr.Error) kmsg.DescribeTopicPartitionsResponseTopic {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.AuthorizedOperations, out.ErrorCode = new(name), noAuthorizedOperations, h.count(e)
	return out
}

func cursorAt(topic string, partition int32) *kmsg.DescribeTopicPartitionsResponseNextCursor {
	c := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	c.Topic, c.Partition = topic, partition
	return &c
}

func (h *Handler) noTopicPartitions(name string) kmsg.DescribeTopicPartitionsResponseTopic {
	out := h.failedTopic(name, kerr.UnknownTopicOrPartition)
	if metafsm.CheckTopicName(name) != "" {
		out.ErrorCode = h.count(kerr.InvalidTopicException)
	}
	return out
}

// topicPartitions describes up to room partitions, starting at first. next is the first one that it
// omitted.
func (d *describer) topicPartitions(t *metafsm.Topic, first int32, room int) (out kmsg.DescribeTopicPartitionsResponseTopic, next int32) {
	out = kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = new(t.Name), t.ID, t.Internal
	for next = first; int(next) < len(t.Partitions) && len(out.Partitions) < room; next++ {
		p := &t.Partitions[next]
		s := d.shard(p.Shard)
		tp := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		tp.Partition = p.Index
		tp.LeaderID, tp.LeaderEpoch = d.h.leaderOf(d.image, p)
		if tp.LeaderID < 0 {
			tp.ErrorCode = kerr.LeaderNotAvailable.Code
		}
		tp.Replicas, tp.ISR, tp.OfflineReplicas = d.replicasOf(s, p)
		tp.EligibleLeaderReplicas, tp.LastKnownELR = []int32{}, []int32{}
		out.Partitions = append(out.Partitions, tp)
	}
	return out, next
}
