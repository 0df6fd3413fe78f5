package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The conformance test is the contract of FS and File as code: every
// implementation must give the same answers.

var implementations = []struct {
	name string
	open func(t *testing.T) (fsys FS, root string)
}{
	{"os", func(t *testing.T) (FS, string) { return OS(), t.TempDir() }},
	{"mem", func(t *testing.T) (FS, string) {
		m := NewMem(1)
		require.NoError(t, m.MkdirAll("/data/x"))
		return m, "/data/x"
	}},
	{"fault-os", func(t *testing.T) (FS, string) { return NewFault(OS()), t.TempDir() }},
	{"fault-mem", func(*testing.T) (FS, string) { return NewFault(NewMem(1)), "/" }},
}

var conformance = []struct {
	name string
	run  func(t *testing.T, fsys FS, root string)
}{
	{"CreateTruncatesAndReads", testCreate},
	{"OpenKeepsContent", testOpenKeeps},
	{"ReadAtEnd", testReadAtEnd},
	{"Missing", testMissing},
	{"ReadOnlyHandleRefusesWrites", testReadOnly},
	{"ClosedHandle", testClosedHandle},
	{"WritevAt", testWritev},
	{"Truncate", testTruncate},
	{"Preallocate", testPreallocate},
	{"Rename", testRename},
	{"Link", testLink},
	{"RemoveAndRemoveAll", testRemove},
	{"ListAndStat", testListStat},
	{"Lock", testLock},
	{"OpenUnlinkedFile", testUnlinked},
	{"SyncAndUsage", testSyncUsage},
	{"MkdirAllDurable", testMkdirAllDurable},
}

func TestConformance(t *testing.T) {
	for _, impl := range implementations {
		for _, test := range conformance {
			t.Run(impl.name+"/"+test.name, func(t *testing.T) {
				fsys, root := impl.open(t)
				test.run(t, fsys, root)
			})
		}
	}
}

func writeFile(t *testing.T, fsys FS, name, content string) {
	t.Helper()
	f := mustCreate(t, fsys, name)
	n, err := f.WriteAt([]byte(content), 0)
	require.NoError(t, err)
	require.Equal(t, len(content), n)
	require.NoError(t, f.Close())
}

func mustCreate(t *testing.T, fsys FS, name string) File {
	t.Helper()
	f, err := fsys.Create(name)
	require.NoError(t, err)
	return f
}

func mustWriteAt(t *testing.T, f File, content string, offset int64) {
	t.Helper()
	_, err := f.WriteAt([]byte(content), offset)
	require.NoError(t, err)
}

func readFile(t *testing.T, fsys FS, name string) string {
	t.Helper()
	f, err := fsys.Open(name)
	require.NoError(t, err)
	defer f.Close()
	return readAll(t, f)
}

func readAll(t *testing.T, f File) string {
	t.Helper()
	size, err := f.Size()
	require.NoError(t, err)
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if !errors.Is(err, io.EOF) {
		require.NoError(t, err)
	}
	require.Equal(t, int(size), n)
	return string(b)
}

func testCreate(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "a")
	writeFile(t, fsys, name, "hello")
	require.Equal(t, "hello", readFile(t, fsys, name))
	f := mustCreate(t, fsys, name)
	require.Equal(t, name, f.Name())
	require.Empty(t, readAll(t, f))
	mustWriteAt(t, f, "x", 3)
	require.Equal(t, "\x00\x00\x00x", readAll(t, f), "a created file can be read; the hole is zeros")
	require.NoError(t, f.Close())
}

func testOpenKeeps(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "a")
	writeFile(t, fsys, name, "hello")
	f, err := fsys.OpenReadWrite(name)
	require.NoError(t, err)
	mustWriteAt(t, f, "J", 0)
	require.NoError(t, f.Close())
	require.Equal(t, "Jello", readFile(t, fsys, name))
}

func testReadAtEnd(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "a")
	writeFile(t, fsys, name, "hello")
	f, err := fsys.Open(name)
	require.NoError(t, err)
	defer f.Close()
	b := make([]byte, 4)
	n, err := f.ReadAt(b, 3)
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, "lo", string(b[:n]))
	n, err = f.ReadAt(b, 5)
	require.ErrorIs(t, err, io.EOF)
	require.Zero(t, n)
	n, err = f.ReadAt(b, 100)
	require.ErrorIs(t, err, io.EOF)
	require.Zero(t, n)
	n, err = f.ReadAt(nil, 2)
	require.NoError(t, err)
	require.Zero(t, n)
	_, err = f.ReadAt(b, -1)
	require.Error(t, err)
}

