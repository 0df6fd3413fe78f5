package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// logLines keeps what a log says.
type logLines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *logLines) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.buf.String(), part)
}

// fullDisk is a log with all its spares, on a disk that has free bytes and yet takes no
// further file.
func fullDisk(t *testing.T, reason error, interval time.Duration) (*LogStore, *vfs.Injected, *fatals, *logLines) {
	t.Helper()
	fault, f, lines := vfs.NewFault(newMem(t)), new(fatals), new(logLines)
	opts := testOptions(fault)
	opts.OnFatal, opts.Logger = f.on, zerolog.New(lines)
	opts.FirstFileBytes, opts.DiskCheckInterval = opts.FileBytes, interval
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	return s, fault.Inject(vfs.Rule{Ops: vfs.OpCreate, Err: reason}), f, lines
}

// fillFiles saves entries behind those that are there until the log has so many files.
func fillFiles(t *testing.T, s *LogStore, files int) {
	t.Helper()
	for n := s.LastIndex(1, 1) + 1; s.Stats().Files < files; n++ {
		save(t, s, update(1, 1, pb.State{}, entries(n, n, 1, 8000)))
	}
}

// Goal: a disk that has no place for a name, or whose quota is used up, is full, whatever its
// free bytes say: the log tells that at once, once, does not try again before the next look
// at the disk, and goes on in its prepared files. Method: both errors of open(2), and no look
// but those that the test asks for.
func TestFullDiskHasFreeBytes(t *testing.T) {
	for _, reason := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(reason.Error(), func(t *testing.T) {
			s, full, f, lines := fullDisk(t, reason, time.Hour)
			fillFiles(t, s, 2)
			eventually(t, "the disk is full", func() bool { return s.DiskState() == DiskNearlyFull })
			fillFiles(t, s, 3)
			require.Equal(t, 1, full.Fired())
			for n := 2; n < 5; n++ {
				s.spares.retry()
				eventually(t, "another attempt", func() bool { return full.Fired() == n })
			}
			full.Remove()
			s.spares.retry()
			eventually(t, "the disk has room", func() bool { return s.DiskState() == DiskOK })
			eventually(t, "spares are ready again", func() bool { return s.Stats().SpareFiles == 2 })
			require.Equal(t, 1, lines.count("cannot prepare a write-ahead log file"))
			require.Equal(t, 2, lines.count("disk state changed"))
			require.Zero(t, f.n.Load())
			require.NoError(t, s.Close())
		})
	}
}

// Goal: a log that has used all it had prepared waits for room, loses nothing, and takes up
// its work by itself, with little room at first. Method: the disk gets one small file's room.
func TestLogWaitsForRoom(t *testing.T) {
	mem := newMem(t)
	var f fatals
	opts := testOptions(mem)
	opts.OnFatal, opts.DiskCheckInterval = f.on, time.Millisecond
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	usage, err := mem.DiskUsage("/")
	require.NoError(t, err)
	used := int64(usage.TotalBytes - usage.AvailBytes)
	mem.SetCapacity(used)
	const last = 40
	saved := make(chan error, 1)
	go func() {
		var err error
		for i := uint64(1); i <= last && err == nil; i++ {
			err = s.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1, Commit: i}, entries(i, i, 1, 8000))}, 1)
		}
		saved <- err
	}()
	waits := func() bool {
		s.spares.mu.Lock()
		defer s.spares.mu.Unlock()
		return s.spares.waiting && s.spares.prepareErr != nil
	}
	eventually(t, "the log waits", waits)
	eventually(t, "a disk that refuses does not hang", func() bool { return s.spares.blocking() == 0 && s.Stats().Writing == 0 })
	require.Empty(t, saved)
	before := s.LastIndex(1, 1)
	mem.SetCapacity(used + opts.FirstFileBytes)
	eventually(t, "it goes on", func() bool { return s.LastIndex(1, 1) > before })
	mem.SetCapacity(1 << 30)
	require.NoError(t, <-saved)
	require.Len(t, readAll(t, s, 1, 1, 1), last)
	require.Zero(t, f.n.Load())
	require.NoError(t, s.Close())
}

