package groupfsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAlarmMovesWithoutNewTimers(t *testing.T) {
	var a alarm
	require.True(t, a.set(100))
	require.False(t, a.set(150), "later needs no timer")
	due, again := a.fired(100, 100)
	require.False(t, due)
	require.True(t, again)
	require.Equal(t, int64(150), a.armedMs)
	require.True(t, a.set(120), "earlier needs one")
	due, again = a.fired(150, 150)
	require.False(t, due || again, "superseded")
	due, _ = a.fired(120, 120)
	require.True(t, due)
	due, again = a.fired(120, 121)
	require.False(t, due || again, "fires once")
	require.True(t, a.set(200))
	a.stop()
	due, again = a.fired(200, 200)
	require.False(t, due || again, "stopped")
}

func TestConfigDefaultsAndValidation(t *testing.T) {
	var c Config
	c.EnsureDefaults()
	require.NoError(t, c.Validate())
	require.Equal(t, 3*time.Second, c.InitialRebalanceDelay)
	require.Equal(t, 6*time.Second, c.MinSessionTimeout)
	require.Equal(t, 30*time.Minute, c.MaxSessionTimeout)
	require.Equal(t, 4096, c.MaxMetadataBytes)
	require.Equal(t, 7*24*time.Hour, c.OffsetsRetention)
	for _, bad := range []Config{
		{MinSessionTimeout: -1},
		{MinSessionTimeout: time.Hour, MaxSessionTimeout: time.Minute},
		{MaxGroupSize: -1},
		{MaxMetadataBytes: -1},
		{OffsetsRetention: -1},
	} {
		bad.EnsureDefaults()
		require.Error(t, bad.Validate(), "%+v", bad)
	}
}

// groupRequests has one filled request of each API, at a version.
func groupRequests(version int16) []kmsg.Request {
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1}}}}
	txn := kmsg.NewPtrTxnOffsetCommitRequest()
	txn.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 1}}}}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{1}}}
	fetch.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "g"}}
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{"g"}
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"g"}
	reqs := []kmsg.Request{
		kmsg.NewPtrJoinGroupRequest(), kmsg.NewPtrSyncGroupRequest(), kmsg.NewPtrHeartbeatRequest(),
		kmsg.NewPtrLeaveGroupRequest(), commit, txn, fetch, describe, kmsg.NewPtrListGroupsRequest(), del,
		kmsg.NewPtrOffsetDeleteRequest(),
	}
	for _, r := range reqs {
		r.SetVersion(min(version, r.MaxVersion()))
	}
	return reqs
}

// TestErrorResponseCarriesTheCode checks that at every version the code is in
// the encoded answer of every API: a client cannot miss it.
func TestErrorResponseCarriesTheCode(t *testing.T) {
	const code = 16
	for version := range int16(11) {
		for _, req := range groupRequests(version) {
			if req.Key() == 9 && version == 0 || req.Key() == 8 && version < 2 { // not served
				continue
			}
			resp := ErrorResponse(req, code)
			require.Equal(t, req.GetVersion(), resp.GetVersion())
			again := req.ResponseKind()
			again.SetVersion(req.GetVersion())
			require.NoError(t, again.ReadFrom(resp.AppendTo(nil)), "%T v%d", req, version)
			require.Contains(t, fmt.Sprintf("%+v", flatten(again)), "ErrorCode:16", "%T v%d", req, version)
		}
	}
	api := kmsg.NewPtrApiVersionsRequest()
	require.Nil(t, ErrorResponse(api, code), "an empty response would report success")
}

// flatten turns a response into a value that prints without pointers.
func flatten(resp kmsg.Response) any {
	switch r := resp.(type) {
	case *kmsg.OffsetFetchResponse:
		return []any{r.ErrorCode == 0, fmt.Sprintf("ErrorCode:%d", r.ErrorCode), r.Topics, r.Groups}
	default:
		return resp
	}
}

// TestDecideAnswersForeignRequests: nothing goes unanswered.
func TestDecideAnswersForeignRequests(t *testing.T) {
	w := newWorld(t, Config{})
	token := w.ask("a", kmsg.NewPtrApiVersionsRequest())
	require.Contains(t, w.answers, token)
	r := kmsg.NewPtrDeleteGroupsRequest()
	r.Groups = []string{"a", "b"}
	token = w.ask("a", r)
	require.Contains(t, w.answers, token)
}

