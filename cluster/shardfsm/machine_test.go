package shardfsm

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

func TestAppendAssignsOffsets(t *testing.T) {
	d := led(t, 10, 20)
	one, two := plain(3), plain(5)
	before := bytes.Clone(one)
	got := d.apply(
		entry.Append{Partition: 10, Batch: one},
		entry.Append{Partition: 20, Batch: two},
		entry.Append{Partition: 10, Batch: two},
		entry.Append{Partition: 30, Batch: one},
	)
	require.Equal(t, []int64{0, 0, 3, -1}, []int64{got[0].BaseOffset, got[1].BaseOffset, got[2].BaseOffset, got[3].BaseOffset})
	require.Equal(t, []int64{3, 5, 8, 0}, []int64{got[0].NextOffset, got[1].NextOffset, got[2].NextOffset, got[3].NextOffset})
	require.Equal(t, CodeUnknownPartition, got[3].Code)
	require.False(t, got[3].Changed)
	require.Nil(t, got[3].Batch)
	require.Equal(t, before, got[0].Batch)
	require.True(t, bytes.Equal(before, one), "the proposal is not modified")
	require.Equal(t, int64(8), d.view(10).NextOffset())
	require.Equal(t, []uint64{10, 20}, d.m.IDs())
	require.Equal(t, 2, d.m.Len())
}

// R2: the leader epoch is the epoch base plus the term; R8: a row appears with
// the first batch of an epoch, not with the leader.
func TestR2LeaderEpochsAndR8EpochRows(t *testing.T) {
	d := led(t)
	d.one(entry.Open{Partition: 5, EpochBase: 100})
	require.Equal(t, int32(101), d.append(5, plain(2)).LeaderEpoch)
	require.Equal(t, int32(101), d.append(5, plain(1)).LeaderEpoch)
	d.fence(2, 0)
	d.fence(4, 0)
	require.Equal(t, int32(104), d.view(5).LeaderEpoch())
	require.Len(t, d.view(5).Epochs(), 1)
	require.Equal(t, int32(104), d.append(5, plain(1)).LeaderEpoch)
	d.fence(4, 1)
	require.Equal(t, int32(104), d.append(5, plain(1)).LeaderEpoch)
	require.Equal(t, []EpochStart{{101, 0}, {104, 3}}, d.view(5).Epochs())

	require.Equal(t, int32(150+4), d.one(entry.Open{Partition: 5, EpochBase: 150}).LeaderEpoch)
	require.Equal(t, int32(154), d.append(5, plain(1)).LeaderEpoch)
	require.Equal(t, []EpochStart{{101, 0}, {104, 3}, {154, 5}}, d.view(5).Epochs())
	require.Equal(t, int32(math.MaxInt32), leaderEpoch(math.MaxInt32-1, 5))
}

func TestR1FencesStartRuns(t *testing.T) {
	d := newDriver(t)
	d.next = entry.Header{}
	require.Equal(t, Refused, d.feed(d.build(entry.Header{}, entry.Open{Partition: 1})).Outcome, "no leader yet")
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Seq: 1}, entry.Open{Partition: 1})).Outcome, "no leader yet")

	res := d.fence(3, 0)
	require.Equal(t, Applied, res.Outcome)
	require.True(t, res.Fenced)
	require.Equal(t, Position{}, res.Previous)
	d.one(entry.Open{Partition: 1})
	d.append(1, plain(1))

	require.Equal(t, Refused, d.fence(3, 0).Outcome, "the same run again")
	require.Equal(t, Refused, d.fence(2, 9).Outcome, "an older term")
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Term: 3, Run: 1, Seq: 1}, entry.Fence{})).Outcome, "a fence has sequence 0")
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Term: 1 << 40}, entry.Fence{})).Outcome, "a term beyond leader epochs")
	require.Equal(t, Position{Term: 3, Run: 0, Seq: 2}, d.m.Position())

	res = d.fence(3, 1)
	require.Equal(t, Position{Term: 3, Run: 0, Seq: 2}, res.Previous, "tells which proposals of the run before applied")
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Term: 3, Run: 0, Seq: 3}, entry.Open{Partition: 2})).Outcome, "of the fenced run")
	d.append(1, plain(1))

	res = d.fence(9, 2)
	require.Equal(t, Applied, res.Outcome, "the term's first fence may have been lost")
	require.Equal(t, Position{Term: 3, Run: 1, Seq: 1}, res.Previous)
	require.Equal(t, int64(2), d.view(1).NextOffset())
}