func testMissing(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "missing")
	_, err := fsys.Open(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.OpenReadWrite(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.Create(filepath.Join(name, "a"))
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.Stat(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.List(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.DiskUsage(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.Lock(filepath.Join(name, "LOCK"))
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorIs(t, fsys.Remove(name), fs.ErrNotExist)
	require.ErrorIs(t, fsys.SyncDir(name), fs.ErrNotExist)
	require.ErrorIs(t, fsys.Rename(name, name+"2"), fs.ErrNotExist)
	require.NoError(t, fsys.RemoveAll(name))
	require.NoError(t, fsys.RemoveAll(filepath.Join(name, "deeper")))
}

func testReadOnly(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "a")
	writeFile(t, fsys, name, "hello")
	f, err := fsys.Open(name)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("x"), 0)
	require.Error(t, err)
	_, err = f.WritevAt([][]byte{[]byte("x"), []byte("y")}, 0)
	require.Error(t, err)
	require.Error(t, f.Truncate(0))
	require.Error(t, f.Preallocate(100))
	require.Equal(t, "hello", readAll(t, f))
}

func testClosedHandle(t *testing.T, fsys FS, root string) {
	f := mustCreate(t, fsys, filepath.Join(root, "a"))
	require.NoError(t, f.Close())
	require.ErrorIs(t, f.Close(), fs.ErrClosed)
	require.ErrorIs(t, f.Sync(), fs.ErrClosed)
	_, err := f.WriteAt([]byte("x"), 0)
	require.ErrorIs(t, err, fs.ErrClosed)
	_, err = f.WritevAt([][]byte{[]byte("x"), []byte("y")}, 0)
	require.ErrorIs(t, err, fs.ErrClosed)
	_, err = f.ReadAt(make([]byte, 1), 0)
	require.ErrorIs(t, err, fs.ErrClosed)
	require.ErrorIs(t, f.Preallocate(1), fs.ErrClosed)
}

// More buffers than one system call takes, empty ones among them.
func testWritev(t *testing.T, fsys FS, root string) {
	f := mustCreate(t, fsys, filepath.Join(root, "a"))
	defer f.Close()
	var bufs [][]byte
	var want []byte
	for i := range 2500 {
		b := bytes.Repeat([]byte{byte(i)}, i%7)
		bufs = append(bufs, b)
		want = append(want, b...)
	}
	n, err := f.WritevAt(bufs, 5)
	require.NoError(t, err)
	require.Equal(t, len(want), n)
	require.Equal(t, "\x00\x00\x00\x00\x00"+string(want), readAll(t, f))
	for i := range bufs {
		require.Len(t, bufs[i], i%7, "the buffers are not touched")
	}
	n, err = f.WritevAt(nil, 0)
	require.NoError(t, err)
	require.Zero(t, n)
	n, err = f.WritevAt([][]byte{{}, nil}, 0)
	require.NoError(t, err)
	require.Zero(t, n)
}

func testTruncate(t *testing.T, fsys FS, root string) {
	f := mustCreate(t, fsys, filepath.Join(root, "a"))
	defer f.Close()
	_, err := f.WriteAt(bytes.Repeat([]byte("x"), 10_000), 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(5000))
	require.NoError(t, f.Truncate(9000))
	require.Equal(t, string(bytes.Repeat([]byte("x"), 5000))+string(make([]byte, 4000)), readAll(t, f))
	require.NoError(t, f.Truncate(0))
	require.Empty(t, readAll(t, f))
	require.Error(t, f.Truncate(-1))
}

func testPreallocate(t *testing.T, fsys FS, root string) {
	f := mustCreate(t, fsys, filepath.Join(root, "a"))
	defer f.Close()
	mustWriteAt(t, f, "abc", 0)
	require.NoError(t, f.Preallocate(10_000))
	require.Equal(t, "abc"+string(make([]byte, 9997)), readAll(t, f))
	require.NoError(t, f.Preallocate(10), "a longer file keeps its length")
	require.NoError(t, f.Preallocate(0))
	size, err := f.Size()
	require.NoError(t, err)
	require.EqualValues(t, 10_000, size)
}

func testRename(t *testing.T, fsys FS, root string) {
	a, b := filepath.Join(root, "a"), filepath.Join(root, "b")
	writeFile(t, fsys, a, "new")
	writeFile(t, fsys, b, "old")
	require.NoError(t, fsys.Rename(a, b))
	require.Equal(t, "new", readFile(t, fsys, b))
	_, err := fsys.Stat(a)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoError(t, fsys.Rename(b, b))
	require.Equal(t, "new", readFile(t, fsys, b))

	dir := filepath.Join(root, "d")
	require.NoError(t, fsys.MkdirAll(dir))
	require.Error(t, fsys.Rename(b, dir), "a file does not replace a directory")
	require.Error(t, fsys.Rename(dir, b), "a directory does not replace a file")
	require.ErrorIs(t, fsys.Rename(b, filepath.Join(root, "none", "b")), fs.ErrNotExist)
	require.NoError(t, fsys.Rename(b, filepath.Join(dir, "c")))
	require.NoError(t, fsys.Rename(dir, filepath.Join(root, "e")))
	require.Equal(t, "new", readFile(t, fsys, filepath.Join(root, "e", "c")))
}

func testLink(t *testing.T, fsys FS, root string) {
	a, b, dir := filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "d")
	writeFile(t, fsys, a, "content")
	require.NoError(t, fsys.MkdirAll(dir))
	require.NoError(t, fsys.Link(a, b))
	require.NoError(t, fsys.Link(a, filepath.Join(dir, "c")))
	info, err := fsys.Stat(b)
	require.NoError(t, err)
	require.Equal(t, FileInfo{Name: "b", Size: 7, Links: 3}, info)
	require.ErrorIs(t, fsys.Link(a, b), fs.ErrExist)
	require.ErrorIs(t, fsys.Link(filepath.Join(root, "none"), filepath.Join(root, "e")), fs.ErrNotExist)
	require.ErrorIs(t, fsys.Link(a, filepath.Join(root, "none", "e")), fs.ErrNotExist)
	require.Error(t, fsys.Link(dir, filepath.Join(root, "e")), "a directory has one name")

	require.NoError(t, fsys.Remove(a))
	require.NoError(t, fsys.RemoveAll(dir))
	require.Equal(t, "content", readFile(t, fsys, b), "the last name keeps it")
	info, err = fsys.Stat(b)
	require.NoError(t, err)
	require.Equal(t, 1, info.Links)
}

func testRemove(t *testing.T, fsys FS, root string) {
	dir := filepath.Join(root, "d")
	require.NoError(t, fsys.MkdirAll(filepath.Join(dir, "sub")))
	writeFile(t, fsys, filepath.Join(dir, "sub", "a"), "1")
	require.Error(t, fsys.Remove(dir), "not empty")
	require.NoError(t, fsys.Remove(filepath.Join(dir, "sub", "a")))
	require.NoError(t, fsys.Remove(filepath.Join(dir, "sub")))
	writeFile(t, fsys, filepath.Join(dir, "b"), "1")
	require.NoError(t, fsys.RemoveAll(dir))
	_, err := fsys.Stat(dir)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func testListStat(t *testing.T, fsys FS, root string) {
	dir := filepath.Join(root, "d")
	require.NoError(t, fsys.MkdirAll(filepath.Join(dir, "z")))
	require.NoError(t, fsys.MkdirAll(filepath.Join(dir, "z")), "an existing directory is no error")
	for _, name := range []string{"c", "a", "b"} {
		writeFile(t, fsys, filepath.Join(dir, name), name)
	}
	names, err := fsys.List(dir)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b", "c", "z"}, names)
	info, err := fsys.Stat(filepath.Join(dir, "a"))
	require.NoError(t, err)
	require.Equal(t, FileInfo{Name: "a", Size: 1, Links: 1}, info)
	info, err = fsys.Stat(dir + "/")
	require.NoError(t, err)
	require.Equal(t, "d", info.Name)
	require.True(t, info.IsDir)
	require.Error(t, fsys.MkdirAll(filepath.Join(dir, "a", "x")), "a file is in the way")
	_, err = fsys.List(filepath.Join(dir, "a"))
	require.Error(t, err)
	_, err = fsys.Create(dir)
	require.Error(t, err)
}

func testLock(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "LOCK")
	lock, err := fsys.Lock(name)
	require.NoError(t, err)
	_, err = fsys.Lock(name)
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, lock.Close())
	again, err := fsys.Lock(name)
	require.NoError(t, err)
	require.Error(t, lock.Close(), "the old holder cannot give up the new lock")
	_, err = fsys.Lock(name)
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, again.Close())
}

