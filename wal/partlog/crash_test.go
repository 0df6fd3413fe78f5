package partlog

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// crashWorkload drives r through everything that touches files: spilling,
// merging into segments, rolling, evictions over budget, log start advances,
// drops, emptied spill files, reopening. It ends early when the disk does.
func crashWorkload(r *rig) error {
	for range 4 {
		r.create()
	}
	for round := range 7 {
		r.append(1, 2, 40, 0)
		r.append(2, 3, 350, int32(round/3))
		for range 4 {
			r.append(3, 2, 600, 0)
		}
		if round < 3 {
			r.append(4, 1, 80, 0)
		}
		if round == 3 {
			r.drop(4)
			r.advance(3, r.live[3].end-5)
		}
		if round == 5 {
			r.advance(1, r.live[1].end)
			r.advance(2, r.live[2].logStart+4)
		}
		if err := r.flush(); err != nil {
			return err
		}
		for _, id := range r.ids() {
			if _, err := r.s.Log(id).Reclaim(context.Background(), nil); err != nil {
				return err
			}
		}
		if round == 4 {
			r.s.Close()
			if err := r.open(); err != nil {
				return err
			}
			r.replay()
		}
	}
	return nil
}

// Goal: R10, R11, R12: a crash at any operation of the file system loses
// nothing below the last checkpoint and leaves nothing that harms later.
// Method: the same workload with a crash at operation 1, 2, ..., in three
// strengths; then open, compare with the checkpoint, apply the rest, compare,
// flush, crash and open again.
func TestR10CrashAtEveryOperation(t *testing.T) {
	strengths := map[string]func(*vfs.Mem){
		"power loss": (*vfs.Mem).Crash, "torn": (*vfs.Mem).CrashTorn, "kill": (*vfs.Mem).Kill,
	}
	for name, crash := range strengths {
		for _, keep := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/keep=%t", name, keep), func(t *testing.T) {
				t.Parallel()
				for k := 1; ; k += sampled(t, 5) {
					if !crashAt(t, k, keep, crash) {
						t.Logf("less than %d operations", k)
						break
					}
				}
			})
		}
	}
}

// crashAt runs the workload with a crash at operation k, and returns false if
// the workload ended before.
func crashAt(t *testing.T, k int, keep bool, crash func(*vfs.Mem)) bool {
	t.Helper()
	mem := vfs.NewMem(uint64(k))
	fault := vfs.NewFault(mem)
	r := newRig(t, mem, fault)
	if keep {
		r.keepLog()
	}
	fault.CrashAt(k)
	err := r.open()
	if err == nil {
		err = crashWorkload(r)
		r.s.Close() // a second time after a reopen that did not succeed
	}
	if !fault.Crashed() {
		require.NoError(t, err)
		if kept := r.keptFiles(); keep != (kept > 0) {
			t.Fatalf("%d kept segments", kept)
		}
		return false
	}
	if !errors.Is(err, vfs.ErrCrashed) {
		// A removal after the last checkpoint may fail in silence.
		if err != nil {
			t.Fatalf("crash at %d: %v", k, err)
		}
	}
	crash(mem)
	if keep {
		r.log.f = nil
	}
	r.fs = mem
	r.opts.Files, r.opts.Budget = NewFileCache(4), NewBudget(3*2048)
	recoverAndCheck(t, r, k)
	if err := r.flush(); err != nil {
		t.Fatalf("crash at %d: flush after it: %v", k, err)
	}
	r.s.Close()
	mem.Crash()
	recoverAndCheck(t, r, k)
	r.s.Close()
	return true
}

// keptFiles counts the kept segments on the disk.
func (r *rig) keptFiles() (n int) {
	for _, id := range r.ids() {
		names, _ := r.mem.List(r.s.partitionDir(id))
		for _, name := range names {
			if _, ok := parseName(name, keptSuffix); ok {
				n++
			}
		}
	}
	return n
}

