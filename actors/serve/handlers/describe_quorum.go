package handlers

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
)

// quorumTopic is the name by which Kafka's tools request the metadata replicas. No such topic
// exists.
const quorumTopic = "__cluster_metadata"

// askTimeout bounds the request to the shard's leader.
const askTimeout = time.Second

// describeQuorum serves DescribeQuorum for the metadata shard.
//
// Replicas that are not voters are observers. Offsets are Raft indexes, which this node requests
// from the leader. Values that a replica has not reported are -1, and all are -1 if the leader does
// not respond.
//
// Version notes: v1 adds the time of last contact; v2 adds error messages, directory ids (always
// zero) and the nodes' addresses.
func (h *Handler) describeQuorum(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeQuorumRequest)
	resp := q.ResponseKind().(*kmsg.DescribeQuorumResponse)
	image := h.opts.Metadata.Image()
	known := asksForMetadata(q)
	for i := range q.Topics {
		out := kmsg.NewDescribeQuorumResponseTopic()
		out.Topic = q.Topics[i].Topic
		for _, qp := range q.Topics[i].Partitions {
			p := kmsg.NewDescribeQuorumResponseTopicPartition()
			p.Partition = qp.Partition
			if known {
				p.LeaderID, p.LeaderEpoch, p.HighWatermark = -1, -1, -1
				h.describeMetadata(r.Conn.Context(), image, &p)
			} else {
				p.ErrorCode = h.count(kerr.UnknownTopicOrPartition)
				p.ErrorMessage = new("Only the quorum of " + quorumTopic + "-0 can be described.")
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if !known {
		return resp
	}
	for _, b := range image.Brokers() {
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = b.ID
		for _, l := range b.Listeners {
			nl := kmsg.NewDescribeQuorumResponseNodeListener()
			nl.Name, nl.Host, nl.Port = l.Name, l.Host, l.Port
			n.Listeners = append(n.Listeners, nl)
		}
		resp.Nodes = append(resp.Nodes, n)
	}
	return resp
}

// asksForMetadata reports whether a request names exactly the metadata partition.
func asksForMetadata(q *kmsg.DescribeQuorumRequest) bool {
	return len(q.Topics) == 1 && q.Topics[0].Topic == quorumTopic && len(q.Topics[0].Partitions) == 1 && q.Topics[0].Partitions[0].Partition == 0
}

// describeMetadata fills in what is known of the metadata shard.
func (h *Handler) describeMetadata(ctx context.Context, image *metafsm.Image, out *kmsg.DescribeQuorumResponseTopicPartition) {
	at := slices.IndexFunc(image.Shards(), func(s *metafsm.Shard) bool { return s.Kind == metafsm.Meta })
	if at < 0 { // the cluster is not formed yet
		out.ErrorCode = h.count(kerr.UnknownTopicOrPartition)
		return
	}
	shard := image.Shards()[at]
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	led, err := h.opts.Shards.Ask(ctx, shard.ID)
	if err != nil {
		out.LeaderID = h.opts.Controller()
		led = progress.Shard{}
	} else {
		if leader, ok := led.Replica(led.Leader); ok {
			out.LeaderID = leader.NodeID
		}
		out.LeaderEpoch, out.HighWatermark = int32(led.Term), int64(led.Commit)+1
	}
	for _, rep := range shard.Replicas {
		state := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		state.ReplicaID, state.LogEndOffset = rep.NodeID, -1
		state.LastFetchTimestamp, state.LastCaughtUpTimestamp = -1, -1
		if p, ok := led.Replica(rep.ReplicaID); ok && p.ContactMs > 0 {
			state.LastFetchTimestamp = p.ContactMs
			if p.Match > 0 {
				state.LogEndOffset = int64(p.Match) + 1
			}
			if p.InSync {
				state.LastCaughtUpTimestamp = p.ContactMs
			}
		}
		if rep.Role == metafsm.Voter {
			out.CurrentVoters = append(out.CurrentVoters, state)
		} else {
			out.Observers = append(out.Observers, state)
		}
	}
}
