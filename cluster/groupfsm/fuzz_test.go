package groupfsm

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sampleState has something of everything a state can hold.
func sampleState(t require.TestingT) *State {
	s := NewState()
	member := Member{
		MemberID: "m-1", InstanceID: new("i"), ClientID: "c", ClientHost: "/h",
		RebalanceTimeoutMs: 60000, SessionTimeoutMs: 10000, Subscription: []byte("sub"), Assignment: []byte("asg"),
	}
	meta := &Metadata{
		ProtocolType: "consumer", Generation: 7, Protocol: "range", Leader: "m-1", StateTimestampMs: 99,
		Members: []Member{member, {MemberID: "m-2"}},
	}
	tp := TopicPartition{"apples", 3}
	o := Offset{Offset: 42, LeaderEpoch: 5, Metadata: "meta", CommitTimestampMs: 77, ExpireTimestampMs: noTimestamp}
	withID, expiring := o, o
	withID.TopicID = topicID("apples")
	expiring.ExpireTimestampMs, expiring.LeaderEpoch = 1234, noEpoch
	for i, r := range []Record{
		groupRecord("g", meta),
		groupRecord("empty", &Metadata{ProtocolType: "connect", Generation: 2, StateTimestampMs: 5}),
		offsetRecord("g", tp, o),
		offsetRecord("g", TopicPartition{"apples", 1}, withID),
		offsetRecord("simple", TopicPartition{"bananas", 0}, expiring),
	} {
		require.NoError(t, s.Replay(int64(i), NoProducer, r.Key, r.Value))
	}
	r := offsetRecord("txn", tp, o)
	require.NoError(t, s.Replay(5, 1001, r.Key, r.Value))
	require.Equal(t, meta, s.Metadata("g"), "a record keeps all of a generation")
	have, _ := s.Offset("g", TopicPartition{"apples", 1})
	withID.RecordOffset = 3
	require.Equal(t, withID, have)
	have, _ = s.Offset("simple", TopicPartition{"bananas", 0})
	expiring.RecordOffset = 4
	require.Equal(t, expiring, have)
	return s
}

func TestMarkerCommitsWhatATransactionWrote(t *testing.T) {
	s := sampleState(t)
	require.True(t, s.Unstable("txn", TopicPartition{"apples", 3}))
	s.ReplayMarker(6, 1001, true)
	require.False(t, s.Unstable("txn", TopicPartition{"apples", 3}))
	o, ok := s.Offset("txn", TopicPartition{"apples", 3})
	require.True(t, ok)
	require.Equal(t, int64(42), o.Offset)
}

// TestReplayReadsOldVersions checks every version of values that Kafka ever
// wrote, encoded by kmsg.
func TestReplayReadsOldVersions(t *testing.T) {
	for version := range int16(5) {
		s := NewState()
		k := kmsg.OffsetCommitKey{Version: version % 2, Group: "g", Topic: "t", Partition: 1}
		v := kmsg.NewOffsetCommitValue()
		v.Version, v.Offset, v.LeaderEpoch, v.Metadata, v.CommitTimestamp, v.ExpireTimestamp = version, 9, 3, "m", 8, 10
		require.NoError(t, s.Replay(0, NoProducer, k.AppendTo(nil), v.AppendTo(nil)))
		o, ok := s.Offset("g", TopicPartition{"t", 1})
		require.True(t, ok)
		want := Offset{Offset: 9, LeaderEpoch: -1, Metadata: "m", CommitTimestampMs: 8, ExpireTimestampMs: -1}
		if version >= 3 {
			want.LeaderEpoch = 3
		}
		if version == 1 {
			want.ExpireTimestampMs = 10
		}
		require.Equal(t, want, o, "offset value v%d", version)

		gk := kmsg.GroupMetadataKey{Version: 2, Group: "g"}
		gv := kmsg.NewGroupMetadataValue()
		gv.Version, gv.ProtocolType, gv.Generation, gv.CurrentStateTimestamp = version, "consumer", 4, 6
		gv.Protocol, gv.Leader = new("range"), new("m")
		m := kmsg.NewGroupMetadataValueMember()
		m.MemberID, m.SessionTimeoutMillis, m.RebalanceTimeoutMillis = "m", 10, 20
		gv.Members = append(gv.Members, m)
		require.NoError(t, s.Replay(1, NoProducer, gk.AppendTo(nil), gv.AppendTo(nil)))
		meta := s.Metadata("g")
		require.Equal(t, int32(4), meta.Generation)
		require.Equal(t, map[bool]int32{true: 20, false: 10}[version >= 1], meta.Members[0].RebalanceTimeoutMs)
		require.Equal(t, map[bool]int64{true: 6, false: -1}[version >= 2], meta.StateTimestampMs)
	}
}

