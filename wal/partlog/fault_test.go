package partlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: R12: any fsync error is returned by Run as ErrSync and is final, also
// if a later fsync would succeed. Method: fail the nth sync of files or
// directories of a flush, for every n.
func TestR12SyncErrorIsFinal(t *testing.T) {
	for _, ops := range []vfs.Op{vfs.OpSync, vfs.OpSyncDir} {
		seen := 0
		for n := 1; ; n++ {
			mem := vfs.NewMem(1)
			fault := vfs.NewFault(mem)
			r := newRig(t, mem, fault)
			require.NoError(t, r.open())
			for id := r.create(); id < 4; id = r.create() {
				for range 4 * id {
					r.append(id, 2, 200*int(id-1)+20, 0)
				}
			}
			rule := fault.Inject(vfs.Rule{Ops: ops, Nth: n, Times: 1, Err: syscall.EIO})
			err := r.flush()
			if rule.Fired() == 0 {
				require.NoError(t, err)
				break
			}
			seen++
			if !errors.Is(err, ErrSync) || !errors.Is(err, syscall.EIO) {
				t.Fatalf("sync %d: %v", n, err)
			}
			if err := r.flush(); !errors.Is(err, ErrSync) {
				t.Fatalf("sync %d: the next flush returned %v", n, err)
			}
			r.check(1000)
			r.s.Close()
		}
		if seen < 2 {
			t.Fatalf("only %d syncs in a flush", seen)
		}
	}
}

// Goal: a write error, such as a full disk, costs nothing but time: all data
// stays readable, appends go on, and the first flush with space succeeds.
// Method: fail every nth write, create or mkdir of a flush, some of them
// torn; then flush again and reopen.
func TestFullDiskIsNotFinal(t *testing.T) {
	for _, torn := range []bool{false, true} {
		for n := 1; ; n += sampled(t, 4) {
			mem := vfs.NewMem(1)
			fault := vfs.NewFault(mem)
			r := newRig(t, mem, fault)
			require.NoError(t, r.open())
			for id := r.create(); id < 5; id = r.create() {
				for range 3 * id {
					r.append(id, 2, 200*int(id-1)+20, 0)
				}
			}
			require.NoError(t, r.flush())
			for id := range uint64(4) {
				for range 3 * (id + 1) {
					r.append(id+1, 2, 200*int(id)+20, 0)
				}
			}
			rule := fault.Inject(vfs.Rule{Ops: vfs.OpWrite | vfs.OpCreate | vfs.OpMkdir, Nth: n, Times: 3, Torn: torn, Err: syscall.ENOSPC})
			err := r.flush()
			fired := rule.Fired()
			if fired > 0 && !errors.Is(err, syscall.ENOSPC) || fired == 0 && err != nil {
				t.Fatalf("write %d: %v", n, err)
			}
			r.check(1000)
			for _, id := range r.ids() {
				r.append(id, 1, 900, 0) // over budget, into the same errors
			}
			rule.Remove()
			r.check(1000)
			if err := r.flush(); err != nil {
				t.Fatalf("write %d: with space again: %v", n, err)
			}
			if used := r.opts.Budget.Used(); used != 0 {
				t.Fatalf("%d bytes of tail after a commit", used)
			}
			r.check(1000)
			r.s.Close()
			mem.Crash()
			recoverAndCheck(t, r, n)
			r.s.Close()
			if fired == 0 {
				break
			}
		}
	}
}

// Goal: R14: an append over budget that the disk refuses is not lost.
func TestR14AppendOverBudgetOnFullDisk(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	r := newRig(t, mem, fault)
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	id := r.create()
	rule := fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC})
	for range 100 {
		r.append(id, 1, 400, 0)
	}
	if rule.Fired() == 0 || r.opts.Budget.Used() <= r.opts.Budget.Limit() {
		t.Fatal("nothing was tried")
	}
	rule.Remove()
	r.append(id, 1, 400, 0)
	if used := r.opts.Budget.Used(); used > r.opts.Budget.Limit()+2048 {
		t.Fatalf("%d bytes of tail with space again", used)
	}
	r.check(1000)
}

// listFiles returns all files below dir.
func listFiles(t *testing.T, fsys vfs.FS, dir string) (files []string) {
	t.Helper()
	names, err := fsys.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		require.NoError(t, err)
		if info.IsDir {
			files = append(files, listFiles(t, fsys, path)...)
		} else {
			files = append(files, path)
		}
	}
	return files
}

// flipBit changes one bit of a file for good.
func flipBit(t *testing.T, fsys vfs.FS, path string, at int64, bit int) {
	t.Helper()
	f, err := fsys.OpenReadWrite(path)
	require.NoError(t, err)
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1 << bit
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
}

