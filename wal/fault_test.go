package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

var errDisk = errors.New("disk error")

// fatals counts OnFatal calls and keeps the reason.
type fatals struct {
	n   atomic.Int32
	mu  sync.Mutex
	err error
}

func (f *fatals) on(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.n.Add(1)
	f.err = err
}

// An error of a write or fsync is told once, is the answer of every call from
// then on, and nothing is acknowledged after it although the disk works again.
func TestR12WriteAndSyncErrorsAreFatal(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpWrite, vfs.OpSync} {
		for _, reason := range []error{errDisk, syscall.EIO} {
			t.Run(fmt.Sprintf("%d/%v", op, reason), func(t *testing.T) {
				fault := vfs.NewFault(newMem(t))
				var f fatals
				opts := testOptions(fault)
				opts.OnFatal = f.on
				s := mustOpen(t, opts)
				eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
				save(t, s, update(1, 1, pb.State{Term: 1}, entries(1, 3, 1, 100)))
				synced := s.Stats().SyncedLSN
				fault.Inject(vfs.Rule{Ops: op, Times: 1, Err: reason})
				us := []pb.Update{update(1, 1, pb.State{Term: 2}, entries(4, 5, 2, 100))}
				require.ErrorIs(t, s.SaveRaftState(us, 1), reason)
				require.EqualValues(t, 1, f.n.Load(), "OnFatal had returned before the error was")
				require.ErrorIs(t, f.err, reason)
				require.ErrorIs(t, s.SaveRaftState(us, 1), reason)
				require.ErrorIs(t, s.SaveSnapshots([]pb.Update{{ShardID: 1, ReplicaID: 1, Snapshot: pb.Snapshot{Index: 1}}}), reason)
				require.ErrorIs(t, s.SaveBootstrapInfo(1, 1, pb.Bootstrap{}), reason)
				require.ErrorIs(t, s.RemoveNodeData(1, 1), reason)
				require.EqualValues(t, 3, s.LastIndex(1, 1), "an unsynced entry is not visible")
				require.Equal(t, synced, s.Stats().SyncedLSN)
				require.ErrorIs(t, s.Close(), reason)
				require.NoError(t, s.Close())
				require.EqualValues(t, 1, f.n.Load())
			})
		}
	}
}

// What was written while an fsync failed is not acknowledged either, also if it
// is to go on in the next file.
func TestR12FailedSyncEndsTheWriteBehindIt(t *testing.T) {
	fault := vfs.NewFault(newMem(t))
	opts := testOptions(fault)
	opts.FileBytes, opts.FirstFileBytes = togetherBytes+shortBytes, togetherBytes+shortBytes
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	hang := make(chan struct{})
	rule := fault.Inject(vfs.Rule{Ops: vfs.OpSync, Times: 1, Hang: hang, Err: errDisk})
	errs := make(chan error, 2)
	saveOne := func(w uint64, bytes int) {
		errs <- s.SaveRaftState([]pb.Update{update(w, 1, pb.State{Term: 1}, entries(1, 1, 1, bytes))}, w)
	}
	go saveOne(1, togetherBytes)
	<-rule.Reached()
	go saveOne(2, 3*shortBytes/2)
	eventually(t, "the second is taken", func() bool {
		s.writer.mu.Lock()
		defer s.writer.mu.Unlock()
		return s.writer.writing
	})
	close(hang)
	require.ErrorIs(t, <-errs, errDisk)
	require.ErrorIs(t, <-errs, errDisk)
	require.Zero(t, s.LastIndex(2, 1))
	require.ErrorIs(t, s.Close(), errDisk)
}

// An fsync that failed once may succeed later without having written anything,
// and reads show what only the page cache has. What recovery reports after
// that must survive a power cut all the same: the tail is in a fresh file.
func TestR12TailIsRewrittenAfterFailedSync(t *testing.T) {
	mem := newMem(t)
	fault := vfs.NewFault(mem)
	s := mustOpen(t, testOptions(fault))
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	save(t, s, update(1, 1, pb.State{Term: 1}, entries(1, 3, 1, 100)))
	fault.Inject(vfs.Rule{Ops: vfs.OpSync, Times: 1, Err: errDisk, DropDirty: true})
	require.ErrorIs(t, s.SaveRaftState([]pb.Update{update(1, 1, pb.State{}, entries(4, 9, 2, 700))}, 1), errDisk)
	fault.Crash()
	mem.Kill()

	fault = vfs.NewFault(mem)
	s = mustOpen(t, testOptions(fault))
	want := append(entries(1, 3, 1, 100), entries(4, 9, 2, 700)...)
	require.Equal(t, want, readAll(t, s, 1, 1, 1), "the page cache still shows the lost write")
	fault.Crash()
	mem.Crash()

	s = mustOpen(t, testOptions(mem))
	require.Equal(t, want, readAll(t, s, 1, 1, 1))
	require.NoError(t, s.Close())
}

