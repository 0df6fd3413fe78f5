package shardfsm

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

func marker(pid int64, epoch int16, ordinal uint64, commit bool) entry.Marker {
	return entry.Marker{Partition: 1, ProducerID: pid, ProducerEpoch: epoch, CoordinatorEpoch: 3, Ordinal: ordinal, Commit: commit}
}

// KIP-98: the last stable offset is the first offset of the oldest open
// transaction; an abort leaves a row for the transaction index.
func TestLastStableOffsetAndAbortedRows(t *testing.T) {
	d := led(t, 1)
	d.append(1, plain(2))                                               // 0, 1
	require.Equal(t, int64(2), d.append(1, txn(7, 0, 0, 2)).LastStable) // 2, 3
	require.Equal(t, int64(2), d.append(1, txn(8, 0, 0, 1)).LastStable) // 4
	require.Equal(t, int64(2), d.append(1, plain(1)).LastStable)        // 5
	require.Equal(t, int64(2), d.append(1, txn(7, 0, 2, 1)).LastStable) // 6
	id, startMs, open := d.view(1).OldestTxn()
	require.True(t, open)
	require.Equal(t, int64(7), id)
	require.Equal(t, d.now, startMs)

	got := d.one(marker(7, 0, 1, false))
	require.Equal(t, CodeOK, got.Code)
	require.Equal(t, int64(7), got.BaseOffset)
	require.Equal(t, int64(4), got.LastStable, "producer 8 is open since 4")
	row := AbortedTxn{ProducerID: 7, FirstOffset: 2, LastOffset: 7, LastStable: 4}
	require.Equal(t, []AbortedRow{{Partition: 1, AbortedTxn: row}}, d.out.Aborted)
	require.Equal(t, []AbortedTxn{row}, d.view(1).Aborted())

	got = d.one(marker(8, 0, 1, true))
	require.Equal(t, int64(8), got.BaseOffset)
	require.Equal(t, int64(9), got.LastStable, "all decided: the end")
	require.Empty(t, d.out.Aborted, "a commit leaves no row")
	_, _, open = d.view(1).OldestTxn()
	require.False(t, open)
	require.Equal(t, []AbortedTxn{row}, d.view(1).AbortedIn(nil, 0, 9))
	require.Empty(t, d.view(1).AbortedIn(nil, 8, 9))
	sameState(t, d.m, restored(t, d.m))
}

// The control batch is what Kafka writes, byte for byte, and built from the
// entry alone; only base offset and leader epoch depend on the partition.
func TestMarkerBytesAreFrozen(t *testing.T) {
	d := led(t)
	d.one(entry.Open{Partition: 1, EpochBase: 0x10})
	d.append(1, txn(7, 2, 0, 1))
	d.now = 1_700_000_000_000
	got := d.one(entry.Marker{Partition: 1, ProducerID: 7, ProducerEpoch: 2, CoordinatorEpoch: 0x01020304, Ordinal: 1, Commit: true})
	const golden = "0000000000000001" + "00000042" + "00000011" + "02" + "9559663b" + "0030" + "00000000" +
		"0000018bcfe56800" + "0000018bcfe56800" + "0000000000000007" + "0002" + "ffffffff" + "00000001" +
		"20" + "000000" + "08" + "00000001" + "0c" + "000001020304" + "00"
	require.Equal(t, golden, hex.EncodeToString(got.Batch))
	b := batch.Batch(got.Batch)
	require.True(t, b.VerifyCRC())
	mk, err := batch.ParseMarker(b)
	require.NoError(t, err)
	require.Equal(t, batch.Marker{ProducerID: 7, ProducerEpoch: 2, CoordinatorEpoch: 0x01020304, Commit: true, TimestampMs: d.now}, mk)
	require.Equal(t, int32(0x11), got.LeaderEpoch)
}

// Several markers of one entry have their own bytes each.
func TestMarkersOfOneEntry(t *testing.T) {
	d := led(t, 1, 2)
	for pid := range int64(20) {
		d.append(1, txn(pid, 0, 0, 1))
	}
	items := make([]any, 20)
	for pid := range items {
		items[pid] = marker(int64(pid), 0, 1, pid%2 == 0)
	}
	for pid, got := range d.apply(items...) {
		require.Equal(t, int64(20+pid), got.BaseOffset)
		mk, err := batch.ParseMarker(got.Batch)
		require.NoError(t, err)
		require.Equal(t, int64(pid), mk.ProducerID)
		require.Equal(t, pid%2 == 0, mk.Commit)
		require.Equal(t, got.BaseOffset, batch.Batch(got.Batch).BaseOffset())
	}
	require.Len(t, d.out.Aborted, 10)
}