// A fence may carry the first items of its run.
func TestFenceCarriesItems(t *testing.T) {
	d := newDriver(t)
	d.next = entry.Header{Term: 1, Seq: 1}
	res := d.feed(d.build(entry.Header{Term: 1}, entry.Fence{}, entry.Open{Partition: 4}))
	require.Equal(t, Applied, res.Outcome)
	require.Equal(t, entry.KindFence, res.Items[0].Kind)
	require.Equal(t, CodeOK, res.Items[1].Code)
	require.Zero(t, d.append(4, plain(1)).BaseOffset)
}

// R1: drop any one proposal of a window, at any place: what was in front of it
// applies, everything behind it is refused, and after a fence the rest goes in
// once and in order. Every loss is tried for every window length.
func TestR1LostProposalRefusesAllBehind(t *testing.T) {
	const window = 8
	for lost := range window {
		d := led(t, 1, 2)
		values := make([]batch.Batch, window)
		cmds := make([][]byte, window)
		for i := range window {
			values[i] = spec{pid: -1, n: 1, ts: int64(i)}.build()
			cmds[i] = d.propose(
				entry.Append{Partition: 1, Batch: values[i]}, entry.Append{Partition: 2, Batch: values[i]})
		}
		var log []batch.Batch
		take := func(res *Result) {
			for i := range res.Items {
				require.Equal(t, int64(len(log)), res.Items[i].BaseOffset)
				if res.Items[i].Partition == 2 {
					log = append(log, bytes.Clone(res.Items[i].Batch))
				}
			}
		}
		for i, cmd := range cmds {
			if i == lost {
				continue
			}
			state := d.m.StateDigest()
			res := d.feed(cmd)
			if i < lost {
				require.Equal(t, Applied, res.Outcome)
				take(res)
				continue
			}
			require.Equal(t, Refused, res.Outcome)
			require.Empty(t, res.Items)
			require.NotEqual(t, state, d.m.StateDigest(), "the digest counts refusals")
			require.Equal(t, uint64(i+3), res.Seq, "the result names the proposal")
		}
		res := d.fence(1, 1)
		require.Equal(t, uint64(lost+2), res.Previous.Seq, "two opens and what was in front of the loss")
		for i := lost; i < window; i++ {
			take(d.feed(d.propose(entry.Append{Partition: 1, Batch: values[i]}, entry.Append{Partition: 2, Batch: values[i]})))
		}
		require.Equal(t, values, log, "lost %d", lost)
		require.Equal(t, Refused, d.feed(cmds[lost]).Outcome, "the lost one comes late")
	}
}

// R1: whatever subset of a leader's proposals arrives in whatever order, what
// applies is a prefix of each run.
func TestR1AnyArrivalAppliesAPrefix(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := led(t, 1)
		const window = 10
		cmds := make([][]byte, window)
		for i := range cmds {
			cmds[i] = d.propose(entry.Append{Partition: 1, Batch: spec{pid: -1, n: 1, ts: int64(i)}.build()})
		}
		next := 0
		for _, i := range rapid.SliceOfN(rapid.IntRange(0, window-1), 0, 30).Draw(t, "arrivals") {
			res := d.feed(cmds[i])
			if i == next {
				require.Equal(t, Applied, res.Outcome)
				require.Equal(t, int64(i), batch.Batch(res.Items[0].Batch).MaxTimestamp())
				next++
			} else {
				require.Equal(t, Refused, res.Outcome)
			}
		}
		require.Equal(t, int64(next), d.view(1).NextOffset())
	})
}

// R5: machine time is the largest leader time seen; a leader with a slow clock
// does not turn it back.
func TestR5TimeNeverGoesBack(t *testing.T) {
	d := led(t, 1)
	d.now = 5_000_000
	d.append(1, plain(1))
	d.now = 4_000_000
	d.append(1, plain(1))
	require.Equal(t, int64(5_000_000), d.m.TimeMs())
	d.now = 9_000_000
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Term: 1, Seq: 99}, entry.Open{Partition: 2})).Outcome)
	require.Equal(t, int64(5_000_000), d.m.TimeMs(), "refused entries change nothing")
}

func TestInvalidEntriesAreRefusedAlike(t *testing.T) {
	d := led(t, 1)
	good := d.build(d.next, entry.Append{Partition: 1, Batch: plain(1)})
	for name, cmd := range map[string][]byte{
		"empty": {}, "cut": good[:len(good)-1], "newer": append([]byte{9}, good[1:]...),
		"unknown kind": append(bytes.Clone(good[:entry.HeaderSize]), 99),
	} {
		pos := d.m.Position()
		res := d.feed(cmd)
		require.Equal(t, Invalid, res.Outcome, name)
		require.Error(t, res.Err, name)
		require.Equal(t, pos, d.m.Position(), name)
	}
	require.Equal(t, Applied, d.feed(good).Outcome)
	require.NoError(t, d.out.Err)
}