// A disk that hangs in fsync is noticed; the call returns only after OnFatal,
// with the error, even if the disk answers later.
func TestHungDiskIsFatal(t *testing.T) {
	fault := vfs.NewFault(newMem(t))
	var f fatals
	opts := testOptions(fault)
	opts.OnFatal = f.on
	opts.FsyncLimit = 30 * time.Millisecond
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	hang := make(chan struct{})
	fault.Inject(vfs.Rule{Ops: vfs.OpSync, Times: 1, Hang: hang})
	err := s.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, nil)}, 1)
	require.ErrorIs(t, err, ErrDiskHung)
	require.EqualValues(t, 1, f.n.Load())
	close(hang)
	<-s.writer.done
	require.ErrorIs(t, s.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 2}, nil)}, 1), ErrDiskHung)
	require.ErrorIs(t, s.Close(), ErrDiskHung)
	require.EqualValues(t, 1, f.n.Load())
}

// A disk may still write to files that are there while whatever changes a directory or
// reserves space hangs. The log ends then as well, but only once it needs the next file.
func TestHungDirectoryIsFatal(t *testing.T) {
	tier.Integration(t)
	for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpPreallocate, vfs.OpSyncDir} {
		t.Run(fmt.Sprint(op), func(t *testing.T) {
			t.Parallel()
			fault := vfs.NewFault(newMem(t))
			var f fatals
			opts := testOptions(fault)
			opts.OnFatal = f.on
			opts.FsyncLimit = 2 * time.Second // no other write may take that long
			s := mustOpen(t, opts)
			eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
			hang := make(chan struct{})
			rule := fault.Inject(vfs.Rule{Ops: op, Hang: hang})
			n := uint64(0)
			for ; s.Stats().SpareFiles > 0; n++ {
				save(t, s, update(1, 1, pb.State{Term: 1}, entries(n+1, n+1, 1, 8000)))
			}
			<-rule.Reached()
			var err error
			for ; err == nil; n++ {
				err = s.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(n+1, n+1, 1, 8000))}, 1)
			}
			require.ErrorIs(t, err, ErrDiskHung)
			require.EqualValues(t, 1, f.n.Load())
			require.ErrorIs(t, s.Close(), ErrDiskHung, "it does not wait for the disk")
			close(hang)
		})
	}
}

// Time in which the process did not run, or the watchdog not, is no time that
// the disk took.
func TestAStoppedProcessDoesNotWaitForItsDisk(t *testing.T) {
	p := ioTimer{limit: 8 * time.Second, most: 2 * time.Second}
	at := time.Duration(0)
	look := func(after time.Duration, began int64) bool {
		at += after
		return p.over(at, began)
	}
	require.False(t, look(time.Second, 0))
	require.False(t, look(time.Second, 5))
	require.False(t, look(time.Hour, 5), "a pause")
	for range 6 {
		require.False(t, look(time.Second, 5))
	}
	require.True(t, look(time.Second, 5), "it has waited for nine seconds now")
	require.False(t, look(time.Second, 6), "another write")
	for range 100 {
		require.False(t, look(time.Second, 0), "no write")
	}
}

