package machine

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFacts(t *testing.T) {
	m := Facts()
	require.Positive(t, m.Cores)
	if runtime.GOOS == "linux" {
		require.Positive(t, m.Memory)
		require.NotEmpty(t, m.Kernel)
		require.NotEmpty(t, m.Load)
	}
}

func TestAwaitQuietDisk(t *testing.T) {
	dir := t.TempDir()
	const long, limit = 300 * time.Millisecond, 3 * time.Second
	began := time.Now()
	quiet, err := awaitQuietDisk(t.Context(), dir, long, limit)
	require.NoError(t, err)
	if quiet { // other tests may keep the disk busy
		require.GreaterOrEqual(t, time.Since(began), long)
	} else {
		require.GreaterOrEqual(t, time.Since(began), limit)
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = AwaitQuietDisk(ctx, dir)
	require.ErrorIs(t, err, context.Canceled)
	_, err = AwaitQuietDisk(t.Context(), filepath.Join(dir, "missing"))
	require.Error(t, err)
}