// R5: a level above this program's stops the machine before the entry; a
// program that knows it goes on from there.
func TestR5UnknownLevelHalts(t *testing.T) {
	d := led(t, 1)
	require.Equal(t, CodeOK, d.one(entry.SetLevel{Level: 1}).Code)
	require.Equal(t, Refused, d.feed(d.build(entry.Header{Term: 1, Seq: 77}, entry.SetLevel{Level: MaxLevel + 1})).Outcome, "not its turn")
	state, applied := d.m.StateDigest(), d.m.Applied()

	res := d.feed(d.propose(entry.SetLevel{Level: MaxLevel + 1}))
	require.Equal(t, Halted, res.Outcome)
	var level *LevelError
	require.ErrorAs(t, res.Err, &level)
	require.Equal(t, LevelError{Level: MaxLevel + 1, Max: MaxLevel}, *level)
	require.Equal(t, Halted, d.feed(d.propose(entry.Open{Partition: 2})).Outcome)
	require.Equal(t, state, d.m.StateDigest())
	require.Equal(t, applied, d.m.Applied(), "a newer program applies the entry")
	require.Equal(t, FirstLevel, d.m.Level())
}

// R5: a level decides which entry versions are accepted.
func TestR5LevelGatesEntryVersions(t *testing.T) {
	d := led(t, 1)
	d.m.level = 0 // a level at which version 1 does not exist yet
	res := d.feed(d.propose(entry.Append{Partition: 1, Batch: plain(1)}))
	require.Equal(t, Invalid, res.Outcome)
	var version *entry.VersionError
	require.ErrorAs(t, res.Err, &version)
	require.Equal(t, entry.VersionError{Version: 1, Max: 0}, *version)
}

func TestLowerLevelIsStale(t *testing.T) {
	d := led(t)
	d.m.level = 1
	var res ItemResult
	d.m.applyLevel(0, &res)
	require.Equal(t, CodeStaleLevel, res.Code)
}

// Apply must answer bytes that no leader proposes, without a panic and alike.
func TestMalformedBatchesAreRefused(t *testing.T) {
	d := led(t, 1)
	edit := func(at int, v byte) batch.Batch {
		b := bytes.Clone(idem(5, 0, 0, 2))
		b[at] = v
		return b
	}
	for name, b := range map[string]batch.Batch{
		"short":                  plain(1)[:60],
		"magic":                  edit(16, 1),
		"size":                   edit(11, 0),
		"trailing":               append(bytes.Clone(plain(1)), 0),
		"negative delta":         edit(23, 0x80),
		"control":                spec{pid: 5, seq: -1, control: true, txn: true}.build(),
		"transactional nobody":   spec{pid: -1, txn: true}.build(),
		"negative epoch":         idem(5, -1, 0, 1),
		"sequence below minus 1": idem(5, 0, -2, 1),
	} {
		got := d.append(1, b)
		require.Equal(t, CodeInvalidBatch, got.Code, name)
		require.Nil(t, got.Batch, name)
	}
	require.Zero(t, d.view(1).NextOffset())

	d.one(entry.Open{Partition: 2, StartOffset: math.MaxInt64 - 2})
	require.Equal(t, CodeOK, d.append(2, plain(1)).Code)
	require.Equal(t, CodeInvalidBatch, d.append(2, plain(2)).Code, "offsets do not overflow")
}

func TestTakeDirtyNamesEachChangedPartitionOnce(t *testing.T) {
	d := led(t, 3, 1, 2)
	require.Len(t, d.m.dirty, 3)
	require.Equal(t, []uint64{9, 1, 2, 3}, d.m.TakeDirty([]uint64{9}))
	require.Empty(t, d.m.TakeDirty(nil))
	d.append(2, plain(1))
	d.append(2, plain(1))
	d.append(7, plain(1))
	d.one(entry.AdvanceLogStart{Partition: 1, Offset: 0})
	d.one(entry.Close{Partition: 3})
	d.one(entry.Open{Partition: 3, EpochBase: 1})
	d.one(entry.Close{Partition: 3, EpochBase: 1})
	require.Equal(t, []uint64{2, 3}, d.m.TakeDirty(nil))
	_, open := d.m.Partition(3)
	require.False(t, open)
	d.one(entry.Close{Partition: 2})
	require.Equal(t, []uint64{2}, d.m.TakeDirty(nil), "closed while clean")
}

func TestNamesOfOutcomesAndCodes(t *testing.T) {
	for o := Applied; o <= Halted; o++ {
		require.NotEmpty(t, o.String())
	}
	for c := CodeOK; c <= CodeStaleLevel; c++ {
		require.NotContains(t, c.String(), "code")
	}
	require.Equal(t, "code 200", Code(200).String())
	require.True(t, CodeDuplicate.Success())
	require.False(t, CodeSealed.Success())
}
