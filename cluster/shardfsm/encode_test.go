package shardfsm

import (
	"bytes"
	"encoding/hex"
	"errors"
	"maps"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
)

// busy returns a driver whose shard has one of everything that is encoded.
func busy(t require.TestingT) *driver {
	d := led(t)
	d.one(entry.Open{Partition: 1, EpochBase: 10, StartOffset: 5})
	d.one(entry.Open{Partition: 1000})
	d.one(entry.Open{Partition: 1001})
	d.append(1, spec{pid: 7, epoch: 3, seq: math.MaxInt32, n: 3, stamped: true, ts: 1_000}.build())
	d.append(1, idem(7, 3, 2, 1))
	d.append(1, txn(9, 0, 0, 2))
	d.one(marker(9, 0, 4, false))
	d.fence(2, 1)
	d.append(1, txn(8, 1, 0, 1))
	d.append(1, txn(500, 0, 0, 1))
	d.append(1000, plain(200))
	d.one(entry.AdvanceLogStart{Partition: 1000, Offset: 150})
	d.one(entry.Seal{Partition: 1000})
	d.one(entry.Close{Partition: 1001})
	d.one(entry.Close{Partition: 70, EpochBase: 5})
	return d
}

// The bytes of version 1 are in data directories: these may never change, only
// gain siblings for a new version.
func TestGoldenRecordsOfVersion1(t *testing.T) {
	m := busy(t).m
	one, ok := m.EncodePartition(nil, 1)
	require.True(t, ok)
	require.Equal(t, "01"+"00"+"01"+"0a"+"05"+"09"+
		"02"+"0b05"+"0107"+ // epochs 11 from 5, 12 from 12
		"01"+"0b02090c"+ // producer 9 aborted: 9..11, last stable 12
		"04"+
		"07"+"03"+"00"+"00"+"c0843d"+"00"+"02"+"01020"+"5e907"+"02000800"+
		"01"+"01"+"00"+"00"+"c0843d"+"0d"+"c0843d"+"01"+"00000c00"+
		"01"+"00"+"04"+"04"+"c0843d"+"00"+"01"+"01010900"+
		"eb03"+"00"+"00"+"00"+"c0843d"+"0e"+"c0843d"+"01"+"00000d00",
		hex.EncodeToString(one))

	sealed, _ := m.EncodePartition(nil, 1000)
	require.Equal(t, "01"+"01"+"e807"+"00"+"9601"+"32"+"01"+"029601"+"00"+"00", hex.EncodeToString(sealed))

	shard := m.EncodeShard(nil)
	require.Equal(t, "01"+"01"+"01"+"10"+"02"+"01"+"07"+"c0843d", hex.EncodeToString(shard[:10]))
	require.Equal(t, "02"+"02"+"4605"+"a30700", hex.EncodeToString(shard[18:]))
	require.Equal(t, uint64(0xc9824efb61828927), m.Digest(), "replicas of different programs compare digests")

	_, ok = m.EncodePartition(nil, 1001)
	require.False(t, ok)
}

// The same for version 2, which only partitions with markers from level 2 on have.
func TestGoldenRecordOfVersion2(t *testing.T) {
	d := led(t, 1)
	d.one(entry.SetLevel{Level: 2})
	d.append(1, txn(9, 0, 0, 2))
	before, _ := d.m.EncodePartition(nil, 1)
	require.Equal(t, byte(1), before[0])
	d.one(marker(9, 1, 4, true))
	one, _ := d.m.EncodePartition(nil, 1)
	require.Equal(t, "02"+"00"+"01"+"00"+"00"+"03"+"01"+"0100"+"00"+"01"+
		"09"+"01"+"04"+"04"+"03"+"c0843d"+"00"+"00", hex.EncodeToString(one))
	sameState(t, d.m, restored(t, d.m))
}

func TestRestoreContinuesExactly(t *testing.T) {
	a := busy(t)
	b := *a
	b.m = restored(t, a.m)
	b.b, b.out = entry.Builder{}, Result{}
	require.Empty(t, b.m.dirty)
	sameState(t, a.m, b.m)
	for _, d := range []*driver{a, &b} {
		require.Equal(t, CodeDuplicate, d.append(1, idem(7, 3, 2, 1)).Code)
		require.Equal(t, CodeOK, d.append(1, idem(7, 3, 3, 1)).Code)
		require.Equal(t, CodeOK, d.one(marker(8, 1, 9, false)).Code)
		require.Equal(t, CodeClosed, d.one(entry.Open{Partition: 70, EpochBase: 5}).Code)
	}
	sameState(t, a.m, b.m)
}