func recoverAndCheck(t *testing.T, r *rig, k int) {
	t.Helper()
	if err := r.open(); err != nil {
		t.Fatalf("crash at %d: open: %v", k, err)
	}
	r.checkCheckpoint()
	r.replay()
	r.check(800)
	for _, id := range r.ids() {
		for ts := int64(0); ts <= r.clock+1; ts += 1 + r.clock/9 {
			r.checkTimes(id, ts)
		}
	}
	if t.Failed() {
		t.Fatalf("crash at %d", k)
	}
}

// Goal: R10, R12: the same for small partitions only, whose extents are moved
// from one spill file to another, with torn writes in many variations: a good
// footer must mean good extents.
func TestR10CrashWhileSpillFilesAreMerged(t *testing.T) {
	for seed := range uint64(6) {
		for k, again := 1, true; again; k++ {
			mem := vfs.NewMem(seed*1000 + uint64(k))
			fault := vfs.NewFault(mem)
			r := newRig(t, mem, fault)
			r.opts.SpillBytes = 16 << 10
			r.opts.MaxSpillFiles = 3
			r.opts.Budget = nil
			fault.CrashAt(k)
			err := r.open()
			for round := 0; err == nil && round < 8; round++ {
				if round%2 == 0 {
					r.create()
				}
				r.append(r.nextID, 1, 800, 0) // the others are idle
				err = r.flush()
			}
			again = fault.Crashed()
			if r.s != nil {
				r.s.Close()
			}
			if !again && err != nil {
				t.Fatal(err)
			}
			mem.CrashTorn()
			r.fs = mem
			recoverAndCheck(t, r, k)
			r.s.Close()
		}
	}
}

// Goal: R10: the end that a checkpoint names is found again, whatever appends put into
// spill files while its flush was under way, and however those were merged since. Method:
// batches that come between the beginning of a flush and its end are over budget, so that
// the appends themselves write what the flush has not got to.
func TestR10AppendsWriteWhileAFlushIsUnderWay(t *testing.T) {
	t.Parallel()
	for extents := range 2 * maxExtents {
		mem := vfs.NewMem(uint64(extents))
		r := newRig(t, mem, mem)
		r.opts.SpillBytes = 16 << 10
		require.NoError(t, r.open())
		r.create()
		for range extents {
			r.append(1, 1, 10, 0)
			require.NoError(t, r.flush())
		}
		r.append(1, 2, 100, 0)
		r.append(1, 2, 100, 1)
		f, state := r.s.BeginFlush(), cloneModels(r.live)
		r.create()
		for range 30 {
			r.append(1, 1, 100, 0)
			r.append(2, 1, 900, 0)
		}
		if v := r.s.Log(1).View(); v.fileEnd <= state[1].end {
			t.Fatalf("nothing was written early: files end at %d, the checkpoint at %d", v.fileEnd, state[1].end)
		}
		require.NoError(t, f.Run(t.Context()))
		r.ckpt = state
		mem.Crash()
		r.s.Close()
		r.opts.Budget = NewBudget(3 * 2048)
		recoverAndCheck(t, r, extents)
		r.s.Close()
	}
}

