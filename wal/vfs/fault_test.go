package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/bits"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

var errBroken = errors.New("broken on purpose")

func TestFaultRuleMatchesOpPathAndNth(t *testing.T) {
	f := NewFault(NewMem(1))
	rule := f.Inject(Rule{Ops: OpWrite, Path: "*.log", Nth: 2, Times: 1, Err: syscall.ENOSPC})
	log := mustCreate(t, f, "/a.log")
	other := mustCreate(t, f, "/a.idx")

	write := func(file File) error {
		_, err := file.WriteAt([]byte("x"), 0)
		return err
	}
	require.NoError(t, write(other))
	require.NoError(t, write(log), "the first match does not fire")
	require.NoError(t, write(other))
	require.ErrorIs(t, write(log), syscall.ENOSPC)
	require.NoError(t, write(log), "it fires once")
	require.Equal(t, 1, rule.Fired())
	require.Equal(t, 5, f.Count(OpWrite))
	require.Equal(t, 7, f.Count(OpMutating))

	always := f.Inject(Rule{Path: "/a.l*", Err: errBroken})
	require.ErrorIs(t, write(log), errBroken)
	require.ErrorIs(t, log.Sync(), errBroken)
	require.ErrorIs(t, f.Rename("/a.idx", "/a.lx"), errBroken, "by the new name")
	always.Remove()
	require.NoError(t, write(log))
}

// Every operation can fail, and has no effect then.
func TestFaultReachesEveryOperation(t *testing.T) {
	mem := NewMem(1)
	f := NewFault(mem)
	file := mustCreate(t, f, "/a")
	want := tree(t, mem, "/")
	f.Inject(Rule{Err: errBroken})
	ops := map[string]func() error{
		"Create":        func() error { _, err := f.Create("/b"); return err },
		"Open":          func() error { _, err := f.Open("/a"); return err },
		"OpenReadWrite": func() error { _, err := f.OpenReadWrite("/a"); return err },
		"Remove":        func() error { return f.Remove("/a") },
		"RemoveAll":     func() error { return f.RemoveAll("/a") },
		"Rename":        func() error { return f.Rename("/a", "/b") },
		"Link":          func() error { return f.Link("/a", "/b") },
		"MkdirAll":      func() error { return f.MkdirAll("/d") },
		"List":          func() error { _, err := f.List("/"); return err },
		"Stat":          func() error { _, err := f.Stat("/a"); return err },
		"SyncDir":       func() error { return f.SyncDir("/") },
		"Lock":          func() error { _, err := f.Lock("/LOCK"); return err },
		"DiskUsage":     func() error { _, err := f.DiskUsage("/"); return err },
		"ReadAt":        func() error { _, err := file.ReadAt(make([]byte, 1), 0); return err },
		"WriteAt":       func() error { _, err := file.WriteAt([]byte("x"), 0); return err },
		"WritevAt":      func() error { _, err := file.WritevAt([][]byte{[]byte("x")}, 0); return err },
		"Size":          func() error { _, err := file.Size(); return err },
		"Truncate":      func() error { return file.Truncate(10) },
		"Preallocate":   func() error { return file.Preallocate(10) },
		"Sync":          func() error { return file.Sync() },
		"Close":         func() error { return file.Close() },
	}
	for name, op := range ops {
		require.ErrorIs(t, op(), errBroken, name)
	}
	require.Equal(t, want, tree(t, mem, "/"))
}

func TestFaultTornWriteKeepsAPrefix(t *testing.T) {
	data := bytes.Repeat([]byte("abcdefgh"), 1000)
	lengths := make(map[int]bool)
	for seed := range uint64(20) {
		f := NewFault(NewMem(seed))
		f.Reseed(seed)
		f.Inject(Rule{Ops: OpWrite, Err: errBroken, Torn: true})
		file := mustCreate(t, f, "/a")
		n, err := file.WritevAt([][]byte{data[:3], data[3:5000], data[5000:]}, 0)
		require.ErrorIs(t, err, errBroken)
		require.Less(t, n, len(data), "seed %d", seed)
		require.Equal(t, string(data[:n]), readAll(t, file), "seed %d", seed)
		lengths[n] = true
	}
	require.Greater(t, len(lengths), 10)
}

// A failed fsync on Linux loses the data and lets the next fsync succeed:
// code that retries an fsync is wrong.
func TestFaultFailedSyncLosesTheData(t *testing.T) {
	mem := NewMem(1)
	f := NewFault(mem)
	file := mustCreate(t, f, "/a")
	require.NoError(t, f.SyncDir("/"))
	mustWriteAt(t, file, "lost", 0)
	f.Inject(Rule{Ops: OpSync, Times: 1, Err: syscall.EIO, DropDirty: true})
	require.ErrorIs(t, file.Sync(), syscall.EIO)
	require.NoError(t, file.Sync())
	require.Equal(t, "lost", readAll(t, file), "the page cache still shows it")
	mustWriteAt(t, file, "+", 4)
	require.NoError(t, file.Sync())
	mem.Crash()
	require.Equal(t, "\x00\x00\x00\x00+", readFile(t, mem, "/a"))
}

