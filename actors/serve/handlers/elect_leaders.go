package handlers

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// Election types. A preferred election moves leadership to the first replica; an unclean one elects
// any replica of a leaderless partition.
const (
	electPreferred = 0
	electUnclean   = 1
)

// electLeaders serves ElectLeaders (KIP-183, KIP-460).
//
// An election transfers the partition's whole shard to its preferred replica, which must be alive
// and caught up. All shards are elected concurrently. An unclean election changes nothing: a
// partition without a leader has lost its quorum.
//
// Version notes: v1 adds the type, v2 is flexible. For a null topic list, the response has all
// topics, each with the partitions that needed an election.
func (h *Handler) electLeaders(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.ElectLeadersRequest)
	resp := q.ResponseKind().(*kmsg.ElectLeadersResponse)
	if q.Version >= 1 && q.ElectionType != electPreferred && q.ElectionType != electUnclean {
		resp.ErrorCode = h.count(kerr.InvalidRequest)
		return resp
	}
	image := h.opts.Metadata.Image()
	topics := q.Topics
	if topics == nil {
		topics = everyPartition(image)
	}
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	elect := h.elect
	if q.Version >= 1 && q.ElectionType == electUnclean {
		elect = h.electUncleanly
	}
	outcomes := electShards(ctx, image, topics, elect)
	for i := range topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = topics[i].Topic
		t := image.Topic(out.Topic)
		for _, index := range topics[i].Partitions {
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition = index
			e := rejection(kerr.UnknownTopicOrPartition, "Partition %d of topic '%s' does not exist.", index, out.Topic)
			if t != nil && index >= 0 && int(index) < len(t.Partitions) {
				e = outcomes[t.Partitions[index].Shard]
			}
			if q.Topics == nil && e.err == kerr.ElectionNotNeeded {
				continue
			}
			p.ErrorCode, p.ErrorMessage = h.report(e)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func everyPartition(image *metafsm.Image) []kmsg.ElectLeadersRequestTopic {
	var out []kmsg.ElectLeadersRequestTopic
	for _, t := range image.SortedTopics() {
		rt := kmsg.NewElectLeadersRequestTopic()
		rt.Topic = t.Name
		for i := range t.Partitions {
			rt.Partitions = append(rt.Partitions, t.Partitions[i].Index)
		}
		out = append(out, rt)
	}
	return out
}

// electShards holds one election for each shard of the partitions.
func electShards(ctx context.Context, image *metafsm.Image, topics []kmsg.ElectLeadersRequestTopic,
	elect func(context.Context, *metafsm.Image, *metafsm.Shard) itemResult,
) map[uint64]itemResult {
	wanted := make(map[uint64]bool)
	for i := range topics {
		t := image.Topic(topics[i].Topic)
		for _, index := range topics[i].Partitions {
			if t != nil && index >= 0 && int(index) < len(t.Partitions) {
				wanted[t.Partitions[index].Shard] = true
			}
		}
	}
	outcomes := make(map[uint64]itemResult, len(wanted))
	var mu sync.Mutex // guards outcomes while the elections run
	var wg sync.WaitGroup
	for _, s := range image.Shards() {
		if wanted[s.ID] {
			wg.Go(func() {
				e := elect(ctx, image, s)
				mu.Lock()
				outcomes[s.ID] = e
				mu.Unlock()
			})
		}
	}
	wg.Wait()
	return outcomes
}

// elect transfers a shard to its preferred replica.
func (h *Handler) elect(ctx context.Context, image *metafsm.Image, s *metafsm.Shard) itemResult {
	first := s.Replicas[0]
	if h.shardLeader(s) == first.NodeID {
		return rejection(kerr.ElectionNotNeeded, "Broker %d already leads shard %d.", first.NodeID, s.ID)
	}
	b := image.Broker(first.NodeID)
	if b == nil || b.Fenced || first.Role != metafsm.Voter {
		return rejection(kerr.PreferredLeaderNotAvailable, "The preferred leader of shard %d, broker %d, is not available.", s.ID, first.NodeID)
	}
	if err := h.opts.Shards.Transfer(ctx, s.ID, first.ReplicaID); err != nil {
		return rejection(kerr.PreferredLeaderNotAvailable, "Broker %d did not become the leader of shard %d: %v.", first.NodeID, s.ID, err)
	}
	return itemResult{}
}

// electUncleanly returns the error for an unclean election.
func (h *Handler) electUncleanly(_ context.Context, _ *metafsm.Image, s *metafsm.Shard) itemResult {
	if node := h.shardLeader(s); node >= 0 {
		return rejection(kerr.ElectionNotNeeded, "Broker %d leads shard %d.", node, s.ID)
	}
	return rejection(kerr.EligibleLeadersNotAvailable,
		"Shard %d has no leader: a majority of its replicas must be running. If they are permanently lost, see 'chronik doctor recover-shard --help'.", s.ID)
}

// shardLeader returns the node that leads a shard, or -1 if this node does not know it.
func (h *Handler) shardLeader(s *metafsm.Shard) int32 {
	for id := range s.Partitions() {
		node, _ := h.leaderOf(h.opts.Metadata.Image(), &metafsm.Partition{ID: id, Shard: s.ID})
		return node
	}
	return -1
}

func failElectLeaders(q *kmsg.ElectLeadersRequest, code int16) kmsg.Response {
	resp := failTopLevel(q, code).(*kmsg.ElectLeadersResponse)
	for _, t := range q.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: index, ErrorCode: code, ErrorMessage: messageOf(code)})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func auditElectLeaders(d *audit.Details, _ *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) {
	d.TopLevel = resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.Add(cmp.Or(p.ErrorCode, d.TopLevel), "%s/%d", audit.Truncate(t.Topic), p.Partition)
		}
	}
}
