package datadir

import (
	"math"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: after a start that a full disk could not note, the next one does not claim to know the last
// start, also after a power cut; once one is noted it does again.
func TestStartThatWasNotNoted(t *testing.T) {
	t.Parallel()
	for _, refused := range []vfs.Op{vfs.OpCreate, vfs.OpWrite} {
		mem := vfs.NewMem(1)
		start := func(full bool) *Dir {
			mem.Crash()
			disk := vfs.NewFault(mem)
			if full {
				disk.Inject(vfs.Rule{Ops: refused, Err: syscall.ENOSPC})
			}
			d, err := Open(Options{FS: disk, Path: "/data", Random: func([]byte) {}})
			require.NoError(t, err)
			return d
		}
		require.NoError(t, start(false).Keep(func(id *Identity) { id.ClusterID, id.MetaReplica = "c", 1 }))
		require.EqualValues(t, 1, start(true).LastBoot)
		require.EqualValues(t, uint64(math.MaxUint64), start(true).LastBoot)
		noted := start(false)
		require.EqualValues(t, uint64(math.MaxUint64), noted.LastBoot)
		require.Equal(t, noted.Identity().Boots, start(false).LastBoot)
	}
}