func testUnlinked(t *testing.T, fsys FS, root string) {
	name := filepath.Join(root, "a")
	f := mustCreate(t, fsys, name)
	require.NoError(t, fsys.Remove(name))
	mustWriteAt(t, f, "still here", 0)
	require.Equal(t, "still here", readAll(t, f))
	require.NoError(t, f.Close())
}

func testSyncUsage(t *testing.T, fsys FS, root string) {
	f := mustCreate(t, fsys, filepath.Join(root, "a"))
	defer f.Close()
	mustWriteAt(t, f, "x", 0)
	require.NoError(t, f.Sync())
	require.NoError(t, fsys.SyncDir(root))
	usage, err := fsys.DiskUsage(root)
	require.NoError(t, err)
	require.NotZero(t, usage.TotalBytes)
	require.LessOrEqual(t, usage.AvailBytes, usage.TotalBytes)
}

func testMkdirAllDurable(t *testing.T, fsys FS, root string) {
	dir := filepath.Join(root, "p", "q", "r")
	require.NoError(t, MkdirAllDurable(fsys, dir))
	require.NoError(t, MkdirAllDurable(fsys, dir))
	info, err := fsys.Stat(dir)
	require.NoError(t, err)
	require.True(t, info.IsDir)
	writeFile(t, fsys, filepath.Join(dir, "f"), "x")
	require.Error(t, MkdirAllDurable(fsys, filepath.Join(dir, "f", "g")))
}