func TestSplitAndMerge(t *testing.T) {
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version = 8
	fetch.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "a"}, {Group: "b"}}
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{"a", "b"}
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"a", "b"}
	for _, req := range []kmsg.Request{fetch, describe, del} {
		_, ok := GroupOf(req)
		require.False(t, ok)
		parts := Split(req)
		require.Len(t, parts, 2)
		var answers []kmsg.Response
		for i, want := range []string{"a", "b"} {
			group, ok := GroupOf(parts[i])
			require.True(t, ok)
			require.Equal(t, want, group)
			answers = append(answers, ErrorResponse(parts[i], 15))
		}
		require.Equal(t, ErrorResponse(req, 15), Merge(req, answers))
	}
	list := kmsg.NewPtrListGroupsRequest()
	require.Equal(t, []kmsg.Request{list}, Split(list))
	a, b := kmsg.NewPtrListGroupsResponse(), kmsg.NewPtrListGroupsResponse()
	a.Groups = []kmsg.ListGroupsResponseGroup{{Group: "x"}}
	b.ErrorCode = 14
	merged := Merge(list, []kmsg.Response{a, b}).(*kmsg.ListGroupsResponse)
	require.Len(t, merged.Groups, 1)
	require.Equal(t, int16(14), merged.ErrorCode)
	join := kmsg.NewPtrJoinGroupRequest()
	require.Equal(t, join.Key(), Merge(join, nil).Key())
	fetch.Version = 7
	require.Len(t, Split(fetch), 1)
}

// Goal: an answer cannot be made large by naming one group again and again. What is asked of
// a group piece by piece is still answered.
func TestAGroupNamedAgainIsOnePart(t *testing.T) {
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{"a", "b", "a", "a"}
	require.Len(t, Split(describe), 2)
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version = 8
	some := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}
	fetch.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "a", Topics: some}, {Group: "a"}, {Group: "a"}, {Group: "a", Topics: some}}
	require.Len(t, Split(fetch), 3)
}

// TestDeletingManyOffsetsTakesSeveralAppends: no batch outgrows the log's
// limit, the group is busy until the last, and the answer comes then.
func TestDeletingManyOffsetsTakesSeveralAppends(t *testing.T) {
	w := newWorld(t, Config{})
	w.topics["wide"] = 3 * maxTombstones
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group = 8, "g"
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = "wide"
	for p := range int32(2*maxTombstones + 1) {
		rp := kmsg.NewOffsetCommitRequestTopicPartition()
		rp.Partition, rp.Offset = p, int64(p)
		topic.Partitions = append(topic.Partitions, rp)
	}
	r.Topics = append(r.Topics, topic)
	w.ask("a", r)
	require.Len(t, w.state.Offsets("g"), 2*maxTombstones+1)

	w.hold = true
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"g"}
	token := w.ask("a", del)
	appends := 0
	for len(w.flight) > 0 {
		require.NotContains(t, w.answers, token)
		require.LessOrEqual(t, len(w.flight["g"].Records), maxTombstones)
		w.settle("g", codeNone)
		appends++
	}
	require.Equal(t, 3, appends)
	require.Equal(t, int16(0), w.answers[token].(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode)
	require.Empty(t, w.state.Groups())
	require.Empty(t, w.c.Groups())
	w.checkReplay()
}

// TestTopicIsCreatedAgain: nobody may begin in a new topic where a group was in the old
// one of that name, and the news that the old one is gone may come when the group has
// committed to the new one, or never. As long as this node's topics may be older than the
// commit, it does not say that there is none.
func TestTopicIsCreatedAgain(t *testing.T) {
	w := newWorld(t, Config{})
	apples := TopicPartition{Topic: "apples"}
	old := offsetRecord("g", apples, Offset{Offset: 7, LeaderEpoch: noEpoch, ExpireTimestampMs: noTimestamp, TopicID: topicID("zebras")})
	require.NoError(t, w.state.Replay(0, NoProducer, old.Key, old.Value))
	w.log = append(w.log, logged{Record: old, producer: NoProducer})
	ask := func(version int16, asked ...kmsg.OffsetFetchRequestGroupTopic) kmsg.OffsetFetchResponseGroup {
		r := kmsg.NewPtrOffsetFetchRequest()
		g := kmsg.NewOffsetFetchRequestGroup()
		r.Version, g.Group, g.Topics = version, "g", asked
		r.Groups = append(r.Groups, g)
		return w.answers[w.ask("a", r)].(*kmsg.OffsetFetchResponse).Groups[0]
	}
	fetch := func(asked ...kmsg.OffsetFetchRequestGroupTopic) int64 {
		return ask(10, asked...).Topics[0].Partitions[0].Offset
	}
	byName := kmsg.NewOffsetFetchRequestGroupTopic()
	byName.Topic, byName.Partitions = "apples", []int32{0}
	byID := kmsg.NewOffsetFetchRequestGroupTopic()
	byID.TopicID, byID.Partitions = topicID("apples"), []int32{0}
	require.Equal(t, noOffset, fetch(byID))
	require.Equal(t, codeCoordinatorLoading, ask(9, byName).ErrorCode)
	require.False(t, w.c.NeedsCleanup("g", w.nowMs))
	w.c.TopicsKnown()
	require.Equal(t, noOffset, fetch())
	require.Equal(t, noOffset, ask(9, byName).Topics[0].Partitions[0].Offset)
	require.True(t, w.c.NeedsCleanup("g", w.nowMs))

	remove := func() {
		w.turn("g", func() Effects { return w.c.RemoveTopics("g", []string{"apples"}, w.nowMs) })
	}
	w.turn("g", func() Effects { return w.c.Cleanup("g", w.nowMs) })
	require.Empty(t, w.state.Offsets("g"))
	r := kmsg.NewPtrOffsetCommitRequest()
	topic := kmsg.NewOffsetCommitRequestTopic()
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	r.Version, r.Group, r.Generation, topic.Topic, p.Offset = 9, "g", -1, "apples", 3
	topic.Partitions = append(topic.Partitions, p)
	r.Topics = append(r.Topics, topic)
	w.ask("a", r)
	remove()
	require.EqualValues(t, 3, fetch(byID))
	w.checkReplay()
}

