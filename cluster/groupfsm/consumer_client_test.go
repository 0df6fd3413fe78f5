package groupfsm

import (
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type heartbeatResp = kmsg.ConsumerGroupHeartbeatResponse

const (
	testSession   = 45 * time.Second
	testRebalance = 20 * time.Second
)

// newConsumerWorld returns a world that batches, knows its topics and checks R25 after each append.
func newConsumerWorld(t require.TestingT, s Settings) *world {
	if s.AssignmentInterval == 0 {
		s.AssignmentInterval = -1
	}
	w := newWorld(t, Config{InitialRebalanceDelay: -1, Consumer: s})
	w.batching, w.onApply = true, func(w *world, _ string) { require.NoError(t, w.state.CheckConsumerGroups()) }
	w.c.TopicsKnown()
	return w
}

// failoverCompacted is a failover to a replica that has replayed the log without the superseded
// records for which drop returns true.
func (w *world) failoverCompacted(keepInFlight bool, drop func() bool) {
	w.failover(keepInFlight)
	last, s := map[string]int{}, NewState()
	for i, r := range w.log {
		last[string(r.Key)] = i
	}
	for i, r := range w.log {
		if last[string(r.Key)] == i || !drop() {
			require.NoError(w.t, s.Replay(int64(i), r.producer, r.Key, r.Value))
		}
	}
	require.Equal(w.t, w.state, s)
	w.state = s
	w.lead()
	w.c.TopicsKnown()
}

func (w *world) call(req kmsg.Request) kmsg.Response {
	token := w.ask("client", req)
	w.advance(0) // ends the initial rebalance delay
	require.Contains(w.t, w.answers, token)
	return w.answers[token]
}

// reader is a client of group "g" with the consumer protocol or a classic one.
type reader struct {
	w            *world
	id, instance string
	topics       []string
	regex        *string
	epoch        int32
	owned        []TopicPartition // sorted
	full         bool             // the next heartbeat has all fields
	eager        bool             // a classic member that revokes everything before it joins
}

func (w *world) reader(id string, topics ...string) *reader {
	return &reader{w: w, id: id, topics: append([]string{}, topics...)}
}

func (r *reader) request() *heartbeatRequest {
	q := &heartbeatRequest{
		Version: 1, Group: "g", MemberID: r.id, MemberEpoch: r.epoch, InstanceID: optional(r.instance),
		RebalanceTimeoutMillis: -1, Topics: claims{},
	}
	for _, tp := range r.owned {
		q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topicID(tp.Topic), Partitions: []int32{tp.Partition}})
	}
	if r.full || r.epoch == 0 {
		q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.SubscribedTopicRegex = int32(testRebalance.Milliseconds()), r.topics, r.regex
	}
	return q
}

// send sends a changed heartbeat. The reader does not learn the response.
func (r *reader) send(change func(*heartbeatRequest)) *heartbeatResp {
	q := r.request()
	if change != nil {
		change(q)
	}
	return r.w.call(q).(*heartbeatResp)
}

func (r *reader) leave(epoch int32) int16 {
	return r.send(func(q *heartbeatRequest) { q.MemberEpoch = epoch }).ErrorCode
}

func (r *reader) beat() *reader {
	resp := r.send(nil)
	require.Zero(r.w.t, resp.ErrorCode, deref(resp.ErrorMessage))
	r.learn(resp)
	return r
}

func (r *reader) learn(resp *heartbeatResp) {
	r.epoch, r.full = resp.MemberEpoch, false
	if resp.Assignment == nil {
		return
	}
	r.owned = nil
	for _, t := range resp.Assignment.Topics {
		name, _ := r.w.topics.Name(t.TopicID)
		for _, p := range t.Partitions {
			r.owned = append(r.owned, TopicPartition{name, p})
		}
	}
	slices.SortFunc(r.owned, TopicPartition.Compare)
}

func (r *reader) commitRequest(version int16, epoch int32, tp TopicPartition, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{
		Version: version, Group: "g", MemberID: r.id, Generation: epoch, RetentionTimeMillis: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: tp.Topic, TopicID: topicID(tp.Topic), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: tp.Partition, Offset: offset}},
		}},
	}
}

