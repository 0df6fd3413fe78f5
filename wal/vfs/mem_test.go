package vfs

import (
	"bytes"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// tree renders all files as "path=content" lines, for comparison.
func tree(t require.TestingT, fsys FS, dir string) string {
	var b strings.Builder
	var walk func(dir string)
	walk = func(dir string) {
		names, err := fsys.List(dir)
		require.NoError(t, err)
		for _, name := range names {
			path := filepath.Join(dir, name)
			info, err := fsys.Stat(path)
			require.NoError(t, err)
			if info.IsDir {
				fmt.Fprintf(&b, "%s/\n", path)
				walk(path)
				continue
			}
			f, err := fsys.Open(path)
			require.NoError(t, err)
			content := make([]byte, info.Size)
			if info.Size > 0 {
				_, err = f.ReadAt(content, 0)
				require.NoError(t, err)
			}
			require.NoError(t, f.Close())
			fmt.Fprintf(&b, "%s=%s\n", path, content)
		}
	}
	walk(dir)
	return b.String()
}

func syncedFile(t *testing.T, m *Mem, name, content string) File {
	t.Helper()
	f := mustCreate(t, m, name)
	mustWriteAt(t, f, content, 0)
	require.NoError(t, f.Sync())
	return f
}

func TestMemCrashLosesWhatWasNotSynced(t *testing.T) {
	m := NewMem(1)
	f := syncedFile(t, m, "/a", "kept")
	require.NoError(t, m.SyncDir("/"))
	mustWriteAt(t, f, "lost, all of it", 0)
	syncedFile(t, m, "/b", "its name was not synced")
	m.Crash()
	require.Equal(t, "/a=kept\n", tree(t, m, "/"))
}

func TestMemCrashLeavesEmptyFileIfOnlyTheNameWasSynced(t *testing.T) {
	m := NewMem(1)
	f := mustCreate(t, m, "/a")
	mustWriteAt(t, f, "never synced", 0)
	require.NoError(t, m.SyncDir("/"))
	m.Crash()
	require.Equal(t, "/a=\n", tree(t, m, "/"))
}

func TestMemCrashBringsBackWhatWasRemovedOrTruncated(t *testing.T) {
	m := NewMem(1)
	syncedFile(t, m, "/a", "a")
	f := syncedFile(t, m, "/b", "b")
	require.NoError(t, m.SyncDir("/"))
	require.NoError(t, m.Remove("/a"))
	require.NoError(t, f.Truncate(0))
	_, err := m.Create("/b")
	require.NoError(t, err)
	m.Crash()
	require.Equal(t, "/a=a\n/b=b\n", tree(t, m, "/"))
}

func TestMemRenameWithoutDirSyncIsUndone(t *testing.T) {
	m := NewMem(1)
	syncedFile(t, m, "/tmp", "new")
	syncedFile(t, m, "/name", "old")
	require.NoError(t, m.SyncDir("/"))
	require.NoError(t, m.Rename("/tmp", "/name"))
	undone := m.Clone()
	undone.Crash()
	require.Equal(t, "/name=old\n/tmp=new\n", tree(t, undone, "/"))
	require.NoError(t, m.SyncDir("/"))
	m.Crash()
	require.Equal(t, "/name=new\n", tree(t, m, "/"))
}

func TestMemRenameBetweenDirectoriesNeedsBothSynced(t *testing.T) {
	m := NewMem(1)
	require.NoError(t, m.MkdirAll("/x"))
	require.NoError(t, m.MkdirAll("/y"))
	syncedFile(t, m, "/x/f", "f")
	require.NoError(t, m.SyncDir("/"))
	require.NoError(t, m.SyncDir("/x"))
	require.NoError(t, m.Rename("/x/f", "/y/f"))
	both := m.Clone()
	require.NoError(t, both.SyncDir("/y"))
	both.Crash()
	require.Equal(t, "/x/\n/x/f=f\n/y/\n/y/f=f\n", tree(t, both, "/"))
	none := m.Clone()
	require.NoError(t, none.SyncDir("/x"))
	none.Crash()
	require.Equal(t, "/x/\n/y/\n", tree(t, none, "/"))
}

func TestMemLinkNeedsItsDirectorySynced(t *testing.T) {
	m := NewMem(1)
	require.NoError(t, m.MkdirAll("/x"))
	require.NoError(t, m.SyncDir("/"))
	syncedFile(t, m, "/f", "f")
	require.NoError(t, m.SyncDir("/"))
	require.NoError(t, m.Link("/f", "/x/g"))
	lost := m.Clone()
	lost.Crash()
	require.Equal(t, "/f=f\n/x/\n", tree(t, lost, "/"))
	require.NoError(t, m.SyncDir("/x"))
	require.NoError(t, m.Remove("/f"))
	undone := m.Clone()
	undone.Crash()
	require.Equal(t, "/f=f\n/x/\n/x/g=f\n", tree(t, undone, "/"))
	info, err := undone.Stat("/f")
	require.NoError(t, err)
	require.Equal(t, 2, info.Links)
	require.NoError(t, m.SyncDir("/"))
	m.Crash()
	require.Equal(t, "/x/\n/x/g=f\n", tree(t, m, "/"))
}

func TestMemDirectoryNeedsItsParentSynced(t *testing.T) {
	m := NewMem(1)
	require.NoError(t, m.MkdirAll("/a/b"))
	syncedFile(t, m, "/a/b/f", "f")
	require.NoError(t, m.SyncDir("/a/b"))
	require.NoError(t, m.SyncDir("/a"))
	lost := m.Clone()
	lost.Crash()
	require.Empty(t, tree(t, lost, "/"))
	require.NoError(t, MkdirAllDurable(m, "/c/d"))
	m.Crash()
	require.Equal(t, "/a/\n/a/b/\n/a/b/f=f\n/c/\n/c/d/\n", tree(t, m, "/"))
}

func TestMemHandlesAndLocksEndWithTheCrash(t *testing.T) {
	m := NewMem(1)
	f := syncedFile(t, m, "/a", "a")
	require.NoError(t, m.SyncDir("/"))
	_, err := m.Lock("/LOCK")
	require.NoError(t, err)
	m.Crash()
	_, err = f.ReadAt(make([]byte, 1), 0)
	require.ErrorIs(t, err, ErrCrashed)
	_, err = f.WriteAt([]byte("x"), 0)
	require.ErrorIs(t, err, ErrCrashed)
	require.ErrorIs(t, f.Sync(), ErrCrashed)
	require.ErrorIs(t, f.Close(), ErrCrashed)
	_, err = m.Lock("/LOCK")
	require.NoError(t, err)
}

func TestMemKillEndsHandlesAndLosesNothing(t *testing.T) {
	m := NewMem(1)
	m.SetCapacity(2 * pageBytes)
	f := mustCreate(t, m, "/a")
	mustWriteAt(t, f, "cached", 0)
	unlinked := syncedFile(t, m, "/b", "no name")
	require.NoError(t, m.Remove("/b"))
	_, err := m.Lock("/LOCK")
	require.NoError(t, err)
	m.Kill()
	require.ErrorIs(t, f.Sync(), ErrCrashed)
	require.ErrorIs(t, unlinked.Close(), ErrCrashed)
	_, err = m.Lock("/LOCK")
	require.NoError(t, err)
	require.Equal(t, "/LOCK=\n/a=cached\n", tree(t, m, "/"))
	usage, err := m.DiskUsage("/")
	require.NoError(t, err)
	require.EqualValues(t, pageBytes, usage.AvailBytes, "the file without a name is gone")
	m.Crash()
	require.Empty(t, tree(t, m, "/"), "it was never durable")
}

func TestMemCapacity(t *testing.T) {
	m := NewMem(1)
	m.SetCapacity(4 * pageBytes)
	a := mustCreate(t, m, "/a")
	require.NoError(t, a.Preallocate(2*pageBytes))
	b := mustCreate(t, m, "/b")
	n, err := b.WriteAt(make([]byte, 3*pageBytes), 10)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, 2*pageBytes-10, n, "what fits is written")
	_, err = a.WriteAt(make([]byte, 2*pageBytes), 0)
	require.NoError(t, err, "preallocated space is there")
	require.ErrorIs(t, a.Preallocate(3*pageBytes), syscall.ENOSPC)
	usage, err := m.DiskUsage("/")
	require.NoError(t, err)
	require.Equal(t, DiskUsage{TotalBytes: 4 * pageBytes}, usage)

	require.NoError(t, m.Remove("/b"))
	usage, err = m.DiskUsage("/")
	require.NoError(t, err)
	require.Zero(t, usage.AvailBytes, "an open file keeps its space")
	require.NoError(t, b.Close())
	require.NoError(t, a.Truncate(pageBytes))
	usage, err = m.DiskUsage("/")
	require.NoError(t, err)
	require.EqualValues(t, 3*pageBytes, usage.AvailBytes)
	_, err = m.Create("/a")
	require.NoError(t, err)
	usage, err = m.DiskUsage("/")
	require.NoError(t, err)
	require.EqualValues(t, 4*pageBytes, usage.AvailBytes)
}