// TestOverfullGroupRebalancesAfterFailover: group.max.size was lowered.
func TestOverfullGroupRebalancesAfterFailover(t *testing.T) {
	w := newWorld(t, Config{})
	meta := &Metadata{ProtocolType: "consumer", Generation: 3, Protocol: "range", Leader: "a"}
	for _, id := range []string{"a", "b", "c"} {
		meta.Members = append(meta.Members, Member{MemberID: id, SessionTimeoutMs: 6000, RebalanceTimeoutMs: 6000})
	}
	rec := groupRecord("g", meta)
	require.NoError(t, w.state.Replay(0, NoProducer, rec.Key, rec.Value))
	w.log = append(w.log, logged{Record: rec, producer: NoProducer})
	w.cfg.MaxGroupSize = 2
	w.failover(false)
	require.Equal(t, map[GroupState]int{PreparingRebalance: 1}, w.c.States())
	w.advance(7 * time.Second)
	require.Equal(t, map[GroupState]int{Empty: 1}, w.c.States())
	w.checkReplay()
}

// TestWriteErrorsAreMappedAsInKafka lists the mapping.
func TestWriteErrorsAreMappedAsInKafka(t *testing.T) {
	for code, want := range map[int16][2]int16{
		codeUnknownTopicOrPartition: {codeCoordinatorNotAvailable, codeCoordinatorNotAvailable},
		codeNotEnoughReplicas:       {codeCoordinatorNotAvailable, codeCoordinatorNotAvailable},
		codeNotEnoughReplicasAppend: {codeCoordinatorNotAvailable, codeCoordinatorNotAvailable},
		codeRequestTimedOut:         {codeCoordinatorNotAvailable, codeCoordinatorNotAvailable},
		codeNotLeaderOrFollower:     {codeNotCoordinator, codeNotCoordinator},
		codeKafkaStorageError:       {codeNotCoordinator, codeNotCoordinator},
		codeMessageTooLarge:         {codeUnknownServerError, codeInvalidCommitOffsetSize},
		codeRecordListTooLarge:      {codeUnknownServerError, codeInvalidCommitOffsetSize},
		codeInvalidFetchSize:        {codeUnknownServerError, codeInvalidCommitOffsetSize},
		codeUnknownServerError:      {codeUnknownServerError, codeUnknownServerError},
	} {
		require.Equal(t, want, [2]int16{groupWriteError(code), offsetWriteError(code)}, "code %d", code)
	}
}

// TestCommitsKeepTheirOwnExpiryAndTopic: what old clients ask for is not lost with the id.
func TestCommitsKeepTheirOwnExpiryAndTopic(t *testing.T) {
	want := Offset{Offset: 7, LeaderEpoch: 3, CommitTimestampMs: 5, ExpireTimestampMs: 1 << 40, TopicID: topicID("apples")}
	got, err := readOffsetValue(offsetRecord("g", TopicPartition{Topic: "apples"}, want).Value)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// Goal: metadata that a Java client may commit may be committed by all, whatever it is written in.
func TestMetadataIsMeasuredAsInJava(t *testing.T) {
	for s, want := range map[string]int{"": 0, "abc": 3, "Größe": 5, "記録": 2, "🎉!": 3, "\xff": 1} {
		require.Equal(t, want, javaLen(s), s)
	}
}