func commitCode(resp kmsg.Response) int16 {
	return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (r *reader) commit(version int16, epoch int32, tp TopicPartition) int16 {
	return commitCode(r.w.call(r.commitRequest(version, epoch, tp, 1)))
}

func (r *reader) joinRequest() *kmsg.JoinGroupRequest {
	if r.eager {
		r.owned = nil
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: r.topics}
	for _, tp := range r.owned {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
	}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", MemberID: r.id, InstanceID: optional(r.instance), ProtocolType: consumerProtocolType,
		SessionTimeoutMillis: int32(testSession.Milliseconds()), RebalanceTimeoutMillis: int32(testRebalance.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "sticky", Metadata: sub.AppendTo(nil)}},
	}
}

// syncRequest follows a join. A leader spreads "apples" over the members, and withholds the partitions
// that another member still owns.
func (r *reader) syncRequest(joined *kmsg.JoinGroupResponse) *kmsg.SyncGroupRequest {
	r.id, r.epoch = joined.MemberID, joined.Generation
	q := &kmsg.SyncGroupRequest{Version: 5, Group: "g", MemberID: r.id, Generation: r.epoch, InstanceID: optional(r.instance)}
	owners := map[int32]string{}
	for _, m := range joined.Members {
		var sub kmsg.ConsumerMemberMetadata
		require.NoError(r.w.t, sub.ReadFrom(m.ProtocolMetadata))
		for _, t := range sub.OwnedPartitions {
			owners[t.Partitions[0]] = m.MemberID
		}
	}
	for i, m := range joined.Members {
		t := kmsg.ConsumerMemberAssignmentTopic{Topic: "apples"}
		for p := int32(i); p < r.w.topics["apples"]; p += int32(len(joined.Members)) {
			if owners[p] == "" || owners[p] == m.MemberID {
				t.Partitions = append(t.Partitions, p)
			}
		}
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{t}}
		q.GroupAssignment = append(q.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	return q
}

// synced takes an assignment. It reports whether the reader has revoked partitions and must rejoin.
func (r *reader) synced(resp *kmsg.SyncGroupResponse) bool {
	before := r.owned
	r.owned = (&group{protocolType: consumerProtocolType}).owned(&member{assignment: resp.MemberAssignment})
	return slices.ContainsFunc(before, func(tp TopicPartition) bool { return !slices.Contains(r.owned, tp) })
}

func (r *reader) classicBeat() *kmsg.HeartbeatRequest {
	return &kmsg.HeartbeatRequest{Version: 4, Group: "g", MemberID: r.id, Generation: r.epoch, InstanceID: optional(r.instance)}
}

// join sends JoinGroup, which must be answered immediately.
func (r *reader) join() *kmsg.JoinGroupResponse {
	joined := r.w.call(r.joinRequest()).(*kmsg.JoinGroupResponse)
	if joined.ErrorCode == codeMemberIDRequired {
		r.id = joined.MemberID
		return r.join()
	}
	return joined
}

func (r *reader) rejoin() *reader {
	joined := r.join()
	require.Zero(r.w.t, joined.ErrorCode)
	resp := r.w.call(r.syncRequest(joined)).(*kmsg.SyncGroupResponse)
	require.Zero(r.w.t, resp.ErrorCode)
	r.synced(resp)
	return r
}

// settleReaders lets readers heartbeat until the group is stable, and returns how many partitions each owns.
func settleReaders(readers ...*reader) (counts []int) {
	for range 3 {
		for _, r := range readers {
			r.beat()
			requireOneOwner(r.w.t, readers)
		}
	}
	for _, r := range readers {
		counts = append(counts, len(r.owned))
	}
	require.Equal(readers[0].w.t, Stable, readers[0].w.c.groups["g"].state)
	return counts
}

// requireOneOwner checks R25 as the clients see it, and returns the owned partitions.
func requireOneOwner(t require.TestingT, readers []*reader) []TopicPartition {
	owners := map[TopicPartition]string{}
	for _, r := range readers {
		for _, tp := range r.owned {
			if other, taken := owners[tp]; taken {
				require.Failf(t, "R25", "%v is owned by %q and %q", tp, other, r.id)
			}
			owners[tp] = r.id
		}
	}
	return slices.Collect(maps.Keys(owners))
}