// R22: a late duplicate of a marker must not end the next transaction.
func TestR22LateDuplicateMarkerIsANoOp(t *testing.T) {
	d := led(t, 1)
	d.append(1, txn(7, 0, 0, 1))
	require.Equal(t, CodeOK, d.one(marker(7, 0, 5, true)).Code)
	d.append(1, txn(7, 0, 1, 1)) // the next transaction, at offset 2
	for _, ordinal := range []uint64{5, 4, 1} {
		for _, commit := range []bool{true, false} {
			mk := marker(7, 0, ordinal, commit)
			mk.CoordinatorEpoch = 99
			got := d.one(mk)
			require.Equal(t, CodeDuplicate, got.Code)
			require.True(t, got.Code.Success())
			require.Nil(t, got.Batch)
			require.Equal(t, int64(-1), got.BaseOffset)
			require.Equal(t, int64(2), got.LastStable, "still open")
			d.m = restored(t, d.m)
		}
	}
	require.Equal(t, CodeOK, d.one(marker(7, 0, 6, false)).Code)
	info, _ := d.view(1).Producer(7)
	require.Equal(t, uint64(6), info.LastOrdinal)
	require.Equal(t, int32(3), info.CoordinatorEpoch, "a no-op changes nothing")
	require.Equal(t, int64(-1), info.TxnFirstOffset)
}

// R22: markers of a replaced coordinator, and of an old producer epoch, are refused.
func TestR22StaleMarkersAreRefused(t *testing.T) {
	d := led(t, 1)
	d.append(1, txn(7, 4, 0, 1))
	require.Equal(t, CodeOK, d.one(marker(7, 4, 1, true)).Code) // coordinator epoch 3
	d.append(1, txn(7, 4, 1, 1))
	old := marker(7, 4, 2, false)
	old.CoordinatorEpoch = 2
	require.Equal(t, CodeCoordinatorFenced, d.one(old).Code)
	require.Equal(t, CodeInvalidProducerEpoch, d.one(marker(7, 3, 2, false)).Code)
	require.Equal(t, int64(2), d.view(1).LastStable())

	// An unnumbered marker (an admin's abort) obeys Kafka's rules alone.
	require.Equal(t, CodeOK, d.one(marker(7, 4, 0, false)).Code)
	info, _ := d.view(1).Producer(7)
	require.Equal(t, uint64(1), info.LastOrdinal)
	require.Equal(t, CodeOK, d.one(marker(7, 4, 2, false)).Code, "the coordinator's own abort still counts")
}

// A marker fences: its producer epoch, usually a bumped one, is the producer's
// from then on, which begins at sequence 0, and no batch of the old epoch
// opens another transaction.
func TestMarkerBumpsProducerEpoch(t *testing.T) {
	d := led(t, 1)
	d.append(1, txn(7, 0, 0, 3))
	require.Equal(t, CodeOK, d.one(marker(7, 1, 1, false)).Code)
	require.Equal(t, CodeInvalidProducerEpoch, d.append(1, txn(7, 0, 3, 1)).Code)
	require.Equal(t, CodeOutOfOrderSequence, d.append(1, txn(7, 1, 3, 1)).Code)
	require.Equal(t, CodeOK, d.append(1, txn(7, 1, 0, 1)).Code)

	// With the same epoch (transactions version 1) sequences go on and
	// duplicates are still known.
	require.Equal(t, CodeOK, d.one(marker(7, 1, 2, true)).Code)
	require.Equal(t, CodeDuplicate, d.append(1, txn(7, 1, 0, 1)).Code)
	require.Equal(t, d.view(1).NextOffset(), d.view(1).LastStable(), "a duplicate opens no transaction")
	require.Equal(t, CodeOK, d.append(1, txn(7, 1, 1, 1)).Code)

	// A marker for a producer that never wrote here is written and fences it.
	require.Equal(t, CodeOK, d.one(marker(50, 6, 1, true)).Code)
	require.Empty(t, d.out.Aborted)
	require.Equal(t, CodeInvalidProducerEpoch, d.append(1, idem(50, 5, 0, 1)).Code)
}

