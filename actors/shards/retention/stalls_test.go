package retention

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/partlog"
)

// A partition is stuck when it stays at one offset or keeps failing; progress resets the time.
func TestStuckCompaction(t *testing.T) {
	t.Parallel()
	var state tracking
	now := time.Unix(1000, 0)
	stuck := func(after time.Duration, offset int64, reason, err error) bool {
		now = now.Add(after)
		return state.note(now, partlog.Cleaned{Obstacle: partlog.Obstacle{Offset: offset, Reason: reason}}, err)
	}
	require.False(t, stuck(0, 5, partlog.ErrOpenTransaction, nil))
	require.False(t, stuck(time.Hour, 9, partlog.ErrOpenTransaction, nil), "a later transaction")
	require.False(t, stuck(stuckAfterObstacle-1, 9, partlog.ErrOpenTransaction, nil))
	require.True(t, stuck(1, 9, partlog.ErrOpenTransaction, nil))
	require.False(t, stuck(1, 0, nil, nil))
	full := errors.New("no space left")
	require.False(t, stuck(time.Hour, 0, nil, full))
	require.True(t, stuck(stuckAfterErrors, 0, nil, full))
	require.False(t, stuck(1, 0, nil, nil))
}

// R24: a copy in progress holds tombstones; a move that no longer reads does not hold them indefinitely.
func TestR24StalledMoveReleasesTombstones(t *testing.T) {
	t.Parallel()
	var state tracking
	hold := moveHold.Milliseconds()
	require.False(t, state.holdsTombstones(1, false, false))
	require.True(t, state.holdsTombstones(2, false, true), "a repair reads")
	require.True(t, state.holdsTombstones(3, true, false), "a move begins")
	require.True(t, state.holdsTombstones(hold, true, true))
	require.True(t, state.holdsTombstones(2*hold-1, true, false))
	require.False(t, state.holdsTombstones(2*hold, true, false))
}
