package groupfsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var apple0 = TopicPartition{"apples", 0}

// revoking returns a member that has been told to revoke a partition, that partition, and a member that waits for it.
func revoking(w *world) (a, b *reader, moved TopicPartition) {
	a = w.reader("a", "apples").beat()
	b = w.reader("b", "apples").beat()
	before := a.owned
	a.beat()
	require.Len(w.t, a.owned, 2)
	require.Empty(w.t, b.owned)
	return a, b, before[slices.IndexFunc(before, func(tp TopicPartition) bool { return !slices.Contains(a.owned, tp) })]
}

func TestHeartbeatErrorsChangeNothing(t *testing.T) {
	t.Parallel()
	type q = heartbeatRequest
	for name, c := range map[string]struct {
		change func(*q)
		code   int16
	}{
		"no group":            {func(r *q) { r.Group = "" }, codeInvalidRequest},
		"no member ID":        {func(r *q) { r.MemberID = "" }, codeInvalidRequest},
		"long member ID":      {func(r *q) { r.MemberID = strings.Repeat("x", 1<<15) }, codeInvalidRequest},
		"empty instance":      {func(r *q) { r.InstanceID = new("") }, codeInvalidRequest},
		"empty rack":          {func(r *q) { r.RackID = new("") }, codeInvalidRequest},
		"no timeout":          {func(r *q) { r.RebalanceTimeoutMillis = -1 }, codeInvalidRequest},
		"null partitions":     {func(r *q) { r.Topics = nil }, codeInvalidRequest},
		"partitions":          {func(r *q) { r.Topics = claims{{}} }, codeInvalidRequest},
		"no subscription":     {func(r *q) { r.SubscribedTopicNames = nil }, codeInvalidRequest},
		"away but dynamic":    {func(r *q) { r.MemberEpoch = -2 }, codeInvalidRequest},
		"epoch -3":            {func(r *q) { r.MemberEpoch = -3 }, codeInvalidRequest},
		"assignor":            {func(r *q) { r.ServerAssignor = new("none") }, codeUnsupportedAssignor},
		"unknown group":       {func(r *q) { r.Group, r.MemberEpoch = "other", 1 }, codeGroupIDNotFound},
		"full":                {func(r *q) { r.MemberID = "b" }, codeGroupMaxSizeReached},
		"unknown member":      {func(r *q) { r.MemberID, r.MemberEpoch = "b", 2 }, codeUnknownMemberID},
		"later epoch":         {func(r *q) { r.MemberEpoch = 3 }, codeFencedMemberEpoch},
		"earlier epoch":       {func(r *q) { r.MemberEpoch = 1 }, codeFencedMemberEpoch},
		"invalid expression":  {func(r *q) { r.SubscribedTopicRegex = new("(") }, codeInvalidRegex},
		"costly expression":   {func(r *q) { r.SubscribedTopicRegex = new("(.*){1000}") }, codeInvalidRegex},
		"large expression":    {func(r *q) { r.SubscribedTopicRegex = new(strings.Repeat("a{1000}", 17)) }, codeInvalidRegex},
		"instance in use":     {func(r *q) { r.MemberID, r.InstanceID = "b", new("i") }, codeUnreleasedInstanceID},
		"instance of another": {func(r *q) { r.MemberID, r.InstanceID, r.MemberEpoch = "b", new("i"), 2 }, codeFencedInstanceID},
		"unknown instance":    {func(r *q) { r.InstanceID, r.MemberEpoch = new("j"), 2 }, codeUnknownMemberID},
	} {
		w := newConsumerWorld(t, Settings{MaxSize: 1})
		(&reader{w: w, id: "a", instance: "i", topics: []string{"apples"}}).beat()
		records := len(w.log)
		require.Equal(t, c.code, w.reader("a", "apples").send(c.change).ErrorCode, name)
		require.True(t, w.confirmed[w.tokens], name)
		require.Len(t, w.log, records, name)
	}
}

func TestR25MembersComeAndGo(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	w.topics["apples"] = 10
	var all []*reader
	for i := range 10 {
		all = append(all, w.reader(fmt.Sprint(i), "apples").beat())
		settleReaders(all...)
		require.Len(t, requireOneOwner(t, all), 10)
	}
	require.Equal(t, slices.Repeat([]int{1}, 10), settleReaders(all...))
	for ; len(all) > 1; all = all[1:] {
		require.Zero(t, all[0].leave(epochLeave))
		require.Equal(t, codeUnknownMemberID, all[0].leave(epochLeave), "the response was lost")
		settleReaders(all[1:]...)
		require.Len(t, requireOneOwner(t, all[1:]), 10)
	}
	require.Zero(t, all[0].leave(epochLeave))
	logged := w.state.consumerGroup("g")
	require.Equal(t, logged.epoch.Epoch, logged.target.Epoch)
}