func TestNonTransactionalWriteInsideTransaction(t *testing.T) {
	d := led(t, 1)
	d.append(1, txn(7, 0, 0, 1))
	require.Equal(t, CodeInvalidTxnState, d.append(1, idem(7, 0, 1, 1)).Code)
	require.Equal(t, CodeOK, d.append(1, txn(7, 0, 1, 1)).Code, "the refused batch left no trace")
	require.Equal(t, CodeOK, d.one(marker(7, 0, 1, true)).Code)
	require.Equal(t, CodeOK, d.append(1, idem(7, 0, 2, 1)).Code)
	require.Equal(t, CodeOK, d.append(1, spec{pid: 8, seq: -1, txn: true}.build()).Code, "a coordinator's batch has no sequence")
	require.Equal(t, int64(4), d.view(1).LastStable())
}

// R23: a marker that passes after the leader verified a transaction makes the
// verification worthless; without it the batch would open a transaction that
// nobody ends.
func TestR23MarkerInvalidatesVerification(t *testing.T) {
	d := led(t, 1)
	guarded := func(guard uint64, b batch.Batch) Code {
		return d.one(entry.Append{Partition: 1, Flags: entry.FlagGuard, Guard: guard, Batch: b}).Code
	}
	require.Equal(t, CodeVerificationStale, guarded(1, txn(7, 0, 0, 1)), "no marker was seen here")
	require.Equal(t, CodeOK, guarded(0, txn(7, 0, 0, 1)))
	require.Equal(t, CodeOK, guarded(0, txn(7, 0, 1, 1)))
	d.one(marker(7, 0, 4, true))
	require.Equal(t, CodeVerificationStale, guarded(0, txn(7, 0, 2, 1)), "verified before the marker")
	require.Equal(t, d.view(1).NextOffset(), d.view(1).LastStable())
	require.Equal(t, CodeVerificationStale, guarded(5, txn(7, 0, 2, 1)), "verified for a marker that is not here")
	require.Equal(t, CodeOK, guarded(4, txn(7, 0, 2, 1)), "verified again")
	require.Equal(t, CodeOK, guarded(0, txn(7, 0, 3, 1)), "within an open transaction nothing is verified")
	require.Equal(t, CodeOK, guarded(9, idem(8, 0, 0, 1)), "nor outside of any")
}

// R23: an admin's abort has no number. It outdates a verification all the same.
func TestR23AnyMarkerInvalidatesVerification(t *testing.T) {
	d := led(t, 1)
	d.one(entry.SetLevel{Level: 2})
	guarded := func(guard uint64, b batch.Batch) Code {
		return d.one(entry.Append{Partition: 1, Flags: entry.FlagGuard, Guard: guard, Batch: b}).Code
	}
	last := func() uint64 {
		info, _ := d.view(1).Producer(7)
		return uint64(info.LastMarkerEnd)
	}
	require.Equal(t, CodeOK, guarded(0, txn(7, 0, 0, 1)))
	for i := range int32(3) {
		before := last()
		require.Equal(t, CodeOK, d.one(marker(7, 0, 0, false)).Code)
		require.Equal(t, uint64(d.view(1).NextOffset()), last())
		d.m = restored(t, d.m)
		require.Equal(t, CodeVerificationStale, guarded(before, txn(7, 0, i+1, 1)))
		require.Equal(t, CodeOK, guarded(last(), txn(7, 0, i+1, 1)))
	}
}

// A producer may be told its next epoch before all partitions have the marker of its last
// transaction. What it writes in that epoch waits, or it would be ended with the other.
func TestNextTransactionWaitsForTheLastMarker(t *testing.T) {
	d := led(t, 1)
	d.append(1, txn(7, 0, 0, 1))
	require.Equal(t, CodeOK, d.append(1, txn(7, 1, 0, 1)).Code, "R5: level 1 lets it join")

	d = led(t, 1)
	d.append(1, txn(7, 0, 0, 1))
	d.one(entry.SetLevel{Level: 2})
	require.Equal(t, CodeTransactionEnding, d.append(1, txn(7, 1, 0, 1)).Code)
	require.Equal(t, int64(1), d.view(1).NextOffset())
	require.Equal(t, CodeOK, d.one(marker(7, 1, 1, true)).Code)
	require.Equal(t, CodeOK, d.append(1, txn(7, 1, 0, 1)).Code)
	require.Equal(t, int64(2), d.view(1).LastStable())
}

func TestMarkersOfOtherPartitions(t *testing.T) {
	d := led(t, 1)
	mk := marker(7, 0, 1, true)
	mk.Partition = 2
	require.Equal(t, CodeUnknownPartition, d.one(mk).Code)
	d.one(entry.Close{Partition: 2})
	require.Equal(t, CodeClosed, d.one(mk).Code, "R22: a deleted partition counts as marked")
	d.one(entry.Seal{Partition: 1})
	require.Equal(t, CodeSealed, d.one(marker(7, 0, 1, true)).Code)
}

