package status

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// Goal: a rate describes the last seconds, whenever the previous request was.
func TestRatesDoNotDependOnRequests(t *testing.T) {
	t.Parallel()
	orders := &metafsm.Topic{Name: "orders", Partitions: []metafsm.Partition{{ID: 1}}}
	topics := slices.Values([]*metafsm.Topic{orders})
	table, h := new(partition.Table), &partition.Handle{ID: 1}
	table.Put(h)
	var tr traffic
	now := time.Unix(1, 0)
	tr.tick(topics, table, now)
	run := func(seconds int, perSecond int64) {
		for range seconds {
			h.Traffic.RecordsIn.Add(perSecond)
			h.Traffic.RecordsOut.Add(2 * perSecond)
			now = now.Add(time.Second)
			tr.tick(topics, table, now)
		}
	}
	expect := func(records int64, rate float64) {
		t.Helper()
		got := tr.read(topics, table)[orders.ID]
		require.Equal(t, records, got.RecordsIn)
		require.Equal(t, []float64{rate, 2 * rate}, []float64{got.InRate, got.OutRate})
	}
	run(1, 50_000)
	run(12, 0)
	expect(50_000, 0) // the first request comes after the writes
	run(6, 0)
	expect(50_000, 0)
	run(3600, 0)
	run(10, 100)
	expect(51_000, 100) // not the mean since the last request
	run(1, 100)
	expect(51_100, 100) // totals are current within a window
	require.Empty(t, tr.read(slices.Values([]*metafsm.Topic{}), table), "a deleted topic is forgotten")
}