func TestR25RevocationAcrossFailovers(t *testing.T) {
	t.Parallel()
	for _, confirms := range []bool{true, false} {
		w := newConsumerWorld(t, Settings{})
		a, b, moved := revoking(w)
		failover := func() { w.failoverCompacted(false, func() bool { return true }) }
		failover()
		require.Equal(t, int32(2), a.send(func(q *heartbeatRequest) { q.Topics = nil }).MemberEpoch)
		require.Equal(t, int32(2), a.send(func(q *heartbeatRequest) { q.Topics[0].Partitions[0] = moved.Partition }).MemberEpoch)
		w.advance(testRebalance - time.Millisecond)
		require.Empty(t, b.beat().owned)
		if confirms {
			require.Equal(t, int32(3), a.beat().epoch)
			failover()
			w.advance(testRebalance)
			require.Equal(t, []TopicPartition{moved}, b.beat().owned)
			continue
		}
		w.advance(time.Millisecond)
		require.Len(t, b.beat().owned, 3)
		require.Equal(t, codeUnknownMemberID, a.send(nil).ErrorCode)
	}
}

func TestDeadMembersPartitionsMoveAtItsSessionsEnd(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a, b, _ := revoking(w)
	settleReaders(a, b)
	end := w.nowMs + testSession.Milliseconds()
	for w.advance(time.Second); ; {
		resp := a.send(nil)
		if a.learn(resp); len(a.owned) == 3 {
			break
		}
		w.advance(time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond)
	}
	require.InDelta(t, end+shortIntervalMs/2, w.nowMs, shortIntervalMs/2)
}

func TestLostResponses(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	w.reader("a", "apples").send(nil)
	a, b, moved := revoking(w)
	a.send(nil) // its confirmation raises its epoch
	require.Equal(t, codeFencedMemberEpoch, a.send(func(q *heartbeatRequest) { q.Topics = nil }).ErrorCode)
	require.Equal(t, codeFencedMemberEpoch, a.send(func(q *heartbeatRequest) { q.Topics[0].Partitions[0] = moved.Partition }).ErrorCode)
	require.Equal(t, int32(3), a.beat().epoch)

	require.NotNil(t, b.send(nil).Assignment) // it gets the partition at the same epoch
	require.False(t, w.confirmed[w.tokens], "the append proves the leadership")
	require.Empty(t, b.beat().owned)
	w.advance(repeatAssignmentMs * time.Millisecond)
	require.Len(t, b.beat().owned, 1)
	require.True(t, w.confirmed[w.tokens])
	w.advance(repeatAssignmentMs * time.Millisecond)
	require.Nil(t, b.send(nil).Assignment)
	require.False(t, w.confirmed[w.tokens])
	b.full = true
	require.NotNil(t, b.send(nil).Assignment)
	require.True(t, w.confirmed[w.tokens])
}

func TestStaticMembers(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{MaxSize: 2})
	static := func(id string) *reader { return &reader{w: w, id: id, instance: "i", topics: []string{"bananas"}} }
	a, b := static("a").beat(), w.reader("b", "bananas").beat()
	settleReaders(a, b)
	require.Zero(t, a.leave(epochAway))
	w.advance(testSession - time.Second)
	require.Len(t, b.beat().owned, 1)
	heir := static("heir").beat()
	require.Equal(t, a.owned, heir.owned)
	require.Equal(t, a.epoch, heir.epoch)
	require.Equal(t, codeFencedInstanceID, a.send(nil).ErrorCode)

	require.Zero(t, heir.leave(epochAway))
	w.advance(time.Second)
	b.beat()
	w.advance(testSession - time.Second)
	require.Len(t, b.beat().owned, 2)

	last := static("last").beat()
	w.call(&kmsg.LeaveGroupRequest{Version: 5, Group: "g", Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("i")}}})
	require.Equal(t, codeUnknownMemberID, last.send(nil).ErrorCode)
}

func TestTopicChanges(t *testing.T) {
	t.Parallel()
	for _, regex := range []string{"", `d.*|apple|cherries`, `\Qdates`} {
		w := newConsumerWorld(t, Settings{})
		a := w.reader("a", "dates")
		if w.mayDescribe = func(topic string) bool { return topic != "cherries" }; regex != "" {
			a.topics, a.regex = nil, &regex
		}
		for _, partitions := range []int{0, 2, 4, 0, 1} {
			if w.topics["dates"] = int32(partitions); partitions == 0 {
				delete(w.topics, "dates")
			}
			w.advance(time.Second)
			require.Equal(t, []int{partitions}, settleReaders(a), regex)
		}
		a.leave(epochLeave)
		require.Empty(t, w.state.consumerGroup("g").regexes)
		require.Zero(t, w.c.Size())
	}
}

