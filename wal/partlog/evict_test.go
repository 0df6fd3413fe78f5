package partlog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: R14: memory that many partitions share is given back with few large
// writes: what a partition has in later chunks goes with what it has in the
// oldest one.
func TestEvictionWritesWhatPartitionsHaveInLaterChunks(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	opts.SegmentBytes = 1 << 20
	opts.ChunkBytes = 64 << 10
	opts.Budget = NewBudget(1 << 20)
	s := mustOpen(t, opts)
	models := make([]modelLog, 32)
	for id := range models {
		mustCreate(t, s, uint64(id), 0)
	}
	for counterValue(t, s.opts.Metrics.evictions) == 0 {
		for id := range models {
			mustAppend(t, s.Log(uint64(id)), &models[id], testBatch(t, 2, 600, 1, byte(id)), 0)
		}
	}
	for id := range models {
		l := s.Log(uint64(id))
		v := l.view.Load()
		if n := len(v.tail) - v.firstDirty(); n > 1 {
			t.Errorf("partition %d: %d batches are in no file after an eviction", id, n)
		}
		checkLog(t, l, &models[id], 1000)
	}
}

// Goal: R14: a replay over budget does not look at the directories of partitions
// that nobody has touched since open: with thousands of them, that took longer
// than all the rest of a start. What it wrote elsewhere is read as before, also
// after the next start.
func TestReplayOverBudgetLeavesDirectoriesAlone(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	r := newRig(t, mem, fault)
	require.NoError(t, r.open())
	for range 20 {
		r.append(r.create(), 2, 2000, 0) // enough for segments
	}
	require.NoError(t, r.flush())
	r.s.Close()
	looks := fault.Inject(vfs.Rule{Ops: vfs.OpList, Path: "p*"})
	require.NoError(t, r.open())
	for _, id := range r.ids() {
		r.append(id, 2, 2000, 0)
	}
	if n := looks.Fired(); n > 0 || counterValue(t, r.s.opts.Metrics.evictions) == 0 {
		t.Errorf("%d partition directories were read by evictions", n)
	}
	r.check(1000)
	if looks.Fired() == 0 {
		t.Error("a reader looks at its partition's directory")
	}
	require.NoError(t, r.flush())
	r.s.Close()
	require.NoError(t, r.open())
	r.check(1000)
	r.s.Close()
}

// Goal: R14: a flush gives memory back while it writes, not only when all of it is
// durable: else the node would need as much again for what comes meanwhile.
func TestFlushGivesMemoryBackAsItWrites(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	opts.SegmentBytes = 64 << 20
	opts.ChunkBytes = 64 << 10
	opts.Budget = NewBudget(1 << 30)
	var used []int64
	opts.Pace = func(context.Context, int) error {
		used = append(used, opts.Budget.Used())
		return nil
	}
	s := mustOpen(t, opts)
	models := make([]modelLog, 4)
	for id := range models {
		mustCreate(t, s, uint64(id), 0)
	}
	for range 4 * pieceBytes / (16 << 10) {
		for id := range models {
			mustAppend(t, s.Log(uint64(id)), &models[id], testBatch(t, 1, 16<<10, 1, byte(id)), 0)
		}
	}
	all := opts.Budget.Used()
	require.NoError(t, s.BeginFlush().Run(t.Context()))
	if n := len(used); n < 16 || used[n/2] > all*3/4 || used[n-1] > all/8 {
		t.Fatalf("of %d bytes are left after each piece: %d", all, used)
	}
	for id := range models {
		checkLog(t, s.Log(uint64(id)), &models[id], 1<<20)
	}
}

// countingDisk counts the bytes that are written, and the most by one call.
type countingDisk struct {
	vfs.FS
	all, longest int
}

type countingFile struct {
	vfs.File
	c *countingDisk
}

func (c *countingDisk) Create(name string) (vfs.File, error) {
	f, err := c.FS.Create(name)
	return &countingFile{f, c}, err
}

func (f *countingFile) WriteAt(b []byte, off int64) (int, error) {
	f.c.all, f.c.longest = f.c.all+len(b), max(f.c.longest, len(b))
	return f.File.WriteAt(b, off)
}

// Goal: R14: what a replay has over budget is written about once, in pieces that fit into the budget.
// Method: 64 MiB of the log for one partition, with 4 MiB for the tails.
func TestR14ReplayWritesOnce(t *testing.T) {
	c := &countingDisk{FS: vfs.NewMem(1)}
	opts := Options{FS: c, Dir: "/data/s1/r1", Budget: NewBudget(4 << 20)}
	s := mustOpen(t, opts)
	b, m := bigBatch(t, 500<<10), &modelLog{}
	mustAppend(t, mustCreate(t, s, 1, 0), m, b, 0)
	mustFlush(t, s)
	s.Close()

	s = mustOpen(t, opts, m.durable(1))
	c.all, c.longest = 0, 0
	replayed := 0
	for ; replayed < 64<<20; replayed += len(b) {
		mustAppend(t, s.Log(1), m, b, 0)
	}
	if c.all > 2*replayed {
		t.Errorf("%d MiB were written to replay %d MiB", c.all>>20, replayed>>20)
	}
	if c.longest > 4<<20 {
		t.Errorf("one write of %d MiB was put together in memory, with a budget of 4 MiB", c.longest>>20)
	}
}
