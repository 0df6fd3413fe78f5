package shardfsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
)

// R5, R6. Goal: what remembers deleted partitions does not grow for ever, and replicas agree on
// it, also one that was restored; before the level allows it nothing changes. Method: a
// partition is closed each day for a month, in a shard that is raised on the tenth day.
func TestTombstonesGoAfterAWeek(t *testing.T) {
	d := newDriver(t)
	d.fence(1, 0)
	for day := range int64(30) {
		d.now = (day + 1) * dayMs
		if day == 10 {
			require.Equal(t, CodeOK, d.one(entry.SetLevel{Level: tombsLevel}).Code)
		}
		id := uint64(day + 1)
		d.apply(entry.Open{Partition: id}, entry.Close{Partition: id, EpochBase: entry.CloseForever})
		require.Equal(t, CodeClosed, d.one(entry.Open{Partition: id}).Code)
		if day <= 10 {
			require.Len(t, d.m.tombs, int(day)+1)
		}
		require.Equal(t, d.m.tombs, restored(t, d.m).tombs)
	}
	require.Len(t, d.m.tombs, tombDays+1)
	require.Contains(t, d.m.tombs, uint64(30))
}