func TestAssignmentIntervalAndAssignorChange(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{AssignmentInterval: time.Second})
	a := w.reader("a", "apples", "bananas").beat()
	require.Len(t, a.owned, 5, "the first target is computed immediately")
	a.topics, a.full = []string{"bananas"}, true
	require.Len(t, a.beat().owned, 2, "revoked before the next target")
	require.Equal(t, int32(2), a.beat().epoch)
	require.Equal(t, Assigning, w.c.groups["g"].state)
	w.advance(time.Second)
	require.Equal(t, int32(3), a.beat().epoch)
	w.advance(time.Second)
	require.Equal(t, int32(4), a.send(func(q *heartbeatRequest) { q.ServerAssignor = new("range") }).MemberEpoch)
}

func TestUnknownMemberState(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a := w.reader("a", "apples").beat()
	w.replay(Effects{Records: []Record{consumerRecord("g", "a", &currentValue{Epoch: a.epoch, State: 127})}})
	w.failover(false)
	require.Equal(t, codeFencedMemberEpoch, a.send(nil).ErrorCode)
	a.owned = nil
	require.Len(t, a.beat().owned, 3)
}

func TestCommitsToConsumerGroups(t *testing.T) {
	t.Parallel()
	for _, v := range []int16{2, 8, 9, 10} {
		w := newConsumerWorld(t, Settings{})
		admin := w.reader("")
		require.Equal(t, codeIllegalGeneration, admin.commit(v, 1, apple0))
		require.Zero(t, admin.commit(v, -1, apple0))
		a, b, moved := revoking(w)
		require.Equal(t, codeUnknownMemberID, admin.commit(v, -1, apple0))
		require.Equal(t, codeUnknownMemberID, w.reader("c").commit(v, 2, apple0))
		if v < epochCommitVersion {
			require.Equal(t, codeUnsupportedVersion, a.commit(v, a.epoch, apple0))
			continue
		}
		require.Zero(t, a.commit(v, 2, moved))
		settleReaders(a, b)
		require.Zero(t, a.commit(v, 3, moved))
		require.Zero(t, a.commit(v, 2, a.owned[0]))
		require.Equal(t, codeStaleMemberEpoch, a.commit(v, 2, moved))
		require.Equal(t, codeStaleMemberEpoch, b.commit(v, 2, moved))
		require.Equal(t, codeStaleMemberEpoch, a.commit(v, 4, a.owned[0]))
		for epoch, code := range map[int32]int16{2: codeStaleMemberEpoch, 3: codeNone} {
			resp := w.call(&kmsg.OffsetFetchRequest{Version: v, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberID: &a.id, MemberEpoch: epoch}}})
			require.Equal(t, code, resp.(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
		}
		w.advance(testSession - time.Second)
		require.Zero(t, a.commit(v, 3, moved))
		w.advance(time.Second)
		require.Equal(t, codeUnknownMemberID, a.commit(v, 3, moved), "a commit renews no session")
		require.Zero(t, admin.commit(v, -1, apple0))
	}
}

func TestTransactionalCommitsAndDeleteGroups(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a := w.reader("a", "apples").beat()
	commit := func(id string, epoch int32) int16 {
		return w.call(&kmsg.TxnOffsetCommitRequest{
			Version: 4, Group: "g", ProducerID: 7, MemberID: id, Generation: epoch,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "apples", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}},
		}).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	}
	remove := func() int16 {
		return w.call(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode
	}
	require.Equal(t, []int16{codeIllegalGeneration, codeUnknownMemberID, 0, 0}, []int16{commit("a", 1), commit("b", 2), commit("", -1), commit("a", 2)})
	require.True(t, w.state.Unstable("g", apple0))
	require.Equal(t, codeNonEmptyGroup, remove())
	a.leave(epochLeave)
	require.Zero(t, remove())
	w.marker(7, true)
	require.Empty(t, w.c.Groups())
}

