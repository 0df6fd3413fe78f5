package shardfsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
)

// R22: recover-shard can shorten __transaction_state, whose offsets are the ordinals. The recovered
// coordinator has a higher epoch, and its markers must still end transactions.
func TestR22OrdinalsRestartWithANewCoordinator(t *testing.T) {
	t.Parallel()
	recovered := func(ordinal uint64, commit bool) entry.Marker {
		mk := marker(7, 0, ordinal, commit)
		mk.CoordinatorEpoch += 1 << 16
		return mk
	}
	begin := func(level uint32) *driver {
		d := led(t, 1)
		d.one(entry.SetLevel{Level: level})
		d.append(1, txn(7, 0, 0, 1))
		require.Equal(t, CodeOK, d.one(marker(7, 0, 90, true)).Code)
		d.append(1, txn(7, 0, 1, 1))
		return d
	}
	require.Equal(t, CodeDuplicate, begin(TxnLevel).one(recovered(50, false)).Code, "released levels do not change")
	for _, ordinal := range []uint64{50, 90} {
		d := begin(ordinalsLevel)
		require.Equal(t, CodeOK, d.one(recovered(ordinal, false)).Code)
		require.Len(t, d.view(1).Aborted(), 1)
		d.m = restored(t, d.m)

		open := d.append(1, txn(7, 0, 2, 1)).BaseOffset
		require.Equal(t, CodeDuplicate, d.one(recovered(ordinal, false)).Code)
		require.Equal(t, CodeCoordinatorFenced, d.one(marker(7, 0, 95, false)).Code)
		require.Equal(t, open, d.view(1).LastStable(), "late markers end nothing")
		require.Equal(t, CodeOK, d.one(recovered(ordinal+2, true)).Code)
		require.Equal(t, d.view(1).NextOffset(), d.view(1).LastStable())
	}
}