// readsOnlyTruth reads like a consumer that skips what is damaged, and returns
// false if anything returned differs from the model.
func readsOnlyTruth(l *Log, m *modelLog) (damaged bool, ok bool) {
	var r Read
	defer r.Release()
	for i, b := range m.batches {
		if m.bases[i] < m.logStart {
			continue
		}
		err := l.View().Read(&r, m.bases[i], 1, true, math.MaxInt64)
		if err != nil {
			if isCorruption(err) == nil {
				return false, false
			}
			damaged = true
			continue
		}
		if !bytes.Equal(bytes.Join(r.Bufs, nil), b) {
			return damaged, false
		}
	}
	return damaged, true
}

// Goal: a flipped bit anywhere is never served. In a log or spill file it is
// a CorruptionError or without effect, in an index without effect. Method:
// flip one bit per byte of every file of a small store, open, read every
// batch, look up times, flush more; compare with the model.
func TestFlippedBitIsNeverServed(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	require.NoError(t, r.open())
	r.create()
	r.create()
	for i := range 12 {
		r.append(1, 2, 150+10*i, int32(i/6)-int32((i-1)/6))
	}
	r.append(2, 2, 100, 0)
	require.NoError(t, r.flush())
	r.append(2, 2, 100, 1)
	require.NoError(t, r.flush())
	r.s.Close()
	kinds := map[string]int{}
	for _, path := range listFiles(t, mem, "/data") {
		info, err := mem.Stat(path)
		require.NoError(t, err)
		for at := int64(0); at < info.Size; at += int64(sampled(t, 7)) {
			bit := int(at*7+3) % 8
			damaged := checkFlip(t, r, mem.Clone(), path, at, bit)
			if index := strings.HasSuffix(path, "index"); damaged && index {
				t.Fatalf("bit %d of byte %d of %s: an index must not matter", bit, at, path)
			}
			if damaged {
				kinds[filepath.Ext(path)]++
			}
		}
	}
	if kinds[logSuffix] == 0 || kinds[spillSuffix] == 0 {
		t.Fatalf("damage was found in %v", kinds)
	}
}

func checkFlip(t *testing.T, r *rig, mem *vfs.Mem, path string, at int64, bit int) (damaged bool) {
	t.Helper()
	flipBit(t, mem, path, at, bit)
	c := newRig(t, mem, mem)
	c.opts.Budget = NewBudget(1 << 30)
	c.live, c.ckpt, c.nextID, c.clock = cloneModels(r.live), cloneModels(r.ckpt), r.nextID, r.clock
	if err := c.open(); err != nil {
		t.Fatalf("bit %d of byte %d of %s: open: %v", bit, at, path, err)
	}
	defer c.s.Close()
	for _, id := range c.ids() {
		d, ok := readsOnlyTruth(c.s.Log(id), c.live[id])
		if !ok {
			t.Fatalf("bit %d of byte %d of %s: partition %d differs", bit, at, path, id)
		}
		damaged = damaged || d
	}
	if damaged {
		return true
	}
	for _, id := range c.ids() {
		for _, ts := range []int64{1, c.clock / 2, c.clock} {
			c.checkTimes(id, ts)
		}
		c.append(id, 2, 700, 0)
	}
	if err := c.flush(); err != nil {
		t.Fatalf("bit %d of byte %d of %s: flush: %v", bit, at, path, err)
	}
	for _, id := range c.ids() {
		d, ok := readsOnlyTruth(c.s.Log(id), c.live[id])
		if !ok {
			t.Fatalf("bit %d of byte %d of %s: partition %d differs after a flush", bit, at, path, id)
		}
		damaged = damaged || d
	}
	return damaged
}

// Goal: damage does not stop a partition's new data or other partitions:
// they are flushed behind a hole that reads report. Method: lose a segment,
// a spill file, or cut the last segment; append, flush, reopen.
func TestDamageLeavesAHole(t *testing.T) {
	for _, victim := range []string{"p1/00000000000000000000.log", "p1 cut", "spill"} {
		t.Run(victim, func(t *testing.T) {
			mem := vfs.NewMem(1)
			r := newRig(t, mem, mem)
			var reported []uint64
			r.opts.OnDamage = func(id uint64, d *CorruptionError) { reported = append(reported, id) }
			require.NoError(t, r.open())
			r.create()
			r.create()
			for range 12 {
				r.append(1, 2, 300, 0)
			}
			r.append(2, 1, 10, 0)
			require.NoError(t, r.flush())
			r.append(1, 1, 20, 0)
			require.NoError(t, r.flush())
			r.s.Close()
			breakFiles(t, mem, victim)
			require.NoError(t, r.open())
			for range 6 {
				r.append(1, 2, 300, 0)
			}
			r.append(2, 1, 900, 0)
			for range 2 {
				require.NoError(t, r.flush())
			}
			check := func() {
				t.Helper()
				damaged, ok := readsOnlyTruth(r.s.Log(1), r.live[1])
				if !damaged || !ok {
					t.Fatalf("damaged %t, ok %t", damaged, ok)
				}
				m := r.live[1]
				r.checkRead(1, m.bases[13], math.MaxInt32, true, math.MaxInt64)
				if victim != "spill" {
					checkLog(t, r.s.Log(2), r.live[2], 1000)
				}
			}
			check()
			if !slices.Contains(reported, 1) || len(r.s.Damaged()) == 0 || r.s.Log(1).Damage().Error() == "" {
				t.Fatalf("damage of partition 1 was not reported: %v", reported)
			}
			r.s.Close()
			require.NoError(t, r.open())
			defer func() { r.s.Close() }()
			check()
		})
	}
}

