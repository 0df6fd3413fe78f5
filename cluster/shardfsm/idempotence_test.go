package shardfsm

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/entry"
)

// R4: Kafka's rules for idempotent producers (KIP-98, KIP-360, KIP-890), one
// scenario per row: batches of producer 7 in one partition and their answers.
func TestR4IdempotenceFollowsKafka(t *testing.T) {
	type step struct {
		epoch int16
		seq   int32
		n     int
		code  Code
		base  int64
	}
	const maxSeq = math.MaxInt32
	for name, steps := range map[string][]step{
		"in sequence":                {{0, 0, 3, CodeOK, 0}, {0, 3, 1, CodeOK, 3}, {0, 4, 2, CodeOK, 4}},
		"duplicate":                  {{0, 0, 3, CodeOK, 0}, {0, 0, 3, CodeDuplicate, 0}, {0, 3, 1, CodeOK, 3}, {0, 0, 3, CodeDuplicate, 0}},
		"gap":                        {{0, 0, 3, CodeOK, 0}, {0, 4, 1, CodeOutOfOrderSequence, -1}, {0, 3, 1, CodeOK, 3}},
		"unknown may begin anywhere": {{0, 41, 2, CodeOK, 0}, {0, 43, 1, CodeOK, 2}},
		"overlap is no duplicate": {
			{0, 0, 3, CodeOK, 0}, {0, 0, 2, CodeOutOfOrderSequence, -1}, {0, 1, 2, CodeOutOfOrderSequence, -1}, {0, 0, 4, CodeOutOfOrderSequence, -1},
		},
		"five batches are remembered": {
			{0, 0, 1, CodeOK, 0},
			{0, 1, 1, CodeOK, 1},
			{0, 2, 1, CodeOK, 2},
			{0, 3, 1, CodeOK, 3},
			{0, 4, 1, CodeOK, 4},
			{0, 0, 1, CodeDuplicate, 0},
			{0, 4, 1, CodeDuplicate, 4},
			{0, 5, 1, CodeOK, 5},
			{0, 0, 1, CodeOutOfOrderSequence, -1},
			{0, 1, 1, CodeDuplicate, 1},
			{0, 5, 1, CodeDuplicate, 5},
		},
		"stale epoch": {{3, 0, 1, CodeOK, 0}, {2, 1, 1, CodeInvalidProducerEpoch, -1}, {2, 0, 1, CodeInvalidProducerEpoch, -1}, {3, 1, 1, CodeOK, 1}},
		"new epoch begins at zero": {
			{0, 0, 2, CodeOK, 0}, {1, 2, 1, CodeOutOfOrderSequence, -1}, {0, 2, 1, CodeOK, 2}, {1, 0, 1, CodeOK, 3}, {0, 3, 1, CodeInvalidProducerEpoch, -1},
		},
		"new epoch forgets the old one's batches": {
			{0, 0, 1, CodeOK, 0}, {0, 1, 1, CodeOK, 1}, {1, 0, 1, CodeOK, 2}, {1, 0, 1, CodeDuplicate, 2}, {1, 1, 1, CodeOK, 3}, {1, 1, 1, CodeDuplicate, 3},
		},
		"wrap between batches": {
			{0, maxSeq - 1, 2, CodeOK, 0},
			{0, 0, 1, CodeOK, 2},
			{0, 1, 1, CodeOK, 3},
			{0, maxSeq - 1, 2, CodeDuplicate, 0},
			{0, 0, 1, CodeDuplicate, 2},
		},
		"wrap within a batch": {
			{0, maxSeq - 1, 4, CodeOK, 0}, {0, maxSeq - 1, 4, CodeDuplicate, 0}, {0, 1, 1, CodeOutOfOrderSequence, -1}, {0, 2, 1, CodeOK, 4},
		},
		"last sequence is the largest": {{0, maxSeq, 1, CodeOK, 0}, {0, 1, 1, CodeOutOfOrderSequence, -1}, {0, 0, 5, CodeOK, 1}, {0, maxSeq, 1, CodeDuplicate, 0}},
		"coordinator batches have no sequence": {
			{0, -1, 2, CodeOK, 0}, {0, -1, 2, CodeOK, 2}, {1, -1, 1, CodeOK, 4}, {0, -1, 1, CodeInvalidProducerEpoch, -1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := led(t, 1)
			for i, s := range steps {
				b := idem(7, s.epoch, s.seq, s.n)
				got := d.append(1, b)
				require.Equal(t, s.code, got.Code, "step %d", i)
				require.Equal(t, s.base, got.BaseOffset, "step %d", i)
				require.Equal(t, s.code == CodeOK, got.Batch != nil, "step %d", i)
				require.Equal(t, s.code == CodeOK, got.Changed, "step %d", i)
				d.m = restored(t, d.m)
			}
		})
	}
}

func TestR4ProducersAreSeparate(t *testing.T) {
	d := led(t, 1, 2)
	for _, pid := range []int64{9, 3, 7, 3_000_000, 0} {
		require.Equal(t, CodeOK, d.append(1, idem(pid, 0, 0, 1)).Code)
		require.Equal(t, CodeDuplicate, d.append(1, idem(pid, 0, 0, 1)).Code)
		require.Equal(t, CodeOK, d.append(2, idem(pid, 0, 0, 1)).Code, "partitions are separate")
	}
	var ids []int64
	for p := range d.view(1).Producers() {
		ids = append(ids, p.ID)
	}
	require.Equal(t, []int64{0, 3, 7, 9, 3_000_000}, ids)
	for range d.view(1).Producers() {
		break
	}
	require.Equal(t, CodeOK, d.append(1, plain(1)).Code, "no producer id, no rules")
	require.Equal(t, CodeOK, d.append(1, plain(1)).Code)
}