// Goal: a log that waits for room can be closed, which is no failure: what waits gets an error, what was
// acknowledged stays.
func TestCloseEndsTheWaitForRoom(t *testing.T) {
	s, full, f, _ := fullDisk(t, syscall.ENOSPC, time.Hour)
	fillFiles(t, s, 3)
	n := s.LastIndex(1, 1)
	saved := make(chan error)
	go func() {
		var err error
		for ; err == nil; n++ {
			err = s.SaveRaftState([]pb.Update{update(1, 1, pb.State{}, entries(n+1, n+1, 1, 8000))}, 1)
		}
		saved <- err
	}()
	eventually(t, "the log waits", func() bool {
		s.spares.mu.Lock()
		defer s.spares.mu.Unlock()
		return s.spares.waiting
	})
	for _, err := range []error{s.Close(), <-saved} {
		_, diskFull := errors.AsType[*DiskFullError](err)
		require.True(t, diskFull, err)
		require.ErrorIs(t, err, syscall.ENOSPC)
	}
	require.Zero(t, f.n.Load())
	full.Remove()
	s = mustOpen(t, s.opts)
	require.Len(t, readAll(t, s, 1, 1, 1), int(n-1))
	require.NoError(t, s.Close())
}

// sizeless is a file system that does not know its size, as ramfs and some in user space.
type sizeless struct{ vfs.FS }

func (sizeless) DiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, nil }

func TestUnknownSizeIsNotFull(t *testing.T) {
	opts := testOptions(sizeless{newMem(t)})
	opts.ReserveBytes = 1 << 60
	s := mustOpen(t, opts)
	s.monitor.checkSpace()
	require.Equal(t, DiskOK, s.DiskState())
	require.NoError(t, s.Close())
}

// Goal: where a write takes new room even in a prepared file, the log neither counts on such
// files nor writes to them in vain, and calls the disk full while there is room for what is
// under way. Method: a disk that copies on write, filled to any degree, takes what the state
// allows, and all that the prepared files would have taken after that.
func TestCopyOnWriteHoldsNoRoom(t *testing.T) {
	mem := newMem(t)
	mem.SetCopyOnWrite(true)
	fault := vfs.NewFault(mem)
	var f fatals
	opts := testOptions(fault)
	opts.OnFatal, opts.FirstFileBytes = f.on, opts.FileBytes
	s := mustOpen(t, opts)
	eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
	require.Less(t, fault.Count(vfs.OpWrite), 10, "no zeros")
	usage, err := mem.DiskUsage("/")
	require.NoError(t, err)
	used := int64(usage.TotalBytes - usage.AvailBytes)
	mem.SetCapacity(used + 2*opts.FileBytes)
	s.monitor.checkSpace()
	require.Equal(t, DiskNearlyFull, s.DiskState(), "two files less are free than there were")
	fillFiles(t, s, 3)
	require.Zero(t, f.n.Load())

	mem.SetCapacity(1 << 30)
	s.SetCheckpoint(1, 1, math.MaxUint64)
	compact(t, s, 1, s.LastIndex(1, 1))
	eventually(t, "released files are gone", func() bool {
		return len(list(t, mem, opts.Dir)) == s.Stats().Files+s.Stats().SpareFiles && s.Stats().Files == 1
	})
	require.NoError(t, s.Close())
}

