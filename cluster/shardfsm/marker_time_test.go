package shardfsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// From level 3 on, a marker in an entry without a time does not get the machine's outdated one.
// Lower levels write the bytes that their releases write.
func TestMarkersOfAnUntimedEntry(t *testing.T) {
	t.Parallel()
	for level, untimed := range map[uint32]bool{2: false, 3: true} {
		d := led(t, 1)
		d.one(entry.SetLevel{Level: level})
		write := func(timeMs int64, ordinal uint64) int64 {
			d.now = timeMs
			return batch.Batch(d.one(marker(7, 0, ordinal, true)).Batch).MaxTimestamp()
		}
		timed := write(d.m.TimeMs()+5000, 1)
		require.Positive(t, timed)
		require.Equal(t, untimed, write(0, 2) == 0, "level %d", level)
		require.Equal(t, timed, d.m.TimeMs())
	}
}
