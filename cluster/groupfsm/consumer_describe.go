package groupfsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerGroupDescribe handles ConsumerGroupDescribe v0-v1. It shows the logged state, not the draft.
func (c *Coordinator) consumerGroupDescribe(call Call, r *kmsg.ConsumerGroupDescribeRequest) {
	resp := &kmsg.ConsumerGroupDescribeResponse{Version: r.Version}
	for _, id := range r.Groups {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group = id
		switch logged := c.state.consumerGroup(id); {
		case logged != nil:
			c.describeConsumers(logged, &g)
			if r.IncludeAuthorizedOperations {
				g.AuthorizedOperations = groupOperations
			}
		case id == "":
			g.ErrorCode = codeInvalidGroupID
		case c.lookup(id, call.NowMs) == nil:
			g.ErrorCode, g.ErrorMessage = codeGroupIDNotFound, new(fmt.Sprintf("Group %s not found.", id))
		default:
			g.ErrorCode, g.ErrorMessage = codeGroupIDNotFound, new(fmt.Sprintf("Group %s is not a consumer group.", id))
		}
		resp.Groups = append(resp.Groups, g)
	}
	c.reply(call.Token, resp)
}

func (c *Coordinator) describeConsumers(logged *consumerState, g *kmsg.ConsumerGroupDescribeResponseGroup) {
	votes := counts{}
	for _, id := range slices.Sorted(maps.Keys(logged.members)) {
		m := logged.members[id]
		votes.add(m.meta.Assignor, 1)
		out := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: id, InstanceID: optional(m.meta.InstanceID), RackID: optional(m.meta.RackID), MemberEpoch: m.current.Epoch,
			ClientID: m.meta.ClientID, ClientHost: m.meta.ClientHost, SubscribedTopics: m.meta.Topics, SubscribedTopicRegex: &m.meta.Regex,
			Assignment: c.namedPartitions(m.current.Assigned.numbers()), TargetAssignment: c.namedPartitions(m.target.Partitions),
		}
		if !m.classic() {
			out.MemberType = 1
		}
		g.Members = append(g.Members, out)
	}
	g.State, g.Epoch, g.AssignmentEpoch = logged.phase().String(), logged.epoch.Epoch, logged.target.Epoch
	g.AssignorName = chooseAssignor(votes, c.settings(g.Group))
}

// namedPartitions returns the partitions of the topics that exist, sorted by name.
func (c *Coordinator) namedPartitions(byID map[[16]byte][]int32) (out kmsg.Assignment) {
	for id, partitions := range byID {
		if name, ok := c.topics.Name(id); ok {
			out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: name, Partitions: partitions})
		}
	}
	slices.SortFunc(out.TopicPartitions, func(a, b kmsg.AssignmentTopicPartition) int { return cmp.Compare(a.Topic, b.Topic) })
	return out
}

// topicPartitions returns the partitions of the topics that exist, sorted.
func (c *Coordinator) topicPartitions(sets ...ownedPartitions) (out []TopicPartition) {
	for _, set := range sets {
		for _, t := range c.namedPartitions(set.numbers()).TopicPartitions {
			for _, p := range t.Partitions {
				out = append(out, TopicPartition{t.Topic, p})
			}
		}
	}
	slices.SortFunc(out, TopicPartition.Compare)
	return out
}

func (c *Coordinator) inspectConsumers(g *group, out *Inspection) {
	d, s := g.consumer, c.settings(g.id)
	out.Type, out.ProtocolType, out.Assignor = groupTypeConsumer, consumerProtocolType, chooseAssignor(d.votes, s)
	out.State, out.StateSinceMs = g.state, g.stateMs
	out.GroupEpoch, out.AssignmentEpoch = d.epoch.Epoch, d.target.Epoch
	for _, m := range d.sorted() {
		f := MemberFacts{
			ID: m.id, InstanceID: m.meta.InstanceID, ClientID: m.meta.ClientID, ClientHost: m.meta.ClientHost,
			Classic: m.classic(), Epoch: m.current.Epoch, State: MemberWaiting,
			Topics: sortedSet(slices.Concat(m.meta.Topics, d.matches(m.meta.Regex))), Regex: m.meta.Regex,
			Owned: c.topicPartitions(m.current.Assigned, m.current.Revoking), Revoking: c.topicPartitions(m.current.Revoking),
			SinceMs: c.wallMs(m.sinceMs), JoinedMs: c.wallMs(m.joinedMs), HeardMs: c.wallMs(m.heardMs),
			SessionTimeoutMs: int32(m.sessionMs(s)), RebalanceTimeoutMs: m.meta.RebalanceTimeoutMs,
		}
		switch {
		case m.current.Epoch == epochAway:
			f.State = MemberAway
		case m.current.State == stateUnrevoked:
			f.State = MemberRevoking
		case m.reconciled(d.target.Epoch):
			f.State = MemberStable
		case m.classic() && m.rebalance.atMs != 0:
			f.State, f.SinceMs = MemberAwaited, c.wallMs(m.rebalance.atMs-int64(m.meta.RebalanceTimeoutMs))
		case m.current.State == stateStable: // it has yet to learn of the new target
			f.SinceMs = c.wallMs(max(m.sinceMs, d.assignedMs))
		}
		out.Members = append(out.Members, f)
	}
}