// Records do not keep what they were decoded from.
func TestRestoreKeepsNoInput(t *testing.T) {
	a := busy(t).m
	all := map[uint64][]byte{0: a.EncodeShard(nil)}
	for _, id := range a.IDs() {
		all[id], _ = a.EncodePartition(nil, id)
	}
	m := New(1)
	require.NoError(t, m.Restore(all[0], maps.All(all)))
	for _, record := range all {
		for i := range record {
			record[i] = 0xff
		}
	}
	sameState(t, a, m)
}

func TestRestoreRefuses(t *testing.T) {
	a := busy(t).m
	shard := a.EncodeShard(nil)
	one, _ := a.EncodePartition(nil, 1)
	two, _ := a.EncodePartition(nil, 1000)
	good := map[uint64][]byte{1: one, 1000: two}
	newer := func(b []byte) []byte { b = bytes.Clone(b); b[0] = shardRecordVersion + 1; return b }
	closed := encodePartition(nil, &partition{id: 70})
	level := bytes.Clone(shard)
	level[2] = byte(MaxLevel + 1)

	var version *RecordVersionError
	var above *LevelError
	var damage *RecordError
	for name, c := range map[string]struct {
		shard  []byte
		parts  map[uint64][]byte
		target any
	}{
		"newer shard record":     {newer(shard), good, &version},
		"newer partition record": {shard, map[uint64][]byte{1: one, 1000: newer(two)}, &version},
		"higher level":           {level, good, &above},
		"no shard record":        {nil, good, &damage},
		"cut shard record":       {shard[:len(shard)-1], good, &damage},
		"trailing byte":          {append(bytes.Clone(shard), 0), good, &damage},
		"missing partition":      {shard, map[uint64][]byte{1: one}, &damage},
		"wrong key":              {shard, map[uint64][]byte{1: one, 3: two}, &damage},
		"closed partition":       {shard, map[uint64][]byte{1: one, 70: closed}, &damage},
		"cut partition":          {shard, map[uint64][]byte{1: one[:9], 1000: two}, &damage},
		"another shard":          {New(2).EncodeShard(nil), nil, &damage},
	} {
		t.Run(name, func(t *testing.T) {
			m := busy(t).m
			before := m.StateDigest()
			err := m.Restore(c.shard, maps.All(c.parts))
			require.ErrorAs(t, err, c.target)
			require.NotEmpty(t, err.Error())
			require.Equal(t, before, m.StateDigest(), "the machine is as it was")
		})
	}
}

// A record whose parts are sound but contradict each other is refused: the
// machine relies on what is checked here.
func TestContradictingRecordsAreRefused(t *testing.T) {
	with := func(change func(p *partition)) []byte {
		p := &partition{id: 1, logStart: 10, next: 20, producers: &producerTable{}}
		change(p)
		return encodePartition(nil, p)
	}
	put := func(id, txnFirst int64, batches ...seenBatch) func(p *partition) {
		return func(p *partition) {
			s := newProducer(0)
			s.ownTxn().first = txnFirst
			for _, b := range batches {
				s.remember(b)
			}
			p.producers.put(id, s)
		}
	}
	abort := func(rows ...AbortedTxn) func(p *partition) {
		return func(p *partition) { p.txns = &txnTable{aborted: rows} }
	}
	_, err := decodePartition(with(put(1, 19, seenBatch{base: 18, delta: 1, lastSeq: 1, appendMs: -1})))
	require.NoError(t, err)
	for name, record := range map[string][]byte{
		"epoch below the log start": with(func(p *partition) { p.epochs = []EpochStart{{1, 9}} }),
		"epoch above the end":       with(func(p *partition) { p.epochs = []EpochStart{{1, 21}} }),
		"epochs at one offset":      with(func(p *partition) { p.epochs = []EpochStart{{1, 12}, {2, 12}} }),
		"the same epoch twice":      with(func(p *partition) { p.epochs = []EpochStart{{1, 12}, {1, 13}} }),
		"id 0":                      with(func(p *partition) { p.id = 0 }),
		"batch above the end":       with(put(1, noOffset, seenBatch{base: 19, delta: 1, lastSeq: 1, appendMs: -1})),
		"gap in the sequences":      with(put(1, noOffset, seenBatch{base: 11, appendMs: -1}, seenBatch{base: 12, lastSeq: 2, appendMs: -1})),
		"transaction above the end": with(put(1, 20)),
		"two begin at one offset":   with(func(p *partition) { put(1, 15)(p); put(2, 15)(p) }),
		"marker above the end":      with(abort(AbortedTxn{FirstOffset: 11, LastOffset: 20, LastStable: 21})),
		"marker below the start":    with(abort(AbortedTxn{FirstOffset: 8, LastOffset: 9, LastStable: 10})),
		"marker without a record":   with(abort(AbortedTxn{FirstOffset: 12, LastOffset: 12, LastStable: 13})),
		"stable above the marker":   with(abort(AbortedTxn{FirstOffset: 11, LastOffset: 12, LastStable: 14})),
		"two at one marker": with(abort(
			AbortedTxn{FirstOffset: 11, LastOffset: 13, LastStable: 14}, AbortedTxn{FirstOffset: 12, LastOffset: 13, LastStable: 14})),
	} {
		_, err := decodePartition(record)
		var damage *RecordError
		require.ErrorAs(t, err, &damage, name)
	}
}