// With too little free space the state changes before any write fails; it is
// in order again only with a quarter more than the reserve.
func TestDiskNearlyFullIsAState(t *testing.T) {
	mem := newMem(t)
	mem.SetCapacity(4 << 20)
	var mu sync.Mutex
	var states []DiskState
	opts := testOptions(mem)
	opts.ReserveBytes = 2 << 20
	opts.DiskCheckInterval = time.Millisecond
	opts.OnDiskState = func(d DiskState) { mu.Lock(); states = append(states, d); mu.Unlock() }
	s := mustOpen(t, opts)
	require.Equal(t, DiskOK, s.DiskState())
	filler, err := mem.Create("/filler")
	require.NoError(t, err)
	require.NoError(t, filler.Preallocate(5<<19))
	eventually(t, "nearly full", func() bool { return s.DiskState() == DiskNearlyFull })
	save(t, s, update(1, 1, pb.State{Term: 1}, entries(1, 3, 1, 100)))
	usage, err := mem.DiskUsage("/")
	require.NoError(t, err)
	require.NoError(t, filler.Truncate(5<<19-int64(2<<20+2<<17-usage.AvailBytes))) // between reserve and 5/4 of it
	s.monitor.checkSpace()
	require.Equal(t, DiskNearlyFull, s.DiskState())
	usage, err = mem.DiskUsage("/")
	require.NoError(t, err)
	var shown dto.Metric
	require.NoError(t, s.metrics.diskFree.Write(&shown))
	require.InDelta(t, usage.AvailBytes, shown.GetGauge().GetValue(), 512<<10, "what is free, not the size")
	require.NoError(t, filler.Truncate(0))
	eventually(t, "in order again", func() bool { return s.DiskState() == DiskOK })
	require.NoError(t, s.Close())
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, []DiskState{DiskNearlyFull, DiskOK}, states)
}

// Bits that rot in what was synced are corruption at open, wherever they are;
// in commands they are found at the latest when the entry is read.
func TestR12DamageBelowSyncedIsCorruption(t *testing.T) {
	mem := newMem(t)
	opts := testOptions(mem)
	s := mustOpen(t, opts)
	for i := uint64(1); i <= 30; i++ {
		save(t, s, update(1, 1, pb.State{Term: 1, Commit: i}, entries(i, i, 1, 3000)))
	}
	disk := mem.Clone() // before Close: the log ends without its mark
	disk.Crash()
	require.NoError(t, s.Close())
	var places []DumpRecord
	require.NoError(t, Dump(disk, opts.Dir, func(d DumpRecord) error {
		if d.LSN != 0 {
			places = append(places, d)
		}
		return nil
	}))
	require.Greater(t, len(places), 30)
	for i, p := range places {
		for _, at := range []int64{0, 30, 39, recordHeaderBytes, p.Bytes / 2, p.Bytes - 20} {
			broken := disk.Clone()
			flip(t, broken, filepath.Join(opts.Dir, p.File), p.Offset+at)
			o := opts
			o.FS = broken
			s, err := Open(o)
			if i == len(places)-1 {
				require.NoError(t, err, "the last record is indistinguishable from a torn write")
				require.EqualValues(t, 29, s.LastIndex(1, 1))
				require.NoError(t, s.Close())
				continue
			}
			damage, ok := errors.AsType[*CorruptionError](err)
			require.True(t, ok, "record %d of %d (%s at %d+%d): %v", i, len(places), p.Kind, p.Offset, at, err)
			require.NotEmpty(t, damage.Path)
		}
	}
}

func flip(t *testing.T, m *vfs.Mem, name string, off int64) {
	t.Helper()
	f, err := m.OpenReadWrite(name)
	require.NoError(t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, off)
	require.NoError(t, err)
	b[0] ^= 0x10
	_, err = f.WriteAt(b, off)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
}

// A bit that flips on the way from the disk is never served: the reader gets a
// CorruptionError and the owner is told once.
func TestDamagedEntryIsNeverServed(t *testing.T) {
	fault := vfs.NewFault(newMem(t))
	told := make(chan error, 9)
	opts := testOptions(fault)
	opts.CacheBytes = 1
	opts.OnCorruption = func(shard, replica uint64, err error) {
		if shard == 1 && replica == 1 {
			told <- err
		}
	}
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	save(t, s, update(1, 1, pb.State{}, entries(1, 8, 1, 900)))
	rule := fault.Inject(vfs.Rule{Ops: vfs.OpRead, FlipBit: true})
	for range 20 {
		_, _, err := s.IterateEntries(nil, 0, 1, 1, 1, 9, 1<<30)
		_, ok := errors.AsType[*CorruptionError](err)
		require.True(t, ok, "%v", err)
		_, _, err = s.IterateEntries(nil, 0, 1, 1, 3, 4, 0)
		_, ok = errors.AsType[*CorruptionError](err)
		require.True(t, ok, "a term: %v", err)
	}
	require.Error(t, <-told)
	rule.Remove()
	fault.Inject(vfs.Rule{Ops: vfs.OpRead, Err: errDisk, Times: 1})
	_, _, err := s.IterateEntries(nil, 0, 1, 1, 1, 9, 1<<30)
	require.ErrorIs(t, err, errDisk)
	require.Len(t, readAll(t, s, 1, 1, 1), 8)
	require.NoError(t, s.Close())
	require.Empty(t, told, "told once")
}