func breakFiles(t *testing.T, mem *vfs.Mem, victim string) {
	t.Helper()
	switch victim {
	case "spill":
		for _, path := range listFiles(t, mem, "/data/s1/r1/spill") {
			require.NoError(t, mem.Remove(path))
		}
	case "p1 cut":
		files := slices.DeleteFunc(listFiles(t, mem, "/data/s1/r1/p1"), func(path string) bool { return filepath.Ext(path) != logSuffix })
		f, err := mem.OpenReadWrite(files[len(files)-1])
		require.NoError(t, err)
		defer f.Close()
		require.NoError(t, f.Truncate(100))
	default:
		require.NoError(t, mem.Remove("/data/s1/r1/"+victim))
	}
}

// Goal: a read error of the disk is returned as it is: it is neither damage
// nor the end of the log.
func TestReadErrorIsReturned(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	r := newRig(t, mem, fault)
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	r.create()
	for range 10 {
		r.append(1, 2, 600, 0)
	}
	require.NoError(t, r.flush())
	r.s.Close()
	require.NoError(t, r.open())
	for _, ops := range []vfs.Op{vfs.OpList, vfs.OpStat, vfs.OpOpen, vfs.OpRead} {
		rule := fault.Inject(vfs.Rule{Ops: ops, Err: syscall.EIO})
		var read Read
		err := r.s.Log(1).View().Read(&read, 0, 1000, true, math.MaxInt64)
		if rule.Fired() == 0 || !errors.Is(err, syscall.EIO) || isCorruption(err) != nil || read.Bytes != 0 {
			t.Fatalf("op %d: %v", ops, err)
		}
		rule.Remove()
	}
	r.check(1000)
}

// Goal: Run stops at a cancelled context or a Pace error and can be followed
// by another flush; a flush that was replaced does nothing.
func TestFlushEndsEarly(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	stop := errors.New("stop")
	var paced int
	r.opts.Pace = func(_ context.Context, n int) error {
		paced += n
		return stop
	}
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	r.create()
	for range 10 {
		r.append(1, 2, 600, 0)
	}
	first := r.s.BeginFlush()
	if err := first.Run(t.Context()); !errors.Is(err, stop) || paced == 0 {
		t.Fatalf("%v after %d bytes", err, paced)
	}
	r.s.opts.Pace = nil
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	second := r.s.BeginFlush()
	if err := second.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	third := r.s.BeginFlush()
	if err := second.Run(t.Context()); !errors.Is(err, ErrFlushState) {
		t.Fatalf("a replaced flush: %v", err)
	}
	second.Commit()
	if third.Partitions() != 1 {
		t.Fatalf("the third flush covers %d partitions", third.Partitions())
	}
	require.NoError(t, third.Run(t.Context()))
	third.Commit()
	r.check(1000)
	if used := r.opts.Budget.Used(); used != 0 {
		t.Fatalf("%d bytes of tail after a commit", used)
	}
}

// Goal: a spill file of a newer version is refused, not deleted.
func TestNewerSpillVersionIsRefused(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	require.NoError(t, r.open())
	r.create()
	r.append(1, 1, 10, 0)
	require.NoError(t, r.flush())
	r.s.Close()
	path := listFiles(t, mem, "/data/s1/r1/spill")[0]
	sound, err := vfs.ReadFile(mem, path)
	require.NoError(t, err)
	for version, longer := range map[uint32]int{2: 0, 3: 0, 4: 8} { // 3 is one bit away from 1
		b := slices.Insert(slices.Clone(sound), len(sound)-spillFooter, make([]byte, longer)...)
		footer := b[len(b)-spillFooter:]
		binary.BigEndian.PutUint32(footer[24:], version)
		binary.BigEndian.PutUint32(footer[28:], crc32.Checksum(b[binary.BigEndian.Uint64(footer[8:]):len(b)-12], castagnoli))
		require.NoError(t, vfs.ReplaceFile(mem, path, b))
		err = r.open()
		if newer, ok := errors.AsType[*VersionError](err); !ok || newer.Version != version || !strings.Contains(err.Error(), path) {
			t.Fatal(version, err)
		}
		if _, err := mem.Stat(path); err != nil {
			t.Fatal(err)
		}
	}
}
