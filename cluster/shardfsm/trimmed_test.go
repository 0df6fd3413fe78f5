package shardfsm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// A read_committed fetch lists the transaction of every aborted batch that it returns, and of no
// other batch, wherever the log start was moved while transactions were open.
func TestAbortedBatchesAreListedAfterDeleteRecords(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		d, log, aborted := trimmedHistory(t, rand.New(rand.NewPCG(seed, 0)))
		for _, m := range []*Machine{d.m, restored(t, d.m)} {
			p, _ := m.Partition(1)
			for _, b := range log {
				if b.NextOffset() <= p.LogStart() || b.NextOffset() > p.LastStable() {
					continue
				}
				for _, to := range []int64{b.NextOffset(), p.LastStable()} {
					rows := batch.AbortedWithin(p.AbortedIn(nil, max(b.BaseOffset(), p.LogStart()), to), [][]byte{b})
					require.Equal(t, aborted[b.BaseOffset()], len(rows) == 1, "seed %d, batch at %d, log start %d", seed, b.BaseOffset(), p.LogStart())
				}
			}
		}
	}
}

// trimmedHistory applies random transactions and log starts to partition 1. It returns the data
// batches and, by base offset, whether each was aborted.
func trimmedHistory(t *testing.T, rnd *rand.Rand) (d *driver, log []batch.Batch, aborted map[int64]bool) {
	t.Helper()
	d, aborted = led(t, 1), make(map[int64]bool)
	open, sequence := make(map[int64][]int64), make(map[int64]int32)
	for step := range uint64(30) {
		producer, p := rnd.Int64N(3), d.view(1)
		switch n := rnd.IntN(8); {
		case n == 0:
			d.one(entry.AdvanceLogStart{Partition: 1, Offset: min(p.LogStart()+rnd.Int64N(8), p.NextOffset())})
		case n < 4:
			commit := rnd.IntN(3) == 0
			require.Equal(t, CodeOK, d.one(marker(producer, 0, step+1, commit)).Code)
			for _, base := range open[producer] {
				aborted[base] = !commit
			}
			delete(open, producer)
		default:
			got := d.append(1, txn(producer, 0, sequence[producer], 4))
			require.Equal(t, CodeOK, got.Code)
			b := batch.Batch(slices.Clone(got.Batch))
			b.SetBaseOffset(got.BaseOffset)
			log, open[producer] = append(log, b), append(open[producer], got.BaseOffset)
			sequence[producer] += 4
		}
	}
	return d, log, aborted
}
