package simulation

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// heartbeat is one step of a member of the consumer protocol. It follows Java's client: unchanged
// fields are omitted, and a failure is followed by a full request.
func (r *subscriber) heartbeat() {
	if !r.revokeAt.IsZero() && !r.w.sim.Now().Before(r.revokeAt) {
		r.keep(r.assigned)
		r.revokeAt, r.report = time.Time{}, true
	}
	answer, led := r.send(r.heartbeatRequest(), subscriberTimeout)
	resp, ok := answer.(*kmsg.ConsumerGroupHeartbeatResponse)
	if !ok || retriable(resp.ErrorCode) {
		r.full = true
		r.failed++
		return
	}
	switch code := resp.ErrorCode; {
	case code == 0:
		r.epoch, r.full, r.report = resp.MemberEpoch, false, false
		r.pause = time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
		if resp.Assignment != nil {
			r.reconcile(resp.Assignment)
		}
	case code == kerr.UnreleasedInstanceID.Code && r.epoch == 0: // until its predecessor's session ends
	case code == kerr.UnknownMemberID.Code || code == kerr.FencedMemberEpoch.Code:
		// Two lost responses may put the member two epochs behind. A deleted topic needs no revocation.
		excused := code == kerr.FencedMemberEpoch.Code && (r.failed > 1 || slices.ContainsFunc(r.owned, isBrief))
		if led && r.g.members[r.id] && !excused {
			r.w.failf("%v is a member, but received %s after %d failed heartbeats", r, kerr.TypedErrorForCode(code).Message, r.failed)
		}
		r.w.happens("member fenced", nil, r.String())
		r.lose()
	default:
		r.fatal("a heartbeat", code)
	}
	r.failed = 0
}

func isBrief(tp groupfsm.TopicPartition) bool { return !slices.Contains(subscriberTopics, tp.Topic) }

func (r *subscriber) heartbeatRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = 1, subscriberGroup, r.id, r.epoch, r.instance
	if r.full {
		req.RebalanceTimeoutMillis, req.ServerAssignor = int32(subscriberRebalance.Milliseconds()), new(r.w.weather.subscribers.assignor)
		req.SubscribedTopicNames, req.SubscribedTopicRegex = slices.Clone(r.topics), new(r.regex)
	}
	if r.full || r.report {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for topic, partitions := range byTopic(r.owned) {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: r.g.topicIDs[topic], Partitions: partitions})
		}
	}
	return req
}

// reconcile takes new partitions immediately. It gives up the others with the next heartbeat, later,
// or only when it is fenced.
func (r *subscriber) reconcile(a *kmsg.ConsumerGroupHeartbeatResponseAssignment) {
	r.assigned, r.report = nil, true
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			r.assigned = append(r.assigned, groupfsm.TopicPartition{Topic: r.g.topicName(t.TopicID), Partition: p})
		}
	}
	r.take(r.assigned)
	lasting := slices.ContainsFunc(r.owned, func(tp groupfsm.TopicPartition) bool { return !isBrief(tp) && !slices.Contains(r.assigned, tp) })
	switch {
	case !lasting:
		r.revokeAt = r.w.sim.Now()
	case !r.revokeAt.IsZero():
	case r.happens("stuck in a revocation", 4):
		r.revokeAt = r.w.sim.Now().Add(time.Hour)
	default:
		r.revokeAt = r.w.sim.Now().Add(r.w.delay(subscriberRebalance / 2))
	}
}

// byTopic yields the topics of a sorted list with their partitions.
func byTopic(sorted []groupfsm.TopicPartition) func(yield func(string, []int32) bool) {
	return func(yield func(string, []int32) bool) {
		var partitions []int32
		for i, tp := range sorted {
			partitions = append(partitions, tp.Partition)
			if i+1 == len(sorted) || sorted[i+1].Topic != tp.Topic {
				if !yield(tp.Topic, partitions) {
					return
				}
				partitions = nil
			}
		}
	}
}