// Goal: R10, R12: what is cut or deleted at the first touch is so for good with
// the next checkpoint: it does not come back with a crash and does not mix with
// what is written later. Method: junk behind the durable end of log and indexes,
// and as a segment further on; touch, flush, write over it, crash, open.
func TestR10CutIsDurable(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	r.opts.Budget = nil
	require.NoError(t, r.open())
	r.create()
	for range 10 {
		r.append(1, 1, 180, 0)
	}
	require.NoError(t, r.flush())
	r.s.Close()
	mem.Kill()
	files := listFiles(t, mem, "/data/s1/r1/p1")
	sizes := map[string]int64{}
	for _, path := range files {
		b := readWhole(t, mem, path)
		sizes[path] = int64(len(b))
		writeWhole(t, mem, path, append(b, testBatch(t, 1, 700, 1, 'j')...))
		syncFile(t, mem, path)
	}
	junk := "/data/s1/r1/p1/00000000000000000012.log"
	writeWhole(t, mem, junk, testBatch(t, 1, 700, 1, 'j'))
	syncFile(t, mem, junk)
	require.NoError(t, mem.SyncDir("/data/s1/r1/p1"))
	require.NoError(t, r.open())
	r.check(1000)
	require.NoError(t, r.flush())
	crashed := mem.Clone()
	crashed.Crash()
	for path, size := range sizes {
		if info, err := crashed.Stat(path); err != nil || info.Size != size {
			t.Errorf("%s has %d bytes after it was cut and a crash, want %d, %v", path, info.Size, size, err)
		}
	}
	r.append(1, 5, 220, 0)
	require.NoError(t, r.flush())
	if f := r.s.Log(1).View().files; len(f.segs) != 1 || len(f.spill) != 0 {
		t.Fatalf("%d segments: a new one syncs the directory", len(f.segs))
	}
	r.s.Close()
	mem.Crash()
	recoverAndCheck(t, r, 0)
	if _, err := mem.Stat(junk); err == nil {
		t.Error("the junk segment is back")
	}
	r.s.Close()
}

func syncFile(t *testing.T, fsys vfs.FS, path string) {
	t.Helper()
	f, err := fsys.OpenReadWrite(path)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.Sync())
}

// Goal: R10: a partition that is first touched after a commit is cleaned as
// of that commit, and spill files that an uncommitted flush emptied go with
// the next one.
func TestR10LateAndInheritedCleaning(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	r.opts.Budget = nil
	require.NoError(t, r.open())
	r.create()
	r.create()
	for range 10 {
		r.append(1, 1, 900, 0)
	}
	r.append(2, 1, 100, 0)
	require.NoError(t, r.flush())
	r.s.Close()
	require.NoError(t, r.open())
	before := len(listFiles(t, mem, "/data/s1/r1/p1"))
	r.advance(1, 8)
	r.append(2, 1, 2000, 0)
	require.NoError(t, r.s.BeginFlush().Run(t.Context())) // no checkpoint
	if len(listFiles(t, mem, "/data/s1/r1/p1")) != before || len(listFiles(t, mem, "/data/s1/r1/spill")) != 1 {
		t.Fatal("files went without a checkpoint")
	}
	require.NoError(t, r.flush())
	if n := len(listFiles(t, mem, "/data/s1/r1/spill")); n != 0 {
		t.Errorf("%d spill files after the next checkpoint", n)
	}
	r.check(1000)
	if n := len(listFiles(t, mem, "/data/s1/r1/p1")); n >= before {
		t.Errorf("%d files of %d after the first touch", n, before)
	}
	r.s.Close()
}

