//go:build !race && !invariants

package bench

import (
	"math"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/protocol/batch"
)

// The race detector and the checks of invariants allocate, so these tests are
// not part of builds with them.

// Limits of allocations, of the whole process, from the frame's bytes to the
// response's: connection, handler, partition, commit queue, Raft, log, apply.
// What timers and tickers allocate meanwhile is in them.
const (
	// perProduce is for a request with one batch that travels alone: one entry
	// of its own is the dearest case, most of it is Raft's.
	perProduce = 40
	// perBatch is for each further batch of a request.
	perBatch = 5
	// perFetch is for a request that is answered from memory.
	perFetch = 1.5
	// perRecord is none. The margin is for what grows with the bytes of a request:
	// it takes longer, so more timers tick meanwhile, and the collector, which
	// empties the pools, runs more often. One allocation in ten records is seen.
	perRecord = 0.1
)

// allocations returns how many allocations of the process one call of f takes, in
// the best of several rounds: what runs in the background only adds to them.
func allocations(tb testing.TB, calls int, f func()) float64 {
	tb.Helper()
	for range calls / 4 {
		f() // pools fill, slices grow
	}
	least := math.Inf(1)
	for range 4 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range calls / 4 {
			f()
		}
		runtime.ReadMemStats(&after)
		least = min(least, float64(after.Mallocs-before.Mallocs)/float64(calls/4))
	}
	return least
}

// Goal: producing costs a small number of allocations for a request and a
// batch, and none for a record. Method: requests of one record, of many
// records, and of many batches go through a whole broker.
func TestProduceAllocations(t *testing.T) { withAndWithoutQuotas(t, 16, produceAllocations) }

// withAndWithoutQuotas runs a test on a node without quotas, and again with 10,000. One of them
// counts the test's bytes and request time, and is too high to throttle it.
func withAndWithoutQuotas(t *testing.T, partitions int32, test func(*testing.T, *node)) {
	t.Helper()
	n := startNode(t, partitions)
	test(t, n)
	entries := make([]kadm.AlterClientQuotaEntry, 10_000)
	for i := range entries {
		entries[i].Entity = kadm.ClientQuotaEntity{{Type: "user", Name: new(strconv.Itoa(i))}}
		for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage"} {
			entries[i].Ops = append(entries[i].Ops, kadm.AlterClientQuotaOp{Key: key, Value: 1e12})
		}
	}
	entries[0].Entity[0].Name = nil
	c, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	require.NoError(t, err)
	results, err := kadm.NewClient(c).AlterClientQuotas(t.Context(), entries)
	c.Close()
	require.NoError(t, err)
	require.NoError(t, results[0].Err)
	test(t, n)
}

func produceAllocations(t *testing.T, n *node) {
	t.Helper()
	const partitions, records = 16, 2000
	c := n.dial(t)
	measure := func(partitions, records int) float64 {
		frame := n.produceFrame(partitions, recordBatch(t, records, 100))
		body, err := c.roundTrip(frame)
		require.NoError(t, err)
		checkProduced(t, body, partitions)
		return allocations(t, 400, func() {
			if _, err := c.roundTrip(frame); err != nil {
				t.Error(err)
			}
		})
	}
	one, many, wide := measure(1, 1), measure(1, records), measure(partitions, 1)
	t.Logf("allocations per request: %.1f with 1 record, %.1f with %d records, %.1f with %d batches", one, many, records, wide, partitions)
	require.LessOrEqual(t, one, float64(perProduce))
	require.LessOrEqual(t, (many-one)/(records-1), perRecord, "for a record")
	require.LessOrEqual(t, (wide-one)/(partitions-1), float64(perBatch), "for a batch")
}

// Goal: fetching from memory costs a small number of allocations for a
// request, and none for a record or a batch.
func TestFetchAllocations(t *testing.T) { withAndWithoutQuotas(t, 1, fetchAllocations) }

func fetchAllocations(t *testing.T, n *node) {
	t.Helper()
	const batches, records = 64, 200
	c := n.dial(t)
	frame := n.produceFrame(1, recordBatch(t, records, 100))
	for range batches {
		body, err := c.roundTrip(frame)
		require.NoError(t, err)
		checkProduced(t, body, 1)
	}
	measure := func(maxBytes int32, wantBatches int) float64 {
		fetch := n.fetchFrame(0, maxBytes)
		body, err := c.roundTrip(fetch)
		require.NoError(t, err)
		got := 0
		for rest := fetched(t, body); len(rest) > 0; got++ {
			_, rest, err = batch.Next(rest)
			require.NoError(t, err)
		}
		require.Equal(t, wantBatches, got)
		return allocations(t, 2000, func() {
			if _, err := c.roundTrip(fetch); err != nil {
				t.Error(err)
			}
		})
	}
	one, all := measure(1, 1), measure(int32(batches*len(recordBatch(t, records, 100))), batches)
	t.Logf("allocations per request: %.2f for 1 batch, %.2f for %d batches of %d records", one, all, batches, records)
	require.LessOrEqual(t, one, perFetch)
	require.LessOrEqual(t, (all-one)/(batches*records-records), perRecord, "for a record")
}