// Rows go with what compaction has removed, and the state says how far, until the log start
// has passed that. Below the level of transactions nothing happens (R5).
func TestAbortedTransactionsAreForgotten(t *testing.T) {
	d := led(t, 1)
	for i := range int64(4) {
		d.append(1, txn(10+i, 0, 0, 1)) // 2i
		d.one(marker(10+i, 0, 1, false))
	}
	require.Equal(t, CodeStaleLevel, d.one(entry.ForgetAborted{Partition: 1, Below: 8}).Code)
	d.one(entry.SetLevel{Level: TxnLevel})
	for _, c := range []struct {
		item      entry.Item
		rows      int
		forgotten int64
	}{
		{entry.ForgetAborted{Partition: 1, Below: 1}, 4, 0},
		{entry.ForgetAborted{Partition: 1, Below: 5}, 2, 4},
		{entry.ForgetAborted{Partition: 1, Below: 2}, 2, 4},
		{entry.AdvanceLogStart{Partition: 1, Offset: 3}, 2, 4},
		{entry.ForgetAborted{Partition: 1, Below: 100}, 0, 8},
		{entry.AdvanceLogStart{Partition: 1, Offset: 8}, 0, 0},
	} {
		require.Equal(t, CodeOK, d.one(c.item).Code)
		for _, m := range []*Machine{d.m, restored(t, d.m)} {
			p, _ := m.Partition(1)
			require.Len(t, p.Aborted(), c.rows, "%+v", c.item)
			require.Equal(t, c.forgotten, p.Forgotten(), "%+v", c.item)
		}
	}
}

// The log start passes transactions: rows of vanished ones go, and the last
// stable offset never lies below it.
func TestAdvanceLogStartTrimsTransactions(t *testing.T) {
	d := led(t, 1)
	for i := range int64(4) {
		d.append(1, txn(10+i, 0, 0, 1)) // 2i
		d.one(marker(10+i, 0, 1, false))
	}
	d.append(1, txn(7, 0, 0, 4)) // 8..11
	shared := d.view(1).Aborted()
	require.Len(t, shared, 4)
	held := slices.Clone(shared)
	for _, c := range []struct {
		start, stable int64
		rows          int
	}{{1, 8, 4}, {2, 8, 3}, {3, 8, 3}, {6, 8, 1}, {10, 10, 0}, {12, 12, 0}} {
		got := d.one(entry.AdvanceLogStart{Partition: 1, Offset: c.start})
		require.Equal(t, CodeOK, got.Code)
		require.Equal(t, c.stable, got.LastStable)
		require.Len(t, d.view(1).Aborted(), c.rows, "start %d", c.start)
		sameState(t, d.m, restored(t, d.m))
	}
	require.Equal(t, held, shared, "what readers hold does not change")
	d.append(1, txn(7, 0, 4, 1))
	require.Equal(t, int64(12), d.view(1).LastStable())
	d.one(marker(7, 0, 1, false))
	require.Equal(t, []AbortedTxn{{ProducerID: 7, FirstOffset: 8, LastOffset: 13, LastStable: 14}}, d.view(1).Aborted())
	sameState(t, d.m, restored(t, d.m))
}

// AbortedIn names exactly the aborted transactions with a record or a marker
// in the range; a linear scan over a random history agrees.
func TestAbortedInAgreesWithAScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := led(t, 1)
		seq := map[int64]int32{}
		ordinal := map[int64]uint64{}
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			pid := rapid.Int64Range(1, 4).Draw(t, "pid")
			if rapid.Bool().Draw(t, "append") {
				require.Equal(t, CodeOK, d.append(1, txn(pid, 0, seq[pid], 2)).Code)
				seq[pid] += 2
				continue
			}
			if seq[pid] > 0 {
				ordinal[pid]++
				d.one(marker(pid, 0, ordinal[pid], rapid.Bool().Draw(t, "commit")))
			}
		}
		end := d.view(1).NextOffset()
		from := rapid.Int64Range(0, end).Draw(t, "from")
		to := rapid.Int64Range(from, end).Draw(t, "to")
		var want []AbortedTxn
		for _, row := range d.view(1).Aborted() {
			if row.FirstOffset < to && row.LastOffset >= from {
				want = append(want, row)
			}
		}
		require.Equal(t, want, d.view(1).AbortedIn(nil, from, to))
	})
}
