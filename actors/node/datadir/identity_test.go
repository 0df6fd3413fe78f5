package datadir

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: each start allows for the one before and comes after it, also if the disk was full then, the clock
// was ahead, and the power has failed since.
func TestStartThatWasNotNoted(t *testing.T) {
	t.Parallel()
	for _, refused := range []vfs.Op{vfs.OpCreate, vfs.OpWrite} {
		mem, now := vfs.NewMem(1), time.Unix(1000, 0)
		start := func(full bool) *Dir {
			mem.Crash()
			disk := vfs.NewFault(mem)
			if full {
				disk.Inject(vfs.Rule{Ops: refused, Err: syscall.ENOSPC})
			}
			d, err := Open(Options{FS: disk, Path: "/data", Now: now, Random: func([]byte) {}})
			require.NoError(t, err)
			return d
		}
		require.NoError(t, start(false).Update(func(id *Identity) { id.ClusterID, id.MetaReplica = "c", 1 }))
		last := start(false).Identity().Boots
		for i, full := range []bool{true, true, false, true, false, false} {
			if now = time.Unix(1000, 0); full {
				now = now.Add(time.Hour)
			}
			d := start(full)
			require.LessOrEqual(t, last, d.LastBoot, "start %d", i)
			require.Greater(t, d.Identity().Boots, last, "start %d", i)
			last = d.Identity().Boots
		}
		require.Equal(t, last, start(false).LastBoot, "an older copy is noticed again")
	}
}
