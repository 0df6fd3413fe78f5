package partlog

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: an I/O error on an index file fails no read, lookup by time, flush or verification, and
// does not mark the partition as corrupt. Method: the index files of all segments become
// unreadable, including those of the active segment, which is then filled and sealed.
func TestUnreadableIndexIsRebuilt(t *testing.T) {
	t.Parallel()
	for _, ops := range []vfs.Op{vfs.OpRead, vfs.OpStat, vfs.OpOpen | vfs.OpCreate} {
		for _, suffix := range []string{indexSuffix, timeIndexSuffix} {
			mem := vfs.NewMem(1)
			disk := vfs.NewFault(mem)
			opts := testOptions(disk)
			s, m := mustOpen(t, opts), &modelLog{}
			mustCreate(t, s, 1, 0)
			grow := func() {
				for range 16 {
					mustAppend(t, s.Log(1), m, testBatch(t, 1, 300, 1000+m.end, 'x'), 0)
				}
				mustFlush(t, s)
			}
			check := func() {
				checkLog(t, s.Log(1), m, 1000)
				for offset := range m.end {
					got, _, _, found, err := s.Log(1).View().OffsetForTimestamp(1000 + offset)
					require.NoError(t, err)
					require.True(t, found)
					require.Equal(t, offset, got)
				}
			}
			verify := func() int {
				v, err := s.Log(1).Verify(t.Context(), nil)
				require.NoError(t, err)
				require.Empty(t, s.Damaged())
				return v.Indexes
			}
			reopen := func() {
				s.Close()
				mem.Crash()
				s = mustOpen(t, opts, m.durable(1))
			}
			grow()
			reopen()
			var faults []*vfs.Injected
			for _, path := range listFiles(t, mem, s.partitionDir(1)) {
				if _, ok := parseName(path[len(s.partitionDir(1))+1:], suffix); ok {
					faults = append(faults, disk.Inject(vfs.Rule{Ops: ops, Path: path, Err: syscall.EIO}))
				}
			}
			require.Len(t, faults, 2, "a sealed and an active segment")
			check()
			grow()
			check()
			reopen()
			check()
			verify()
			for _, f := range faults {
				require.Positive(t, f.Fired())
				f.Remove()
			}
			verify()
			require.Zero(t, verify())
			for _, seg := range s.Log(1).View().files.segs[:2] {
				offsets, times, err := s.readIndexFiles(s.path(s.Log(1).segmentKey(&seg)))
				require.NoError(t, err)
				require.NotEmpty(t, offsets)
				require.NotEmpty(t, times)
			}
			reopen()
			check()
		}
	}
}