func TestConsumerGroupExpiry(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{SessionTimeout: 1000 * time.Hour})
	after := func(d time.Duration) []TopicPartition {
		w.advance(d)
		w.failover(false)
		w.cleanup()
		return w.state.Offsets("g")
	}
	a := w.reader("a", "apples").beat()
	a.commit(9, a.epoch, apple0)
	a.commit(9, a.epoch, TopicPartition{"bananas", 0})
	require.Equal(t, []TopicPartition{apple0}, after(w.cfg.OffsetsRetention))
	a.leave(epochLeave)
	require.Len(t, after(w.cfg.OffsetsRetention-time.Second), 1, "retention starts when the group becomes empty")
	require.Empty(t, after(time.Second))
	require.Empty(t, w.c.Groups())

	w.reader("a", "apples").beat().leave(epochLeave)
	after(keepEmptyConsumerGroup - time.Second)
	require.Equal(t, codeUnknownMemberID, a.send(nil).ErrorCode)
	after(time.Second)
	require.Empty(t, w.c.Groups())
}

func TestWaitingHeartbeatsAndCommitsShareOneAppend(t *testing.T) {
	t.Parallel()
	for outcome, code := range map[int16]int16{codeNone: codeNone, codeUnknownServerError: codeCoordinatorNotAvailable} {
		w := newConsumerWorld(t, Settings{})
		a := w.reader("a", "apples").beat()
		w.hold = true
		w.ask("client", a.commitRequest(9, a.epoch, apple0, 0))
		a.beat() // needs no turn
		appends := w.appends
		var joins, commits []uint64
		for i := range 100 {
			joins = append(joins, w.ask("client", w.reader(fmt.Sprint(i), "apples").request()))
			commits = append(commits, w.ask("client", a.commitRequest(9, a.epoch, apple0, int64(i+1))))
		}
		w.settle("g", codeNone)
		require.Len(t, w.waiting, 200)
		w.settle("g", outcome)
		require.Equal(t, appends+1, w.appends)
		for i := range joins {
			require.Equal(t, code, w.answers[joins[i]].(*heartbeatResp).ErrorCode)
			require.Equal(t, code, commitCode(w.answers[commits[i]]))
		}
		o, _ := w.state.Offset("g", apple0)
		require.Equal(t, map[bool]int64{true: 100}[code == codeNone], o.Offset)
		require.Len(t, w.c.groups["g"].consumer.members, int(o.Offset)+1)
	}
}

func TestIdleHeartbeatAllocatesOnlyItsResponse(t *testing.T) {
	w := newConsumerWorld(t, Settings{})
	q := w.reader("a", "apples").beat().beat().request()
	q.Topics = nil
	call, done := Call{NowMs: w.nowMs, ClientID: "client", ClientHost: "/10.0.0.1"}, false
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, done = w.c.Arrive(call, q) }), 2.0)
	require.True(t, done)
}

func TestDescribeAndInspectConsumerGroups(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	_, _, moved := revoking(w)
	groups := w.call(&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g", "other", ""}}).(*kmsg.ConsumerGroupDescribeResponse).Groups
	require.Equal(t, []int16{0, codeGroupIDNotFound, codeInvalidGroupID}, []int16{groups[0].ErrorCode, groups[1].ErrorCode, groups[2].ErrorCode})
	require.Equal(t, "Reconciling", groups[0].State)
	require.Empty(t, groups[0].Members[1].Assignment.TopicPartitions)
	require.Equal(t, []int32{moved.Partition}, groups[0].Members[1].TargetAssignment.TopicPartitions[0].Partitions)

	facts, _ := w.c.Inspect("g", w.nowMs)
	require.Equal(t, []MemberState{MemberRevoking, MemberWaiting}, []MemberState{facts.Members[0].State, facts.Members[1].State})
	require.Equal(t, []TopicPartition{moved}, facts.Members[0].Revoking)
	require.Len(t, facts.History, 2)
}

func TestGrowthPredictsASubscriptionsSize(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a := w.reader("a", "apples")
	require.Greater(t, w.c.Growth(a.request()), int64(consumerBytes))
	require.Zero(t, w.c.Growth(a.beat().request()))
	a.topics, a.full = []string{"apples", "bananas"}, true
	want := w.c.Size() + w.c.Growth(a.request())
	a.beat()
	require.Equal(t, want, w.c.Size())
}

func TestNewLeaderWithOldMetadataRevokesNothing(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a := w.reader("a", "bananas").beat()
	old := w.reader("", "apples").rejoin()
	a.beat()
	delete(w.topics, "apples")
	w.failover(false)
	records := len(w.log)
	a.beat()
	require.Equal(t, codeCoordinatorLoading, old.join().ErrorCode)
	sync := old.syncRequest(&kmsg.JoinGroupResponse{MemberID: old.id, Generation: old.epoch})
	require.Equal(t, codeRebalanceInProgress, w.call(sync).(*kmsg.SyncGroupResponse).ErrorCode)
	require.Len(t, w.log, records)
}