func TestFaultFlipsOneBit(t *testing.T) {
	f := NewFault(NewMem(1))
	file := mustCreate(t, f, "/a")
	want := bytes.Repeat([]byte{0x55}, 100)
	_, err := file.WriteAt(want, 0)
	require.NoError(t, err)
	f.Inject(Rule{Ops: OpRead, Times: 1, FlipBit: true})
	got := make([]byte, 200)
	n, err := file.ReadAt(got, 0)
	require.ErrorIs(t, err, io.EOF)
	flipped := 0
	for i := range want {
		flipped += bits.OnesCount8(got[i] ^ want[i])
	}
	require.Equal(t, 1, flipped)
	n, err = file.ReadAt(got[:n], 0)
	require.NoError(t, err)
	require.Equal(t, want, got[:n], "the disk itself is whole")
}

func TestFaultHangsUntilReleasedAndSlows(t *testing.T) {
	f := NewFault(NewMem(1))
	file := mustCreate(t, f, "/a")
	release := make(chan struct{})
	hang := f.Inject(Rule{Ops: OpSync, Times: 1, Hang: release})
	done := make(chan error)
	go func() { done <- file.Sync() }()
	<-hang.Reached()
	select {
	case <-done:
		t.Fatal("the operation did not hang")
	default:
	}
	require.NoError(t, f.SyncDir("/"), "others go on")
	close(release)
	require.NoError(t, <-done)

	slept := 0
	f.Inject(Rule{Ops: OpSync, Sleep: func() { slept++ }})
	require.NoError(t, file.Sync())
	require.Equal(t, 1, slept)
}

// Nothing that was started before the crash may reach the disk after it.
func TestFaultCrashStopsWhatHangs(t *testing.T) {
	mem := NewMem(1)
	syncedFile(t, mem, "/a", "a")
	require.NoError(t, mem.SyncDir("/"))
	f := NewFault(mem)
	release := make(chan struct{})
	hang := f.Inject(Rule{Ops: OpRename, Hang: release})
	done := make(chan error)
	go func() { done <- f.Rename("/a", "/b") }()
	<-hang.Reached()
	f.Crash()
	require.True(t, f.Crashed())
	mem.Crash()
	close(release)
	require.ErrorIs(t, <-done, ErrCrashed)
	require.Equal(t, "/a=a\n", tree(t, mem, "/"))
}

// Crash waits for operations that are already in the inner file system.
func TestFaultCrashWaitsForRunningOperations(t *testing.T) {
	inner := NewFault(NewMem(1))
	release := make(chan struct{})
	hang := inner.Inject(Rule{Ops: OpSyncDir, Hang: release})
	f := NewFault(inner)
	synced, crashed := make(chan error, 1), make(chan struct{})
	go func() { synced <- f.SyncDir("/") }()
	<-hang.Reached()
	go func() {
		f.Crash()
		close(crashed)
	}()
	select {
	case <-crashed:
		t.Fatal("Crash did not wait")
	default:
	}
	close(release)
	<-crashed
	require.NoError(t, <-synced)
}

func TestFaultProbabilityIsReproducible(t *testing.T) {
	run := func(seed uint64) (failures string) {
		f := NewFault(NewMem(1))
		f.Reseed(seed)
		f.Inject(Rule{Ops: OpStat, Probability: 0.5, Err: errBroken})
		for range 64 {
			if _, err := f.Stat("/"); err != nil {
				failures += "x"
			} else {
				failures += "."
			}
		}
		return failures
	}
	require.Equal(t, run(7), run(7))
	require.NotEqual(t, run(7), run(8))
	require.Contains(t, run(7), "x")
	require.Contains(t, run(7), ".")
}

func TestFaultCrashAtStopsTheWorldThere(t *testing.T) {
	workload := func(fsys FS) error {
		file, err := fsys.Create("/a")
		if err != nil {
			return err
		}
		if _, err := file.WriteAt([]byte("data"), 0); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		return fsys.SyncDir("/")
	}
	for k := 1; ; k++ {
		mem := NewMem(1)
		f := NewFault(mem)
		f.CrashAt(k)
		err := workload(f)
		if !f.Crashed() {
			require.NoError(t, err)
			require.Equal(t, 5, k, "four operations, four crash points")
			mem.Crash()
			require.Equal(t, "/a=data\n", tree(t, mem, "/"))
			return
		}
		require.ErrorIs(t, err, ErrCrashed)
		_, err = f.List("/")
		require.ErrorIs(t, err, ErrCrashed, "reads fail too")
		require.Equal(t, k, f.Count(OpMutating))
		mem.Crash()
		require.Empty(t, tree(t, mem, "/"))
	}
}

// Goal: a rule for a directory hits what lies in it and nothing beside it, and a
// full disk says so. Method: names that only look alike.
func TestFaultDirectoryAndNoSpace(t *testing.T) {
	mem := NewMem(1)
	require.NoError(t, mem.MkdirAll("/data/wal"))
	require.NoError(t, mem.MkdirAll("/data/wal2"))
	f := NewFault(mem)
	r := f.Inject(Rule{Ops: OpCreate, Dir: "/data/wal", Err: errors.New("broken")})
	_, err := f.Create("/data/wal/a")
	require.ErrorContains(t, err, "broken")
	file := mustCreate(t, f, "/data/wal2/a")
	file.Close()
	r.Remove()
	require.Equal(t, 1, r.Fired())
	r = f.Inject(Rule{Ops: OpDiskUsage, NoSpace: true})
	u, err := f.DiskUsage("/data")
	require.NoError(t, err)
	require.Zero(t, u.AvailBytes)
	r.Remove()
	u, err = f.DiskUsage("/data")
	require.NoError(t, err)
	require.Positive(t, u.AvailBytes)
}