// Goal: the chain of spill extents reaches as far down as one can, and not
// below the log start offset.
func TestResolveChain(t *testing.T) {
	x := func(base, end int64) spillExtent { return spillExtent{base: base, end: end} }
	cases := []struct {
		name       string
		candidates []spillExtent
		start, end int64
		want       string
	}{
		{"none", nil, 0, 10, "[]"},
		{"one", []spillExtent{x(5, 10)}, 0, 10, "[5-10]"},
		{"does not end there", []spillExtent{x(5, 9), x(5, 11)}, 0, 10, "[]"},
		{"chain", []spillExtent{x(8, 10), x(2, 5), x(5, 8)}, 0, 10, "[2-5 5-8 8-10]"},
		{"gap", []spillExtent{x(8, 10), x(2, 5), x(6, 8)}, 0, 10, "[6-8 8-10]"},
		{"longest", []spillExtent{x(1, 4), x(8, 10), x(4, 10), x(6, 8)}, 0, 10, "[1-4 4-10]"},
		{"longest in other order", []spillExtent{x(4, 10), x(1, 4), x(6, 8), x(8, 10)}, 0, 10, "[1-4 4-10]"},
		{"the short one last", []spillExtent{x(3, 10), x(9, 10)}, 0, 10, "[3-10]"},
		{"log start", []spillExtent{x(8, 10), x(5, 8), x(2, 5)}, 6, 10, "[5-8 8-10]"},
		{"log start at a border", []spillExtent{x(8, 10), x(5, 8)}, 8, 10, "[8-10]"},
		{"empty log", []spillExtent{x(8, 10)}, 10, 10, "[]"},
		{"duplicates", []spillExtent{x(5, 10), x(5, 10)}, 0, 10, "[5-10]"},
	}
	for _, c := range cases {
		var got []string
		for _, e := range resolveChain(c.candidates, c.start, c.end) {
			got = append(got, fmt.Sprintf("%d-%d", e.base, e.end))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

// Goal: R10: a crash while an earlier crash is repaired does no harm either.
// Method: a crash with torn writes in the middle of the workload; then a
// second one at operation 1, 2, ... of open, first reads, replay and flush.
func TestR10CrashDuringRecovery(t *testing.T) {
	for _, first := range []int{60, 120, 150, 200, 240} {
		for k, again := 1, true; again; k += sampled(t, 3) {
			again = crashTwice(t, first, k)
		}
	}
}

func crashTwice(t *testing.T, first, k int) bool {
	t.Helper()
	mem := vfs.NewMem(uint64(first*1000 + k))
	fault := vfs.NewFault(mem)
	r := newRig(t, mem, fault)
	fault.CrashAt(first)
	require.NoError(t, r.open())
	if err := crashWorkload(r); err == nil {
		t.Fatalf("no crash at %d", first)
	}
	r.s.Close()
	mem.CrashTorn()
	fault = vfs.NewFault(mem)
	fault.CrashAt(k)
	r.fs = fault
	err := r.open()
	if err == nil {
		for _, id := range r.ids() { // cut what can be cut
			if l := r.s.Log(id); l != nil {
				_, _ = readAll(l.View(), l.View().LogStart(), 500)
			}
		}
		if !fault.Crashed() {
			r.replay()
			err = r.flush()
		}
		r.s.Close()
	}
	if !fault.Crashed() {
		require.NoError(t, err)
		return false
	}
	mem.CrashTorn()
	r.fs = mem
	recoverAndCheck(t, r, k)
	r.s.Close()
	return true
}

// Goal: R10: between the decision and the checkpoint every file stays, after
// Commit it goes. Method: list the directories around a flush that drops one
// partition, advances another beyond its segments, and empties a spill file.
func TestR10FilesGoOnlyAfterCommit(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	for range 3 {
		r.create()
	}
	for range 20 {
		r.append(1, 2, 600, 0)
		r.append(2, 2, 600, 0)
	}
	r.append(3, 1, 100, 0)
	require.NoError(t, r.flush())
	count := func(dir string) int {
		names, err := mem.List(dir)
		if err != nil {
			return 0
		}
		return len(names)
	}
	before1, before2 := count("/data/s1/r1/p1"), count("/data/s1/r1/p2")
	r.drop(1)
	r.advance(2, r.live[2].end)
	r.append(3, 2, 700, 0) // grows out of the spill file
	f := r.s.BeginFlush()
	require.NoError(t, f.Run(t.Context()))
	if count("/data/s1/r1/p1") != before1 || count("/data/s1/r1/p2") != before2 || count("/data/s1/r1/spill") == 0 {
		t.Fatal("files went before the checkpoint")
	}
	if _, err := r.s.Create(1, 0); !errors.Is(err, ErrExists) {
		t.Fatalf("create of an id that waits for its removal: %v", err)
	}
	f.Commit()
	if n := count("/data/s1/r1/p1") + count("/data/s1/r1/p2") + count("/data/s1/r1/spill"); n != 0 {
		t.Fatalf("%d files after the checkpoint", n)
	}
	r.check(1000)
}

// Goal: R10: open deletes what the checkpoint does not know, and nothing
// that belongs to others. Method: strange names beside the store's.
func TestR10OpenDeletesUnknownFiles(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	require.NoError(t, r.open())
	id := r.create()
	for range 10 {
		r.append(id, 2, 600, 0)
	}
	require.NoError(t, r.flush())
	r.s.Close()
	dir := "/data/s1/r1/"
	for _, name := range []string{"p77", "checkpoint", "staging"} {
		require.NoError(t, mem.MkdirAll(dir+name))
	}
	ours := []string{
		"p77/00000000000000000000.log", "p1/junk", "p1/00000000000000000001.index",
		fmt.Sprintf("p1/%020d.log", 5000), "spill/x", fmt.Sprintf("spill/%020d.spill", 99),
	}
	others := []string{"checkpoint/full", "staging/p1", "note", "p01"}
	for _, name := range append(ours, others...) {
		f, err := mem.Create(dir + name)
		require.NoError(t, err)
		f.Close()
	}
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	r.check(1000)
	for _, name := range ours {
		if _, err := mem.Stat(dir + name); err == nil {
			t.Errorf("%s is still there", name)
		}
	}
	for _, name := range others {
		if _, err := mem.Stat(dir + name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Goal: the indexes of a sealed segment are durable with the checkpoint, so
// that they may be trusted from then on.
func TestSealedIndexesAreDurable(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	r.create()
	for range 30 {
		r.append(1, 1, 300, 0)
	}
	require.NoError(t, r.flush())
	after := mem.Clone()
	after.Crash()
	segs := r.s.Log(1).View().files.segs
	for _, seg := range segs[:len(segs)-1] {
		offsetPath, timePath := indexPaths(r.s.path(r.s.Log(1).segmentKey(&seg)))
		for _, path := range []string{offsetPath, timePath} {
			if before, after := len(readWhole(t, mem, path)), len(readWhole(t, after, path)); !seg.sealed || before == 0 || before != after {
				t.Errorf("sealed %t, %s had %d bytes, %d after a crash", seg.sealed, path, before, after)
			}
		}
	}
}

// Goal: a time index that lost its end with the last crash is not taken for
// the whole: the largest timestamp may have been in the lost part. Method: a
// peak in the middle of the segment, the time index cut before it.
func TestTimeIndexThatLostItsEnd(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.SegmentBytes = 1 << 20
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for i := range int64(60) {
		mustAppend(t, l, m, testBatch(t, 1, 200, 5000-(i-30)*(i-30), 'x'), 1)
	}
	mustFlush(t, s)
	s.Close()
	times := readWhole(t, mem, fixtureStem+timeIndexSuffix)
	for n := 0; n <= len(times); n += timeEntryBytes {
		mem := mem.Clone()
		writeWhole(t, mem, fixtureStem+timeIndexSuffix, times[:n])
		opts.FS = mem
		s := mustOpen(t, opts, m.durable(1))
		if offset, ts, _, _, err := s.Log(1).View().MaxTimestamp(); offset != 30 || ts != 5000 || err != nil {
			t.Errorf("%d bytes of time index: the maximum is %d at %d, %v", n, ts, offset, err)
		}
		for ts := int64(4000); ts < 5010; ts += 9 {
			checkOneTime(t, s.Log(1), m, ts)
		}
		// What is appended continues a good index.
		mustAppend(t, s.Log(1), m.clone(), testBatch(t, 1, 2000, 4800, 'y'), 1)
		mustFlush(t, s)
		if got := readWhole(t, mem, fixtureStem+timeIndexSuffix); len(got) < len(times) || string(got[:len(times)]) != string(times) {
			t.Errorf("%d bytes of time index: it was not restored", n)
		}
		s.Close()
	}
}
