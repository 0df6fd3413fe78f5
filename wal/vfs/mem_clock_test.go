package vfs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Goal: modification times follow the file system's own clock, also through a fault injector and in a clone.
func TestMemRecordsModificationTimes(t *testing.T) {
	t.Parallel()
	mem, now := NewMem(1), time.UnixMilli(1000)
	mem.SetClock(func() time.Time { return now })
	f := mustCreate(t, NewFault(mem), "/f")
	require.EqualValues(t, 1000, Modified(f))

	now = time.UnixMilli(2000)
	mustWriteAt(t, f, "x", 0)
	now = time.UnixMilli(3000)
	require.EqualValues(t, 2000, Modified(f))
	require.EqualValues(t, 3000, Now(f))

	cloned, err := mem.Clone().Open("/f")
	require.NoError(t, err)
	require.EqualValues(t, 2000, Modified(cloned))
	require.EqualValues(t, 3000, Now(cloned))
}