// Goal: a record that the disk has no room for waits, also where room lacks in a prepared
// file; it is written whole then, and a crash right after shows it. Method: a disk that
// copies on write and is full, and refusals that leave a part of the write, or lose it.
func TestRefusedWriteWaitsForRoom(t *testing.T) {
	for _, rule := range []vfs.Rule{
		{},
		{Ops: vfs.OpWrite, Err: syscall.EDQUOT, Torn: true},
		{Ops: vfs.OpSync, Err: syscall.ENOSPC, DropDirty: true},
	} {
		mem := newMem(t)
		mem.SetCopyOnWrite(true)
		fault := vfs.NewFault(mem)
		opts := testOptions(fault)
		opts.FirstFileBytes, opts.DiskCheckInterval = opts.FileBytes, time.Millisecond
		var f fatals
		lines := new(logLines)
		opts.OnFatal, opts.Logger = f.on, zerolog.New(lines)
		s := mustOpen(t, opts)
		eventually(t, "spares are ready", func() bool { return s.Stats().SpareFiles == 2 })
		save(t, s, update(1, 1, pb.State{Term: 1}, entries(1, 3, 1, 5000)))
		var refuses *vfs.Injected
		if rule.Ops != 0 {
			refuses = fault.Inject(rule)
		} else {
			mem.SetCapacity(0)
		}
		saved := make(chan error, 2) // all of it fits into the file: an fsync without its write is final
		for shard := uint64(1); shard <= 2; shard++ {
			go func() {
				saved <- s.SaveRaftState([]pb.Update{update(shard, 1, pb.State{Term: 2}, entries(4, 5, 2, 5000))}, shard)
			}()
		}
		eventually(t, "the log waits", func() bool { return lines.count(msgWaits) == 1 && s.DiskState() == DiskNearlyFull })
		require.Empty(t, saved)
		eventually(t, "who waits between two attempts does not wait for the disk", func() bool { return s.Stats().Writing == 0 })
		mem.SetCapacity(1 << 30)
		if refuses != nil {
			refuses.Remove()
		}
		require.NoError(t, <-saved)
		require.NoError(t, <-saved)
		eventually(t, "the disk has room", func() bool { return s.DiskState() == DiskOK })
		require.Zero(t, f.n.Load())
		fault.Crash()
		mem.Crash()
		s = mustOpen(t, testOptions(mem))
		require.Equal(t, append(entries(1, 3, 1, 5000), entries(4, 5, 2, 5000)...), readAll(t, s, 1, 1, 1))
		require.Len(t, readAll(t, s, 2, 1, 4), 2)
		require.NoError(t, s.Close())
	}
}

// Goal: who finds the disk full at the start gets on with the files that were prepared
// before; else nobody could delete anything. Method: the machine dies at any operation of
// a history, others fill the disk, and the log opens as long as there is one such file.
func TestOpenOnAFullDisk(t *testing.T) {
	for _, mode := range crashModes {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			opened, step := 0, tier.Pick(t, 13, 3)
			for k := 1; ; k += step {
				mem := newMem(t)
				fault := vfs.NewFault(mem)
				fault.CrashAt(k)
				m, underWay := history(t, fault, uint64(k)/8, 60, 2000)
				done := !fault.Crashed()
				fault.Crash()
				mode.crash(mem)
				usage, err := mem.DiskUsage("/")
				require.NoError(t, err)
				mem.SetCapacity(int64(usage.TotalBytes - usage.AvailBytes))
				what := fmt.Sprintf("operation %d", k)
				s, err := Open(crashOptions(mem))
				if err != nil {
					require.True(t, vfs.IsFull(err), "%s: %v", what, err)
					require.Contains(t, err.Error(), "free some space")
				} else {
					opened++
					require.Empty(t, matches(s, m, underWay), what)
					s.SetCheckpoint(1, 1, math.MaxUint64)
					require.NoError(t, s.Close(), what)
				}
				if done {
					t.Logf("%d of %d", opened, k/step+1)
					require.Greater(t, opened, k/step/2, "most crashes leave a prepared file")
					return
				}
			}
		})
	}
}

// Goal: a log that finds no room at its start says so, whatever it was about to write: who has kept
// some for that can give it then. Method: the disk refuses each write of the start in turn.
func TestOpenDoesNotWaitForRoom(t *testing.T) {
	fault := vfs.NewFault(newMem(t))
	s := mustOpen(t, testOptions(fault))
	save(t, s, update(1, 1, pb.State{Term: 1}, entries(1, 5, 1, 100)))
	require.NoError(t, s.Close())
	for nth := 1; ; nth++ {
		full := fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Nth: nth, Err: syscall.ENOSPC})
		opts, failed := testOptions(fault), new(fatals)
		opts.OnFatal = failed.on
		done := make(chan error, 1)
		go func() {
			var err error
			s, err = Open(opts)
			done <- err
		}()
		select {
		case err := <-done:
			full.Remove()
			if err == nil {
				require.NoError(t, s.Close())
				require.Greater(t, nth, 3)
				return
			}
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.Zero(t, failed.n.Load())
		case <-time.After(tier.Timeout):
			t.Fatalf("write %d: the start waits", nth)
		}
	}
}
