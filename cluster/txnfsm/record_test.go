package txnfsm

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// Records as Kafka writes them, by its schemas TransactionLogKey and TransactionLogValue.
func TestRecordsAreKafkas(t *testing.T) {
	const key = "0000 0001 74" // version, "t"
	for name, c := range map[string]struct {
		value string
		want  Transaction
		old   bool // we write a later version
	}{
		"Empty": {
			value: "0001 0000000000000007 0005 0000ea60 00 00 0000000000000009 ffffffffffffffff 00",
			want: Transaction{
				State: empty, Producer: Producer{7, 5}, Last: unsetProducer, NextProducerID: NoProducer, TimeoutMs: 60_000, UpdateMs: 9, StartMs: -1,
			},
		},
		"PrepareCommit of transaction.version 2, epochs run out": {
			value: "0001 0000000000000007 7fff 0000ea60 02 03" +
				" 02 61 03 00000000 00000002 00 02 62 02 00000001 00" +
				" 0000000000000009 0000000000000008" +
				" 03 00 08 0000000000000006 01 08 000000000000000c 02 02 0002",
			want: Transaction{
				State: prepareCommit, Producer: Producer{7, 32767}, Last: Producer{6, -1}, NextProducerID: 12, ClientVersion: 2,
				TimeoutMs: 60_000, Partitions: []TopicPartition{a0, {Topic: "a", Partition: 2}, {Topic: "b", Partition: 1}}, UpdateMs: 9, StartMs: 8, Ordinal: 42,
			},
		},
		"CompleteAbort": {
			value: "0001 0000000000000007 0005 0000ea60 05 01 0000000000000009 0000000000000008 00",
			want: Transaction{
				State: completeAbort, Producer: Producer{7, 5}, Last: unsetProducer, NextProducerID: NoProducer, TimeoutMs: 60_000, UpdateMs: 9, StartMs: 8,
			},
		},
		"Ongoing of Kafka 3": {
			value: "0000 0000000000000007 0005 0000ea60 01 00000001 0001 61 00000001 00000000 0000000000000009 0000000000000008",
			want: Transaction{
				State: ongoing, Producer: Producer{7, 5}, Last: unsetProducer, NextProducerID: NoProducer, TimeoutMs: 60_000,
				Partitions: []TopicPartition{a0}, UpdateMs: 9, StartMs: 8,
			},
			old: true,
		},
	} {
		s := NewState()
		k, v := unhex(t, key), unhex(t, c.value)
		require.NoError(t, s.Replay(41, k, v), name)
		require.Equal(t, &c.want, s.Transaction("t"), name)
		if !c.old {
			require.Equal(t, Record{Key: k, Value: v}, record("t", &c.want), name)
		}
		require.NoError(t, s.Replay(42, k, nil))
		require.Empty(t, s.IDs())
		require.Equal(t, int64(43), s.NextOffset())
	}
}

func unhex(t *testing.T, s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	require.NoError(t, err)
	return b
}

// Kafka reads our records: the tag that it does not know is passed over.
func TestLastEpochIsInATagOfOurs(t *testing.T) {
	want := at(completeCommit, 5, Producer{7, 4})
	r := record("t", want)
	var v kmsg.TxnMetadataValue
	require.NoError(t, v.ReadFrom(r.Value))
	require.Equal(t, int64(7), v.PreviousProducerID)
	require.Equal(t, 1, v.UnknownTags.Len())
	s := NewState()
	require.NoError(t, s.Replay(0, r.Key, r.Value))
	require.Equal(t, want, s.Transaction("t"))
}

func TestReplaySkipsWhatItCannotRead(t *testing.T) {
	good := record("t", at(ongoing, 5, unsetProducer))
	s, before := NewState(), NewState()
	require.NoError(t, s.Replay(0, good.Key, good.Value))
	require.NoError(t, before.Replay(0, good.Key, good.Value))
	with := func(change func(*kmsg.TxnMetadataValue)) []byte {
		var v kmsg.TxnMetadataValue
		require.NoError(t, v.ReadFrom(good.Value))
		change(&v)
		return v.AppendTo(nil)
	}
	for i, c := range []struct {
		key, value []byte
		unknown    bool
	}{
		{key: nil},
		{key: []byte{0}},
		{key: []byte{0, 1, 0, 1, 't'}, unknown: true},
		{key: good.Key[:4]},
		{key: good.Key, value: []byte{}},
		{key: good.Key, value: []byte{0, 2}},
		{key: good.Key, value: []byte{0xff, 0xff}},
		{key: good.Key, value: good.Value[:20]},
		{key: good.Key, value: with(func(v *kmsg.TxnMetadataValue) { v.State = kmsg.TransactionStateDead })},
		{key: good.Key, value: with(func(v *kmsg.TxnMetadataValue) { v.State = -1 })},
		{key: good.Key, value: with(func(v *kmsg.TxnMetadataValue) { v.ProducerID = -1 })},
		{key: good.Key, value: with(func(v *kmsg.TxnMetadataValue) { v.ProducerEpoch = -1 })},
	} {
		offset := int64(10 + i)
		err := s.Replay(offset, c.key, c.value)
		require.Error(t, err, "case %d", i)
		require.Equal(t, c.unknown, errors.Is(err, groupfsm.ErrUnknownRecord))
		if re, ok := errors.AsType[*RecordError](err); ok {
			require.Equal(t, offset, re.Offset)
			require.NotEmpty(t, re.Error())
			require.Error(t, re.Unwrap())
		}
		before.Advance(offset + 1)
		require.Equal(t, before, s, "case %d changed the state", i)
	}
}

// FuzzReplay feeds arbitrary records: no panic, what was taken in can be written and read again,
// and a coordinator goes on from it.
func FuzzReplay(f *testing.F) {
	for _, txn := range []*Transaction{
		at(empty, 5, Producer{7, 4}), at(ongoing, 32766, unsetProducer), at(prepareCommit, 32767, unsetProducer), at(completeAbort, 0, Producer{6, 32766}),
	} {
		r := record("t", txn)
		f.Add(r.Key, r.Value)
	}
	f.Add(key("t"), []byte(nil))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		s := NewState()
		if err := s.Replay(0, key, value); err != nil {
			require.Empty(t, s.IDs())
			return
		}
		w := newWorld(t, Config{})
		for _, id := range s.IDs() {
			txn := s.Transaction(id)
			r := record(id, txn)
			w.write(r)
			require.Equal(t, txn, w.state.Transaction(id))
			w.failover(false)
			w.mark()
			r2 := endRequest(5, w.state.Transaction(id).Producer, false)
			r2.TransactionalID = id
			w.ask(r2)
			w.mark()
			w.checkReplay()
		}
	})
}