// Space is a sum kept up to date by every operation; a crash and a clone
// compute it anew, which must give the same.
func TestMemSpaceIsConserved(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := NewMem(rapid.Uint64().Draw(t, "seed"))
		randomOps(t, m)
		before, err := m.DiskUsage("/")
		require.NoError(t, err)
		clone, err := m.Clone().DiskUsage("/")
		require.NoError(t, err)
		require.Equal(t, before, clone)
		m.Kill()
		killed, err := m.DiskUsage("/")
		require.NoError(t, err)
		require.Equal(t, before, killed)
		syncEverything(t, m, "/")
		m.Crash()
		after, err := m.DiskUsage("/")
		require.NoError(t, err)
		require.Equal(t, before, after)
	})
}

// After everything is synced neither kind of crash changes anything.
func TestMemKeepsWhatWasSynced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := NewMem(rapid.Uint64().Draw(t, "seed"))
		randomOps(t, m)
		syncEverything(t, m, "/")
		want := tree(t, m, "/")
		torn := m.Clone()
		m.Crash()
		require.Equal(t, want, tree(t, m, "/"))
		torn.CrashTorn()
		require.Equal(t, want, tree(t, torn, "/"))
	})
}

// A clone and its original share pages, but no change of one is seen in the
// other, and both take the same random choices.
func TestMemCloneIsIndependent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := NewMem(rapid.Uint64().Draw(t, "seed"))
		randomOps(t, m)
		want := tree(t, m, "/")
		clone, twin := m.Clone(), m.Clone()
		randomOps(t, m)
		require.Equal(t, want, tree(t, clone, "/"))
		clone.CrashTorn()
		twin.CrashTorn()
		require.Equal(t, tree(t, twin, "/"), tree(t, clone, "/"))
	})
}