// R4: a duplicate gets the original append time if the topic stamps it, and the
// current log start.
func TestR4DuplicateGetsOriginalAppendTime(t *testing.T) {
	d := led(t, 1)
	stamped := spec{pid: 7, n: 2, stamped: true, ts: 123_456}.build()
	require.Equal(t, int64(123_456), d.append(1, stamped).AppendTimeMs)
	retry := spec{pid: 7, n: 2, stamped: true, ts: 999_999}.build()
	d.one(entry.AdvanceLogStart{Partition: 1, Offset: 1})
	d.now += 50_000
	got := d.append(1, retry)
	require.Equal(t, CodeDuplicate, got.Code)
	require.Equal(t, int64(123_456), got.AppendTimeMs)
	require.Equal(t, int64(1), got.LogStart)
	require.Equal(t, int64(2), got.NextOffset)

	require.Equal(t, int64(-1), d.append(1, idem(8, 0, 0, 1)).AppendTimeMs, "create time is not reported")
	require.Equal(t, int64(-1), d.append(1, spec{pid: 9, stamped: true, ts: -5}.build()).AppendTimeMs)
	d.m = restored(t, d.m)
	require.Equal(t, int64(-1), d.append(1, idem(8, 0, 0, 1)).AppendTimeMs)
}

// KIP-890: with transactions version 2 an unknown producer must begin at 0.
func TestStrictSequenceOfUnknownProducer(t *testing.T) {
	d := led(t, 1)
	strict := func(seq int32) Code {
		return d.one(entry.Append{Partition: 1, Flags: entry.FlagStrictSequence, Batch: txn(7, 0, seq, 1)}).Code
	}
	require.Equal(t, CodeOutOfOrderSequence, strict(4))
	require.Equal(t, CodeOK, strict(0))
	require.Equal(t, CodeOK, strict(1))
}

// R5: the leader proposes an expiry as a time; whoever wrote since then stays,
// and so do open transactions.
func TestR5ExpireProducers(t *testing.T) {
	d := led(t, 1, 2)
	start := d.now
	d.append(1, idem(1, 0, 0, 1))
	d.append(1, txn(2, 0, 0, 1))
	d.append(2, idem(1, 0, 0, 1))
	d.now += 100
	d.append(1, idem(3, 0, 0, 1))
	d.m.TakeDirty(nil)

	require.False(t, d.one(entry.ExpireProducers{Partition: 1, BeforeMs: start}).Changed)
	require.Empty(t, d.m.TakeDirty(nil))
	got := d.one(entry.ExpireProducers{Partition: 1, BeforeMs: start + 1})
	require.True(t, got.Changed)
	require.Equal(t, uint64(1), got.Partition)
	_, known := d.view(1).Producer(1)
	require.False(t, known)
	_, known = d.view(1).Producer(2)
	require.True(t, known, "its transaction is open")
	_, known = d.view(2).Producer(1)
	require.True(t, known)

	d.now += 100
	d.append(1, txn(2, 0, 1, 1))
	require.True(t, d.one(entry.ExpireProducers{BeforeMs: start + 150}).Changed, "0 means all partitions")
	_, known = d.view(2).Producer(1)
	require.False(t, known)
	_, known = d.view(1).Producer(3)
	require.False(t, known)
	require.Equal(t, CodeOK, d.append(1, idem(3, 0, 17, 1)).Code, "an expired producer goes on with its next sequence")
	require.Equal(t, CodeUnknownPartition, d.one(entry.ExpireProducers{Partition: 9}).Code)
}

// Goal: IdleLimit foretells if an expiry changes anything, and how many producers stay.
// Method: producers that wrote at random times, some with an open transaction; what it
// proposes is done, and compared with a plain count.
func TestIdleLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const before, latest = 1000, 2000
		m := New(1)
		_, any := m.IdleLimit(before, latest, 0)
		require.False(t, any, "no producers")
		m.parts[1], m.ids = &partition{producers: &producerTable{}}, []uint64{1}
		old, silent, others := 0, 0, 0
		var wrote []int64 // by those that may go
		for id := range rapid.Int64Range(0, 60).Draw(t, "producers") {
			p := &producer{lastMs: rapid.Int64Range(900, 2100).Draw(t, "wrote")}
			m.parts[1].producers.put(id, p)
			switch {
			case rapid.IntRange(0, 9).Draw(t, "transaction") == 0:
				p.ownTxn().first = 3
				others++
			case p.lastMs < before:
				old++
			case p.lastMs < latest:
				silent++
				wrote = append(wrote, p.lastMs)
			default:
				others++
			}
		}
		keep := rapid.IntRange(0, 60).Draw(t, "keep")
		limit, any := m.IdleLimit(before, latest, keep)
		require.LessOrEqual(t, limit, int64(latest))
		require.GreaterOrEqual(t, limit, int64(before))
		removed := m.parts[1].producers.expire(limit)
		require.Equal(t, any, removed > 0)
		require.GreaterOrEqual(t, removed, old)
		stay := silent + others - (removed - old)
		if silent+others <= keep {
			require.Equal(t, int64(before), limit, "they fit")
		} else {
			require.LessOrEqual(t, stay, max(keep, others))
			wouldStay := others
			for _, ms := range wrote {
				if ms >= limit-(latest-before)/64-1 {
					wouldStay++
				}
			}
			require.Greater(t, wouldStay, keep, "no more go than must")
		}
	})
}