// No damaged partition record makes a machine that panics or encodes to
// something else: every byte is changed in every bit.
func TestDamagedRecordsAreNoticedOrConsistent(t *testing.T) {
	m := busy(t).m
	record, _ := m.EncodePartition(nil, 1)
	for i := range record {
		for bit := range 8 {
			damaged := bytes.Clone(record)
			damaged[i] ^= 1 << bit
			if p, err := decodePartition(damaged); err == nil {
				require.Equal(t, damaged, encodePartition(nil, p))
			}
		}
		_, err := decodePartition(record[:i])
		require.Error(t, err)
	}
}

func FuzzDecodePartition(f *testing.F) {
	m := busy(f).m
	for _, id := range m.IDs() {
		record, _ := m.EncodePartition(nil, id)
		f.Add(record)
	}
	f.Add([]byte{2})
	f.Fuzz(func(t *testing.T, record []byte) {
		p, err := decodePartition(record)
		if err != nil {
			var version *RecordVersionError
			var damage *RecordError
			require.True(t, errors.As(err, &version) || errors.As(err, &damage))
			return
		}
		require.True(t, bytes.Equal(record, encodePartition(nil, p)))
		exercise(t, p)
	})
}

// exercise does to a decoded partition whatever could trip over a bad state.
func exercise(t *testing.T, p *partition) {
	d := led(t)
	p.sealed = true
	id, end := p.id, p.next
	base := int32(0)
	if n := len(p.epochs); n > 0 {
		base = max(p.epochs[n-1].Epoch, 1) - 1
	}
	if base == math.MaxInt32-1 || end == math.MaxInt64 {
		return
	}
	p.importing = false
	d.imported(id, 0, end)
	require.Equal(t, CodeOK, d.one(entry.Open{Partition: id, EpochBase: base, State: encodePartition(nil, p)}).Code)
	require.LessOrEqual(t, d.view(id).LastStable(), end)
	for info := range d.view(id).Producers() {
		d.append(id, txn(info.ID, info.Epoch, info.LastSequence, 1))
		d.one(entry.Marker{Partition: id, ProducerID: info.ID, ProducerEpoch: info.Epoch, CoordinatorEpoch: max(info.CoordinatorEpoch, 0)})
	}
	_, _, open := d.view(id).OldestTxn()
	require.False(t, open, "every transaction can be ended")
	d.view(id).AbortedIn(nil, 0, end)
	require.Equal(t, CodeOK, d.one(entry.AdvanceLogStart{Partition: id, Offset: d.view(id).NextOffset()}).Code)
	sameState(t, d.m, restored(t, d.m))
}

func FuzzRestoreShard(f *testing.F) {
	f.Add(busy(f).m.EncodeShard(nil))
	f.Add(New(1).EncodeShard(nil))
	f.Fuzz(func(t *testing.T, record []byte) {
		m, partitions, err := decodeShard(record, MaxLevel)
		if err != nil {
			return
		}
		if partitions == 0 {
			require.True(t, bytes.Equal(record, m.EncodeShard(nil)))
			require.NoError(t, New(m.shardID).Restore(record, maps.All(map[uint64][]byte{})))
		}
	})
}

// FuzzApply gives a machine whatever bytes there are. It answers without a
// panic, and its state can be restored.
func FuzzApply(f *testing.F) {
	d := busy(f)
	f.Add(d.build(d.next, entry.Append{Partition: 1, Batch: idem(7, 3, 3, 2)}, marker(8, 1, 9, false), entry.Close{Partition: 1000}))
	f.Add(d.build(entry.Header{Term: 5}, entry.Fence{}, entry.ExpireProducers{BeforeMs: 1 << 40}, entry.AdvanceLogStart{Partition: 1, Offset: 9}))
	f.Add(d.build(d.next, entry.SetLevel{Level: 9}))
	f.Fuzz(func(t *testing.T, cmd []byte) {
		d := busy(t)
		before := bytes.Clone(cmd)
		halted := d.feed(cmd).Outcome == Halted
		require.True(t, bytes.Equal(before, cmd))
		sameState(t, d.m, restored(t, d.m))
		if d.fence(math.MaxInt32, math.MaxUint32).Outcome == Applied {
			d.append(1, plain(1))
		} else if !halted {
			require.Equal(t, Refused, d.out.Outcome)
		}
	})
}