// Missing, foreign and newer files are refused, each with its error.
func TestOpenRefusesFilesItCannotTrust(t *testing.T) {
	mem := newMem(t)
	opts := testOptions(mem)
	s := mustOpen(t, opts)
	for i := uint64(1); i <= 30; i++ {
		save(t, s, update(1, 1, pb.State{Term: 1, Commit: i}, entries(i, i, 1, 3000)))
	}
	_, err := Open(opts)
	require.ErrorIs(t, err, vfs.ErrLocked)
	live := s.files.live[0].seq
	require.NoError(t, s.Close())

	t.Run("missing", func(t *testing.T) {
		m := mem.Clone()
		require.NoError(t, m.Remove(filePath(opts.Dir, live+1)))
		require.IsType(t, &CorruptionError{}, unwrapOpen(m, opts))
	})
	t.Run("damaged header", func(t *testing.T) {
		for _, name := range list(t, mem, opts.Dir) {
			m := mem.Clone()
			flip(t, m, filepath.Join(opts.Dir, name), 20)
			err := unwrapOpen(m, opts)
			if err != nil { // a spare's header may be damaged without harm
				require.IsType(t, &CorruptionError{}, err, name)
			}
		}
	})
	t.Run("all but one gone, its header damaged", func(t *testing.T) {
		m := newMem(t)
		s := mustOpen(t, testOptions(m))
		require.NoError(t, s.Close())
		names := list(t, m, opts.Dir)
		for _, name := range names[1:] {
			require.NoError(t, m.Remove(filepath.Join(opts.Dir, name)))
		}
		flip(t, m, filepath.Join(opts.Dir, names[0]), 25)
		require.IsType(t, &CorruptionError{}, unwrapOpen(m, opts))
	})
	t.Run("newer version", func(t *testing.T) {
		m := mem.Clone()
		f, err := m.OpenReadWrite(filePath(opts.Dir, live+1))
		require.NoError(t, err)
		h := fileHeader{version: formatVersion + 1, seq: live + 1, storeID: s.storeID}
		_, err = f.WriteAt(h.encode()[:fileHeaderBytes], 0)
		require.NoError(t, err)
		version, ok := errors.AsType[*VersionError](unwrapOpen(m, opts))
		require.True(t, ok)
		require.EqualValues(t, formatVersion+1, version.Found)
		require.Contains(t, version.Error(), version.Path)
		require.ErrorAs(t, Dump(m, opts.Dir, func(DumpRecord) error { return nil }), &version)
	})
	t.Run("another log's file", func(t *testing.T) {
		m := mem.Clone()
		f, err := m.OpenReadWrite(filePath(opts.Dir, live+1))
		require.NoError(t, err)
		h := fileHeader{version: formatVersion, seq: live + 1, storeID: s.storeID + 1}
		_, err = f.WriteAt(h.encode()[:fileHeaderBytes], 0)
		require.NoError(t, err)
		require.IsType(t, &CorruptionError{}, unwrapOpen(m, opts))
	})
	t.Run("fsync at open fails", func(t *testing.T) {
		fault := vfs.NewFault(mem.Clone())
		fault.Inject(vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Path: opts.Dir + "*", Err: errDisk})
		o := opts
		o.FS = fault
		_, err := Open(o)
		require.ErrorIs(t, err, errDisk)
	})
}

func unwrapOpen(m *vfs.Mem, opts Options) error {
	m.Kill()
	opts.FS = m
	s, err := Open(opts)
	if err == nil {
		_ = s.Close()
		return nil
	}
	if damage, ok := errors.AsType[*CorruptionError](err); ok {
		return damage
	}
	return err
}

func list(t *testing.T, m *vfs.Mem, dir string) (names []string) {
	t.Helper()
	all, err := m.List(dir)
	require.NoError(t, err)
	for _, name := range all {
		if strings.HasSuffix(name, fileSuffix) {
			names = append(names, name)
		}
	}
	return names
}