func TestReplaySkipsWhatItCannotRead(t *testing.T) {
	s := sampleState(t)
	before := sampleState(t)
	gk, ok := groupKey("g"), offsetKey("g", TopicPartition{"apples", 3})
	for i, c := range []struct {
		key, value []byte
		unknown    bool
	}{
		{key: nil, value: nil},
		{key: []byte{0}, value: nil},
		{key: []byte{0, 9, 1}, value: []byte{0, 0}, unknown: true},
		{key: []byte{0, 3, 1}, value: []byte{0, 0}},
		{key: gk[:4], value: nil},
		{key: ok[:5], value: nil},
		{key: gk, value: []byte{0}},
		{key: gk, value: []byte{0, 9, 0}},
		{key: gk, value: []byte{0, 3, 0}},
		{key: ok, value: []byte{0, 9, 0}},
		{key: ok, value: []byte{0, 3, 0}},
		{key: ok, value: []byte{}},
	} {
		offset := int64(10 + i)
		err := s.Replay(offset, NoProducer, c.key, c.value)
		require.Error(t, err, "case %d", i)
		require.Equal(t, c.unknown, errors.Is(err, ErrUnknownRecord))
		if re, ok := errors.AsType[*RecordError](err); ok {
			require.Equal(t, offset, re.Offset)
			require.NotEmpty(t, re.Error())
		}
		before.Advance(offset + 1)
		require.Equal(t, before, s, "case %d changed the state", i)
	}
}

// FuzzReplay feeds arbitrary records: no panic, and whatever was taken in can be
// written again by our own encoder.
func FuzzReplay(f *testing.F) {
	meta := &Metadata{ProtocolType: "consumer", Generation: 1, Protocol: "range", Leader: "m", Members: []Member{{MemberID: "m"}}}
	for _, r := range []Record{
		groupRecord("g", meta), groupTombstone("g"),
		offsetRecord("g", TopicPartition{"t", 0}, Offset{Offset: 1, ExpireTimestampMs: noTimestamp}),
		offsetRecord("g", TopicPartition{"t", 0}, Offset{Offset: 1, ExpireTimestampMs: 5}),
		offsetRecord("g", TopicPartition{"t", 0}, Offset{Offset: 1, ExpireTimestampMs: noTimestamp, TopicID: topicID("t")}),
	} {
		f.Add(r.Key, r.Value, int64(-1))
		f.Add(r.Key, r.Value, int64(7))
	}
	f.Fuzz(func(t *testing.T, key, value []byte, producer int64) {
		s := NewState()
		if err := s.Replay(0, producer, key, value); err != nil {
			require.Empty(t, s.Groups())
			return
		}
		s.ReplayMarker(1, producer, true)
		for _, id := range s.Groups() {
			// Versions before v2 have no timestamp and v0 no rebalance timeout, so
			// what is compared is the second reading of what we write.
			if m := s.Metadata(id); m != nil && len(m.Members) > 0 {
				rec := groupRecord(id, m)
				again := NewState()
				require.NoError(t, again.Replay(0, NoProducer, rec.Key, rec.Value))
				require.Equal(t, m, again.Metadata(id))
			}
		}
	})
}
