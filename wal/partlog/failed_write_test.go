package partlog

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: what a refused write to a segment leaves behind does not count, however the records
// come to files later. Method: an append over budget is refused after a part of it; then the
// write-ahead log keeps the records, and the store is opened again.
func TestRefusedSegmentWriteNeverCounts(t *testing.T) {
	for name, before := range map[string][]int{ // bytes of the records that are there already
		"of a new segment":           {700, 700, 700}, // kept: the refused write begins a segment
		"of a segment that is there": {1100},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem(1)
			disk := vfs.NewFault(mem)
			opts := testOptions(disk)
			opts.SegmentBytes = 1 << 20
			opts.Log, opts.KeepBytes, opts.KeepRunBytes = newEntryLog(t, mem, 4<<10), 1, 1
			opts.ChunkBytes, opts.Budget = 2048, NewBudget(8*2048)
			s := mustOpen(t, opts)
			l, m := mustCreate(t, s, 1, 0), &modelLog{}
			add := func(bytes int) { mustAppend(t, l, m, testBatch(t, 1, bytes, 1000, byte(m.end)), 0) }
			for _, n := range before {
				add(n)
			}
			mustFlush(t, s)

			refused := disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Path: "*.log", Times: 1, Torn: true, Err: syscall.EIO})
			for refused.Fired() == 0 {
				add(700)
			}
			mustFlush(t, s)
			checkLog(t, l, m, 1000)
			s.Close()

			s = mustOpen(t, opts, m.durable(1))
			require.NoError(t, s.Log(1).Load())
			checkLog(t, s.Log(1), m, 1000)
			if _, _, _, _, err := s.Log(1).View().MaxTimestamp(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Goal: a spill file ends with its footer, whatever was refused before. Method: the disk is
// full for a moment and takes a part of an append over budget; the next flush succeeds, and
// the store is opened again.
func TestRefusedSpillWriteHidesNoFooter(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem(1))
	opts := testOptions(disk)
	opts.ChunkBytes, opts.Budget = 2048, NewBudget(4*2048)
	s := mustOpen(t, opts)
	large, small := &modelLog{}, &modelLog{}
	mustAppend(t, mustCreate(t, s, 1, 0), large, testBatch(t, 1, 1200, 1000, 'l'), 0)
	mustAppend(t, mustCreate(t, s, 2, 0), small, testBatch(t, 1, 10, 1000, 's'), 0)
	mustFlush(t, s)
	s.Close()

	s = mustOpen(t, opts, large.durable(1), small.durable(2))
	mustAppend(t, s.Log(2), small, testBatch(t, 1, 10, 1000, 's'), 0)
	full := disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Path: "*.spill", Nth: 2, Times: 1, Torn: true, Err: syscall.ENOSPC})
	for full.Fired() == 0 {
		mustAppend(t, s.Log(1), large, testBatch(t, 1, 900, 1000, 'l'), 0)
	}
	mustFlush(t, s)
	checkLog(t, s.Log(1), large, 1000)
	checkLog(t, s.Log(2), small, 1000)
	s.Close()

	s = mustOpen(t, opts, large.durable(1), small.durable(2))
	checkLog(t, s.Log(1), large, 1000)
	checkLog(t, s.Log(2), small, 1000)
}