// randomOps runs operations on a few names; all handles are closed at the end.
func randomOps(t *rapid.T, m *Mem) {
	require.NoError(t, m.MkdirAll("/d/e"))
	names := rapid.SampledFrom([]string{"/a", "/b", "/d/a", "/d/e/a"})
	size := rapid.IntRange(0, 3*pageBytes)
	edit := func(t *rapid.T, change func(f File) error) {
		name := names.Draw(t, "name")
		f, err := m.OpenReadWrite(name)
		if err != nil {
			f, err = m.Create(name)
			require.NoError(t, err)
		}
		require.NoError(t, change(f))
		require.NoError(t, f.Close())
	}
	ignoreMissing := func(err error) {
		if err != nil {
			require.ErrorIs(t, err, fs.ErrNotExist)
		}
	}
	for range rapid.IntRange(0, 30).Draw(t, "ops") {
		switch rapid.IntRange(0, 7).Draw(t, "op") {
		case 0, 1:
			edit(t, func(f File) error {
				fill := rapid.ByteRange('a', 'z').Draw(t, "fill")
				_, err := f.WriteAt(bytes.Repeat([]byte{fill}, size.Draw(t, "n")), int64(size.Draw(t, "off")))
				return err
			})
		case 2:
			edit(t, func(f File) error { return f.Truncate(int64(size.Draw(t, "size"))) })
		case 3:
			edit(t, func(f File) error { return f.Preallocate(int64(size.Draw(t, "size"))) })
		case 4:
			edit(t, File.Sync)
		case 5:
			ignoreMissing(m.Remove(names.Draw(t, "name")))
		case 6:
			ignoreMissing(m.Rename(names.Draw(t, "from"), names.Draw(t, "to")))
		case 7:
			require.NoError(t, m.SyncDir(rapid.SampledFrom([]string{"/", "/d", "/d/e"}).Draw(t, "dir")))
		}
	}
}

