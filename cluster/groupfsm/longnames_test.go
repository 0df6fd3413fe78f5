package groupfsm

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func longJoin(change func(*kmsg.JoinGroupRequest)) *kmsg.JoinGroupRequest {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.ProtocolType, r.InstanceID = 9, "g", "connect", new("i")
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 10_000, 10_000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: []byte("m")}}
	change(r)
	return r
}

// Goal: a string that a record cannot hold is rejected, and the longest one that it can hold
// survives a replay. A length of 65,537 would wrap to 1 and name another group.
func TestJoinRejectsStringsThatRecordsCannotHold(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set  func(r *kmsg.JoinGroupRequest, s string)
		code int16
	}{
		"group":         {func(r *kmsg.JoinGroupRequest, s string) { r.Group = s }, codeInvalidGroupID},
		"instance":      {func(r *kmsg.JoinGroupRequest, s string) { r.InstanceID = &s }, codeInvalidRequest},
		"protocol type": {func(r *kmsg.JoinGroupRequest, s string) { r.ProtocolType = s }, codeInvalidRequest},
		"protocol":      {func(r *kmsg.JoinGroupRequest, s string) { r.Protocols[0].Name = s }, codeInvalidRequest},
	} {
		w := newWorld(t, Config{InitialRebalanceDelay: -1})
		for _, n := range []int{maxStringBytes + 1, 1<<16 + 1} {
			token := w.ask("a", longJoin(func(r *kmsg.JoinGroupRequest) { c.set(r, strings.Repeat("x", n)) }))
			require.Equal(t, c.code, w.answers[token].(*kmsg.JoinGroupResponse).ErrorCode, name)
		}
		require.Empty(t, w.c.Groups(), name)
		joinAndSync(t, w, "a", longJoin(func(r *kmsg.JoinGroupRequest) { c.set(r, strings.Repeat("x", maxStringBytes)) }))
	}
}

// Goal: the longest client id still gives a member id that can be stored and sent.
func TestMemberIDOfALongClientID(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{InitialRebalanceDelay: -1})
	id := joinAndSync(t, w, strings.Repeat("é", maxStringBytes/2), longJoin(func(r *kmsg.JoinGroupRequest) { r.Version, r.InstanceID = 3, nil }))
	require.True(t, utf8.ValidString(id))
}

// joinAndSync makes a stable group of one member, checks that the log has it, and returns its id.
func joinAndSync(t *testing.T, w *world, client string, join *kmsg.JoinGroupRequest) string {
	t.Helper()
	token := w.ask(client, join)
	w.advance(0)
	joined := w.answers[token].(*kmsg.JoinGroupResponse)
	require.Zero(t, joined.ErrorCode)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Version, sync.Group, sync.MemberID, sync.Generation = 4, join.Group, joined.MemberID, joined.Generation
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: []byte("a")}}
	require.Zero(t, w.answers[w.ask(client, sync)].(*kmsg.SyncGroupResponse).ErrorCode)
	w.checkReplay()
	require.Equal(t, joined.MemberID, w.replayed().Metadata(join.Group).Leader)
	return joined.MemberID
}

// Goal: a commit is either stored or rejected, whatever the length of its group and metadata.
func TestCommitRejectsStringsThatRecordsCannotHold(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		group, metadata int
		code            int16
	}{
		{maxStringBytes, maxStringBytes, codeNone},
		{maxStringBytes + 1, 0, codeInvalidGroupID},
		{1<<16 + 1, 0, codeInvalidGroupID},
		{1, maxStringBytes + 1, codeOffsetMetadataTooLarge},
	} {
		w := newWorld(t, Config{MaxMetadataBytes: 1 << 20})
		group, metadata := strings.Repeat("g", c.group), strings.Repeat("m", c.metadata)
		plain := kmsg.NewPtrOffsetCommitRequest()
		plain.Version, plain.Group, plain.Generation = 9, group, -1
		plain.Topics = []kmsg.OffsetCommitRequestTopic{{
			Topic: "apples", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0, Offset: 5, Metadata: &metadata}},
		}}
		require.Equal(t, c.code, w.answers[w.ask("a", plain)].(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		txn := kmsg.NewPtrTxnOffsetCommitRequest()
		txn.Version, txn.Group, txn.Generation, txn.ProducerID = 3, group, -1, 7
		txn.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "apples", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 1, Offset: 5, Metadata: &metadata}},
		}}
		require.Equal(t, c.code, w.answers[w.ask("a", txn)].(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		w.marker(7, true)
		if c.code != codeNone {
			require.Empty(t, w.replayed().Groups())
			continue
		}
		require.Len(t, w.replayed().Offsets(group), 2)
	}
}
