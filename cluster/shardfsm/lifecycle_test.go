package shardfsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
)

// R6: opening is idempotent, and a closed id stays closed whatever arrives late.
func TestR6OpenAndCloseAreIdempotentAndTombstoned(t *testing.T) {
	d := led(t)
	got := d.one(entry.Open{Partition: 5, StartOffset: 100, EpochBase: 10})
	require.True(t, got.Changed)
	require.Equal(t, []int64{100, 100, 100}, []int64{got.NextOffset, got.LogStart, got.LastStable})
	require.Equal(t, int64(100), d.append(5, plain(4)).BaseOffset)

	got = d.one(entry.Open{Partition: 5, StartOffset: 100, EpochBase: 10})
	require.Equal(t, CodeOK, got.Code)
	require.False(t, got.Changed)
	require.Equal(t, int64(104), got.NextOffset, "a repetition resets nothing")
	require.Equal(t, CodeStaleEpochBase, d.one(entry.Open{Partition: 5, EpochBase: 9}).Code)
	require.Equal(t, CodeStaleEpochBase, d.one(entry.Close{Partition: 5, EpochBase: 9}).Code, "a close older than the assignment")

	require.True(t, d.one(entry.Close{Partition: 5, EpochBase: 10}).Changed)
	for _, item := range []any{
		entry.Append{Partition: 5, Batch: plain(1)},
		entry.Open{Partition: 5, EpochBase: 10},
		entry.Open{Partition: 5, EpochBase: 3},
		entry.Seal{Partition: 5},
		entry.AdvanceLogStart{Partition: 5, Offset: 101},
		entry.ExpireProducers{Partition: 5},
	} {
		got := d.one(item)
		require.Equal(t, CodeClosed, got.Code, "%T", item)
		require.False(t, got.Changed)
		d.m = restored(t, d.m)
	}
	require.False(t, d.one(entry.Close{Partition: 5, EpochBase: 10}).Changed)
	require.False(t, d.one(entry.Close{Partition: 5, EpochBase: 4}).Changed)
	base, closed := d.m.Tombstone(5)
	require.True(t, closed)
	require.Equal(t, int32(10), base)

	// A close may come before the open of its assignment: the open is then late.
	require.True(t, d.one(entry.Close{Partition: 6, EpochBase: 2}).Changed)
	require.Equal(t, CodeClosed, d.one(entry.Open{Partition: 6, EpochBase: 2}).Code)
}

// R6 and R17: an id that was moved away may come back with the higher epoch
// base of a new assignment, a deleted one never.
func TestR6OnlyANewerAssignmentReopens(t *testing.T) {
	d := led(t)
	d.one(entry.Open{Partition: 5, EpochBase: 10})
	d.one(entry.Close{Partition: 5, EpochBase: 10})
	require.Equal(t, CodeOK, d.one(entry.Open{Partition: 5, EpochBase: 30}).Code)
	_, closed := d.m.Tombstone(5)
	require.False(t, closed)
	require.Equal(t, CodeStaleEpochBase, d.one(entry.Close{Partition: 5, EpochBase: 10}).Code, "the first close again")
	require.Equal(t, CodeOK, d.append(5, plain(1)).Code)

	d.one(entry.Close{Partition: 5, EpochBase: entry.CloseForever})
	require.Equal(t, CodeClosed, d.one(entry.Open{Partition: 5, EpochBase: entry.CloseForever - 1}).Code)
}

func TestAdvanceLogStart(t *testing.T) {
	d := led(t, 1)
	d.append(1, plain(5))
	d.fence(3, 0)
	d.append(1, plain(5))
	shared := d.view(1).Epochs()
	require.Equal(t, []EpochStart{{1, 0}, {3, 5}}, shared)

	require.Equal(t, CodeOffsetOutOfRange, d.one(entry.AdvanceLogStart{Partition: 1, Offset: 11}).Code)
	got := d.one(entry.AdvanceLogStart{Partition: 1, Offset: 3})
	require.Equal(t, int64(3), got.LogStart)
	require.True(t, got.Changed)
	got = d.one(entry.AdvanceLogStart{Partition: 1, Offset: 2})
	require.Equal(t, CodeOK, got.Code)
	require.False(t, got.Changed, "never back")
	require.Equal(t, []EpochStart{{1, 3}, {3, 5}}, d.view(1).Epochs())
	d.one(entry.AdvanceLogStart{Partition: 1, Offset: 5})
	require.Equal(t, []EpochStart{{3, 5}}, d.view(1).Epochs())
	require.Equal(t, []EpochStart{{1, 0}, {3, 5}}, shared, "what readers hold does not change")

	// The whole log goes; the epoch that wrote it makes room for the next one.
	d.one(entry.AdvanceLogStart{Partition: 1, Offset: 10})
	emptied := d.view(1).Epochs()
	require.Equal(t, []EpochStart{{3, 10}}, emptied)
	d.fence(4, 0)
	require.Equal(t, int64(10), d.append(1, plain(1)).BaseOffset)
	require.Equal(t, []EpochStart{{4, 10}}, d.view(1).Epochs())
	require.Equal(t, []EpochStart{{3, 10}}, emptied, "what readers hold does not change")
	sameState(t, d.m, restored(t, d.m))

	d.one(entry.Open{Partition: 2, StartOffset: 7})
	require.Equal(t, CodeOK, d.one(entry.AdvanceLogStart{Partition: 2, Offset: 7}).Code)
	require.Equal(t, CodeOffsetOutOfRange, d.one(entry.AdvanceLogStart{Partition: 2, Offset: 8}).Code)
}

// KIP-360: a producer outlives its records, so that its duplicates stay out.
func TestAdvanceLogStartKeepsProducers(t *testing.T) {
	d := led(t, 1)
	d.append(1, idem(7, 0, 0, 3))
	d.one(entry.AdvanceLogStart{Partition: 1, Offset: 3})
	require.Equal(t, CodeDuplicate, d.append(1, idem(7, 0, 0, 3)).Code)
	info, known := d.view(1).Producer(7)
	require.True(t, known)
	require.Equal(t, ProducerInfo{
		ID: 7, LastSequence: 2, LastTimestampMs: d.now, CoordinatorEpoch: -1, TxnFirstOffset: -1,
	}, info)
	_, known = d.view(1).Producer(8)
	require.False(t, known)
}

// Tombstone returns the epoch base up to which an id is closed on this shard,
// false if it never was.
func (m *Machine) Tombstone(id uint64) (epochBase int32, closed bool) {
	t, closed := m.tombs[id]
	return t.epochBase, closed
}