func syncEverything(t require.TestingT, fsys FS, dir string) {
	names, err := fsys.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		require.NoError(t, err)
		if info.IsDir {
			syncEverything(t, fsys, path)
			continue
		}
		f, err := fsys.OpenReadWrite(path)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
	}
	require.NoError(t, fsys.SyncDir(dir))
}

// Over many seeds CrashTorn must show every outcome that a disk can have,
// and none that it cannot: sectors are whole, old or new.
func TestMemCrashTornShowsEveryKindOfDamage(t *testing.T) {
	const sectors = 4
	oldData := bytes.Repeat([]byte("o"), 2*sectorBytes)
	newData := bytes.Repeat([]byte("n"), sectors*sectorBytes)
	base := NewMem(0)
	f := syncedFile(t, base, "/f", string(oldData))
	require.NoError(t, base.SyncDir("/"))
	_, err := f.WriteAt(newData, 0)
	require.NoError(t, err)

	seen := make(map[string]bool)
	for seed := range uint64(500) {
		m := base.Clone()
		m.Reseed(seed)
		m.CrashTorn()
		content := strings.TrimSuffix(strings.TrimPrefix(tree(t, m, "/"), "/f="), "\n")
		require.Zero(t, len(content)%sectorBytes, "seed %d", seed)
		shape := ""
		for at := 0; at < len(content); at += sectorBytes {
			sector := content[at : at+sectorBytes]
			require.Equal(t, strings.Repeat(sector[:1], sectorBytes), sector, "seed %d: a sector is never torn", seed)
			require.True(t, at < len(oldData) || sector[0] != 'o', "seed %d", seed)
			shape += strings.ReplaceAll(sector[:1], "\x00", "0")
		}
		seen[shape] = true
	}
	for _, want := range []string{"oo", "nnnn", "nnn", "nn", "no", "oonn", "on", "oo0n", "oo00", "nonn"} {
		require.True(t, seen[want], "%s never seen in %d outcomes", want, len(seen))
	}
}

func TestMemCrashTornKeepsDirectoryChangesInOrder(t *testing.T) {
	base := NewMem(0)
	for i := range 3 {
		syncedFile(t, base, fmt.Sprintf("/%d", i), "x")
	}
	seen := make(map[string]bool)
	for seed := range uint64(100) {
		m := base.Clone()
		m.Reseed(seed)
		m.CrashTorn()
		seen[tree(t, m, "/")] = true
	}
	require.Equal(t, map[string]bool{"": true, "/0=x\n": true, "/0=x\n/1=x\n": true, "/0=x\n/1=x\n/2=x\n": true}, seen)
}
