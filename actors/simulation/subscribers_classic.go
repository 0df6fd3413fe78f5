package simulation

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

const (
	classicType     = "consumer"
	classicAssignor = "roundrobin"
)

// classicHeartbeat is one step of a member of the classic protocol.
func (r *subscriber) classicHeartbeat() {
	if r.full {
		r.rejoin()
		return
	}
	resp, _ := r.send(&kmsg.HeartbeatRequest{Version: 4, Group: subscriberGroup, Generation: r.epoch, MemberID: r.id, InstanceID: r.instance}, subscriberTimeout)
	if resp != nil && r.accepted("Heartbeat", resp.(*kmsg.HeartbeatResponse).ErrorCode) {
		r.pause = subscriberHeartbeat
	}
}

// accepted reacts to an error code as Java's client does, and reports whether there was none.
func (r *subscriber) accepted(request string, code int16) bool {
	switch {
	case code == 0 || retriable(code):
	case code == kerr.RebalanceInProgress.Code:
		r.full = true
	case code == kerr.IllegalGeneration.Code:
		r.lose()
	case code == kerr.UnknownMemberID.Code || code == kerr.FencedInstanceID.Code: // the second restarts the process
		r.lose()
		r.id = ""
	default:
		r.fatal(request, code)
	}
	return code == 0
}

func (r *subscriber) rejoin() {
	if r.eager {
		r.keep(nil)
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 3, Topics: r.topics, Generation: r.epoch}
	for topic, partitions := range byTopic(r.owned) {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: topic, Partitions: partitions})
	}
	resp, _ := r.send(&kmsg.JoinGroupRequest{
		Version: 8, Group: subscriberGroup, MemberID: r.id, InstanceID: r.instance, ProtocolType: classicType,
		SessionTimeoutMillis: int32(subscriberSession.Milliseconds()), RebalanceTimeoutMillis: int32(subscriberRebalance.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: classicAssignor, Metadata: sub.AppendTo(nil)}},
	}, subscriberRebalance+subscriberTimeout)
	switch joined, ok := resp.(*kmsg.JoinGroupResponse); {
	case !ok:
	case joined.ErrorCode == kerr.MemberIDRequired.Code:
		r.id, r.pause = joined.MemberID, 0
	case r.accepted("JoinGroup", joined.ErrorCode):
		r.id, r.epoch = joined.MemberID, joined.Generation
		r.sync(joined.Members)
	}
}

// sync fetches the member's assignment. members is empty unless it leads a classic group.
func (r *subscriber) sync(members []kmsg.JoinGroupResponseMember) {
	resp, _ := r.send(&kmsg.SyncGroupRequest{
		Version: 5, Group: subscriberGroup, Generation: r.epoch, MemberID: r.id, InstanceID: r.instance,
		ProtocolType: new(classicType), Protocol: new(classicAssignor), GroupAssignment: r.assign(members),
	}, subscriberRebalance+subscriberTimeout)
	if synced, ok := resp.(*kmsg.SyncGroupResponse); ok && r.accepted("SyncGroup", synced.ErrorCode) {
		assigned := r.g.decodeAssignment(synced.MemberAssignment)
		r.full = r.keep(assigned) // a cooperative member rejoins after a revocation
		r.take(assigned)
	}
}

// assign deals out the partitions in turn. It withholds those that another member still owns.
func (r *subscriber) assign(members []kmsg.JoinGroupResponseMember) (out []kmsg.SyncGroupRequestGroupAssignment) {
	subs, owners := make([]kmsg.ConsumerMemberMetadata, len(members)), map[groupfsm.TopicPartition][]int{}
	for i, m := range members {
		if err := subs[i].ReadFrom(m.ProtocolMetadata); err != nil {
			r.w.failf("%v cannot read the subscription of %s: %v", r, m.MemberID, err)
		}
		for _, t := range subs[i].OwnedPartitions {
			for _, p := range t.Partitions {
				tp := groupfsm.TopicPartition{Topic: t.Topic, Partition: p}
				owners[tp] = append(owners[tp], i)
			}
		}
	}
	shares, next := make([]kmsg.ConsumerMemberAssignment, len(members)), 0
	for _, topic := range subscriberTopics {
		for p := range int32(topicPartitions) {
			for range members {
				if next = (next + 1) % len(members); !slices.Contains(subs[next].Topics, topic) {
					continue
				}
				if !slices.ContainsFunc(owners[groupfsm.TopicPartition{Topic: topic, Partition: p}], func(i int) bool { return i != next }) {
					shares[next].Topics = append(shares[next].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: topic, Partitions: []int32{p}})
				}
				break
			}
		}
	}
	for i, m := range members {
		out = append(out, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: shares[i].AppendTo(nil)})
	}
	return out
}

func (g *subscribers) decodeAssignment(raw []byte) (out []groupfsm.TopicPartition) {
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(raw); err != nil && len(raw) > 0 {
		g.w.failf("the assignment %x is malformed: %v", raw, err)
	}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			out = append(out, groupfsm.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	return out
}
