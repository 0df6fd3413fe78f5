package broker

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/partlog"
)

// R15: write-behind pauses unless there is a hurry, and a pause ends with its
// context.
func TestR15Pace(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	p := &pacer{budget: partlog.NewBudget(1 << 20), bytesPerSecond: 1}
	paused := make(chan error)
	go func() { paused <- p.wait(ctx, 1<<20) }()
	cancel()
	require.ErrorIs(t, <-paused, context.Canceled)
	p.hurry.Store(true)
	require.NoError(t, p.wait(t.Context(), 1<<20))
}

// Nodes with little memory give a small part of it to tails; what was set for
// requests is left alone, and the result is always one that Validate takes.
func TestTailBytesByDefault(t *testing.T) {
	t.Parallel()
	for memory, want := range map[int64]int64{256: 32, 512: 64, 1024: 128, 2048: 512, 6144: 3072, 65536: 3072} {
		c := Config{MemoryBytes: memory << 20}
		c.EnsureDefaults()
		require.Equal(t, want, c.TailBytes>>20, "%d MiB", memory)
		require.NoError(t, c.Validate())
	}
	c := Config{MemoryBytes: 6 << 30, RequestBytes: 2 << 30}
	c.EnsureDefaults()
	require.EqualValues(t, 2<<30, c.TailBytes)
	require.NoError(t, c.Validate())
}

// The fuller the tails, the shorter the pauses.
func TestR15PausesEndAsTheTailsFill(t *testing.T) {
	t.Parallel()
	for used, want := range map[float64]float64{0: 1, 0.75: 1, 0.8125: 0.5, 0.875: 0, 2: 0} {
		require.Equal(t, want, ease(used), "%v", used)
	}
}
