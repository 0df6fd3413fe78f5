package raft

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
	"testing"

	lvfs "github.com/lni/vfs"
	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// faultyFS returns Dragonboat's view of a disk with the file /d/f, and the errors that halt its host.
func faultyFS(t *testing.T) (d dragonFS, disk *vfs.Fault, halts *[]error) {
	t.Helper()
	disk, halts = vfs.NewFault(vfs.NewMem(1)), new([]error)
	d = dragonFS{disk, &Host{opts: Options{OnHalt: func(err error) { *halts = append(*halts, err) }}}}
	require.NoError(t, d.MkdirAll("/d", 0))
	f, err := d.Create("/d/f")
	require.NoError(t, err)
	require.NoError(t, f.Close())
	return d, disk, halts
}

func errOf[T any](_ T, err error) error { return err }

// Goal: whichever operation fails in whichever call, Dragonboat gets an error that halts the host
// if Dragonboat panics on it.
func TestEveryDiskErrorIsMarked(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(dragonFS, lvfs.File) error{
		"Create":        func(d dragonFS, _ lvfs.File) error { return errOf(d.Create("/d/g")) },
		"Open":          func(d dragonFS, _ lvfs.File) error { return errOf(d.Open("/d/f")) },
		"OpenDir":       func(d dragonFS, _ lvfs.File) error { return errOf(d.OpenDir("/d")) },
		"OpenForAppend": func(d dragonFS, _ lvfs.File) error { return errOf(d.OpenForAppend("/d/g")) },
		"ReuseForWrite": func(d dragonFS, _ lvfs.File) error { return errOf(d.ReuseForWrite("/d/f", "/d/g")) },
		"Remove":        func(d dragonFS, _ lvfs.File) error { return d.Remove("/d/f") },
		"RemoveAll":     func(d dragonFS, _ lvfs.File) error { return d.RemoveAll("/d") },
		"Rename":        func(d dragonFS, _ lvfs.File) error { return d.Rename("/d/f", "/d/g") },
		"MkdirAll":      func(d dragonFS, _ lvfs.File) error { return d.MkdirAll("/e", 0) },
		"Lock":          func(d dragonFS, _ lvfs.File) error { return errOf(d.Lock("/d/lock")) },
		"List":          func(d dragonFS, _ lvfs.File) error { return errOf(d.List("/d")) },
		"Stat":          func(d dragonFS, _ lvfs.File) error { return errOf(d.Stat("/d")) },
		"GetDiskUsage":  func(d dragonFS, _ lvfs.File) error { return errOf(d.GetDiskUsage("/d")) },
		"SyncDir":       func(d dragonFS, _ lvfs.File) error { return (&dragonDir{fs: d, name: "/d"}).Sync() },
		"File.Read":     func(_ dragonFS, f lvfs.File) error { return errOf(f.Read(make([]byte, 1))) },
		"File.ReadAt":   func(_ dragonFS, f lvfs.File) error { return errOf(f.ReadAt(make([]byte, 1), 0)) },
		"File.Write":    func(_ dragonFS, f lvfs.File) error { return errOf(f.Write([]byte{1})) },
		"File.Seek":     func(_ dragonFS, f lvfs.File) error { return errOf(f.Seek(0, io.SeekEnd)) },
		"File.Stat":     func(_ dragonFS, f lvfs.File) error { return errOf(f.Stat()) },
		"File.Sync":     func(_ dragonFS, f lvfs.File) error { return f.Sync() },
		"File.Close":    func(_ dragonFS, f lvfs.File) error { return f.Close() },
	} {
		failed := false
		for op := vfs.OpCreate; op <= vfs.OpClose; op <<= 1 {
			d, disk, halts := faultyFS(t)
			f, err := d.OpenForAppend("/d/f")
			require.NoError(t, err)
			rule := disk.Inject(vfs.Rule{Ops: op, Err: syscall.EIO})
			if err = call(d, f); rule.Fired() == 0 {
				continue
			}
			failed = true
			haltFor([]any{err})
			require.ErrorIs(t, errors.Join(*halts...), syscall.EIO, "%s, operation %d", name, op)
		}
		require.True(t, failed, name)
	}
}

// Goal: the removal of a snapshot's temporary directory never gets into the state in which Dragonboat
// panics directly: a failed removal of a directory that may still exist.
func TestRemovalOfATempDirNeverPanics(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/d/snapshot-1-1.generating", "/d/snapshot-1-2.receiving"} {
		d, disk, halts := faultyFS(t)
		require.NoError(t, d.MkdirAll(dir, 0))

		full := disk.Inject(vfs.Rule{Ops: vfs.OpRemove, Err: syscall.ENOSPC})
		require.NoError(t, d.RemoveAll(dir))
		require.Empty(t, *halts, "a full disk ends nothing")
		full.Remove()

		disk.Inject(vfs.Rule{Ops: vfs.OpRemove | vfs.OpStat, Err: syscall.EIO})
		require.ErrorIs(t, errOf(d.OpenDir(dir)), fs.ErrNotExist)
		require.NotErrorIs(t, errOf(d.OpenDir("/d")), fs.ErrNotExist)
		require.Error(t, d.RemoveAll(dir))
		require.ErrorIs(t, errors.Join(*halts...), syscall.EIO)
	}
}

// Goal: a snapshot file that cannot be examined halts the host, and one that does not exist does not.
func TestFailedStatOfASnapshotFileHalts(t *testing.T) {
	t.Parallel()
	d, disk, halts := faultyFS(t)
	name := "/d/" + chunkFile(1)
	require.ErrorIs(t, errOf(d.Stat(name)), fs.ErrNotExist)
	require.Empty(t, *halts)
	disk.Inject(vfs.Rule{Ops: vfs.OpStat, Err: syscall.EIO})
	require.Error(t, errOf(d.Stat(name)))
	require.ErrorIs(t, errors.Join(*halts...), syscall.EIO)
}
