package raft

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"
	lvfs "github.com/lni/vfs"

	"chronik/wal/vfs"
)

// removeUnused removes Raft's directory if the log has no replica. The directory is then unused and
// may be incomplete: Dragonboat writes its files in place, and would treat a partial file from an
// interrupted first start as corruption on every later start.
func removeUnused(opts *Options) error {
	stored, err := opts.Log.ListNodeInfo()
	if err != nil || len(stored) > 0 {
		return err
	}
	return opts.FS.RemoveAll(opts.Dir)
}

// dragonFS adapts vfs.FS for Dragonboat, which uses it for flag files, snapshot records and
// incoming snapshots.
type dragonFS struct {
	inner vfs.FS
	host  *Host
}

var _ lvfs.FS = dragonFS{}

func (d dragonFS) Create(name string) (lvfs.File, error) {
	var f vfs.File
	err := d.try(name, func() (err error) {
		f, err = d.inner.Create(name)
		return err
	})
	if filepath.Base(name) == removedMark {
		return d.mark(name, f, err)
	}
	return d.wrap(f, err)
}

const (
	// shrunkSuffix marks the small file that replaces a snapshot after it is installed. Writing it
	// frees the snapshot's space, but Dragonboat panics if the disk is full.
	shrunkSuffix = ".shrunk"
	roomPause    = time.Second
)

// try runs a file operation. For a shrunk snapshot file, it retries while the disk is full. If the
// host stops meanwhile, it halts, and the next start resumes the operation.
func (d dragonFS) try(name string, do func() error) error {
	err := do()
	for vfs.IsFull(err) && strings.HasSuffix(name, shrunkSuffix) {
		select {
		case <-d.host.ctx.Done():
			return d.host.fromDisk(err)
		case <-time.After(roomPause):
			err = do()
		}
	}
	return d.unlessFull(name, err)
}

// removedMark is the file with which Dragonboat marks the directory of a removed replica. On a full
// disk Dragonboat panics while it holds a lock that all replicas need.
const removedMark = "DELETED.dragonboat"

// mark creates the removedMark file, or skips it on a full disk. That is safe: the log has already
// dropped the replica, and its ID is never reused (R20).
func (d dragonFS) mark(name string, f vfs.File, err error) (lvfs.File, error) {
	if vfs.IsFull(err) {
		return &unmarked{dragonDir{fs: d, name: filepath.Dir(name)}}, nil
	}
	file, err := d.wrap(f, err)
	if err != nil {
		return nil, err
	}
	return &mark{file}, nil
}

// mark is a file that may stay empty.
type mark struct{ lvfs.File }

// Write ignores a full disk.
func (m *mark) Write(p []byte) (int, error) {
	n, err := m.File.Write(p)
	if vfs.IsFull(err) {
		return len(p), nil
	}
	return n, err
}

// Sync implements lvfs.File.
func (m *mark) Sync() error { return unlessRoomless(m.File.Sync()) }

// Close implements lvfs.File.
func (m *mark) Close() error { return unlessRoomless(m.File.Close()) }

func unlessRoomless(err error) error {
	if vfs.IsFull(err) {
		return nil
	}
	return err
}

// unmarked stands in for a mark file that could not be created.
type unmarked struct{ dragonDir }

// Write writes nothing.
func (*unmarked) Write(p []byte) (int, error) { return len(p), nil }

// Sync has nothing to do.
func (*unmarked) Sync() error { return nil }

// recordDir is part of the name of the directory in which Dragonboat prepares a snapshot record.
const recordDir = ".generating"

// unlessFull converts a full-disk error on a snapshot record to ErrSnapshotAborted, because
// Dragonboat panics on any other error. The log is then compacted later.
func (d dragonFS) unlessFull(name string, err error) error {
	if vfs.IsFull(err) && strings.Contains(name, recordDir) {
		d.host.noRecord.Store(&err)
		return fmt.Errorf("%w: %s", sm.ErrSnapshotAborted, err.Error())
	}
	return d.host.fromDisk(err)
}

func (d dragonFS) Open(name string, _ ...lvfs.OpenOption) (lvfs.File, error) {
	info, err := d.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return d.OpenDir(name)
	}
	f, err := d.inner.Open(name)
	return d.wrap(f, err)
}

func (d dragonFS) OpenDir(name string) (lvfs.File, error) {
	info, err := d.Stat(name)
	if disk, ok := errors.AsType[*diskError](err); ok && isTempDir(name) {
		disk.absent = true // not a halt: some callers hold a lock that all hosts of the process share
	}
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("open %s: not a directory", name)
	}
	return &dragonDir{fs: d, name: name}, nil
}

func (d dragonFS) OpenForAppend(name string) (lvfs.File, error) {
	f, err := d.inner.OpenReadWrite(name)
	if errors.Is(err, iofs.ErrNotExist) {
		f, err = d.inner.Create(name)
	}
	file, err := d.wrap(f, err)
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(0, io.SeekEnd); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

func (d dragonFS) Link(string, string) error { return errors.ErrUnsupported }
func (d dragonFS) Remove(name string) error  { return d.host.fromDisk(d.inner.Remove(name)) }

// isTempDir reports whether Dragonboat prepares or receives a snapshot in a directory. If the removal
// of such a directory returns an error, Dragonboat opens it, and unless it turns out not to exist,
// panics without going through its logger. RemoveAll and OpenDir prevent that.
func isTempDir(name string) bool {
	return strings.HasSuffix(name, recordDir) || strings.HasSuffix(name, ".receiving")
}

func (d dragonFS) RemoveAll(name string) error {
	err := d.host.fromDisk(d.inner.RemoveAll(name))
	if isTempDir(name) {
		err = unlessRoomless(err) // the next start removes it
		haltFor([]any{err})
	}
	return err
}

func (d dragonFS) Rename(oldname, newname string) error {
	return d.unlessFull(oldname, d.inner.Rename(oldname, newname))
}

func (d dragonFS) ReuseForWrite(oldname, newname string) (lvfs.File, error) {
	if err := d.Rename(oldname, newname); err != nil {
		return nil, err
	}
	f, err := d.inner.OpenReadWrite(newname)
	return d.wrap(f, err)
}

func (d dragonFS) MkdirAll(dir string, _ os.FileMode) error {
	return d.unlessFull(dir, d.inner.MkdirAll(dir))
}

func (d dragonFS) Lock(name string) (io.Closer, error) {
	lock, err := d.inner.Lock(name)
	return lock, d.host.fromDisk(err)
}

func (d dragonFS) List(dir string) ([]string, error) {
	names, err := d.inner.List(dir)
	return names, d.host.fromDisk(err)
}

func (d dragonFS) Stat(name string) (os.FileInfo, error) {
	info, err := d.inner.Stat(name)
	if err == nil {
		return fileInfo{info}, nil
	}
	err = d.host.fromDisk(err)
	if strings.HasSuffix(name, ".gbsnap") {
		haltFor([]any{err}) // Dragonboat's panic on a snapshot file names the path, but not the error
	}
	return nil, err
}

func (d dragonFS) PathBase(path string) string    { return filepath.Base(path) }
func (d dragonFS) PathJoin(elem ...string) string { return filepath.Join(elem...) }
func (d dragonFS) PathDir(path string) string     { return filepath.Dir(path) }
func (d dragonFS) GetDiskUsage(path string) (lvfs.DiskUsage, error) {
	u, err := d.inner.DiskUsage(path)
	return lvfs.DiskUsage{
		AvailBytes: u.AvailBytes,
		TotalBytes: u.TotalBytes,
		UsedBytes:  u.TotalBytes - min(u.AvailBytes, u.TotalBytes),
	}, d.host.fromDisk(err)
}

// fileInfo is a vfs.FileInfo in the shape of package os.
type fileInfo struct{ vfs.FileInfo }

func (i fileInfo) Name() string       { return i.FileInfo.Name }
func (i fileInfo) Size() int64        { return i.FileInfo.Size }
func (i fileInfo) IsDir() bool        { return i.FileInfo.IsDir }
func (i fileInfo) ModTime() time.Time { return time.Time{} }
func (i fileInfo) Sys() any           { return nil }

func (i fileInfo) Mode() os.FileMode {
	if i.FileInfo.IsDir {
		return os.ModeDir | 0o750
	}
	return 0o640
}

// dragonFile adds a position to a positionless file. Dragonboat uses one
// handle from one goroutine.
type dragonFile struct {
	vfs.File
	fs      dragonFS
	pos     int64
	written int
}

// syncAbove is the number of written bytes from which Close syncs the file. Dragonboat reopens a
// snapshot's file for each received chunk and syncs only after the last one. Syncing earlier keeps
// that final fsync short, so that it does not delay the log's own fsyncs (R15).
const syncAbove = 1 << 20

// Close closes the file, after a sync if at least syncAbove bytes were written.
func (f *dragonFile) Close() error {
	if f.written < syncAbove {
		return f.close()
	}
	return errors.Join(f.Sync(), f.close())
}

func (f *dragonFile) close() error { return f.fs.unlessFull(f.Name(), f.File.Close()) }

// ReadAt implements lvfs.File.
func (f *dragonFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	return n, f.fs.host.fromDisk(err)
}

func (d dragonFS) wrap(f vfs.File, err error) (lvfs.File, error) {
	if err != nil {
		return nil, d.host.fromDisk(err)
	}
	return &dragonFile{File: f, fs: d}, nil
}

func (f *dragonFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.pos)
	f.pos += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// WriteAt, Sync and Write handle a full disk by waiting for space or by aborting a snapshot record.
func (f *dragonFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.fs.try(f.Name(), func() (err error) {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

func (f *dragonFile) Sync() error { return f.fs.unlessFull(f.Name(), f.File.Sync()) }

func (f *dragonFile) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.pos)
	f.pos += int64(n)
	f.written += n
	return n, err
}

func (f *dragonFile) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekStart:
		f.pos = offset
	case io.SeekCurrent:
		f.pos += offset
	case io.SeekEnd:
		size, err := f.Size()
		if err != nil {
			return 0, f.fs.host.fromDisk(err)
		}
		f.pos = size + offset
	default:
		return 0, fmt.Errorf("seek %s: whence %d", f.Name(), whence)
	}
	return f.pos, nil
}

func (f *dragonFile) Stat() (os.FileInfo, error) {
	size, err := f.Size()
	if err != nil {
		return nil, f.fs.host.fromDisk(err)
	}
	return fileInfo{vfs.FileInfo{Name: filepath.Base(f.Name()), Size: size}}, nil
}

// dragonDir is an open directory: it can be synced and described.
type dragonDir struct {
	fs   dragonFS
	name string
}

func (d *dragonDir) Sync() error  { return d.fs.host.fromDisk(d.fs.inner.SyncDir(d.name)) }
func (d *dragonDir) Close() error { return nil }
func (d *dragonDir) Stat() (os.FileInfo, error) {
	return fileInfo{vfs.FileInfo{Name: filepath.Base(d.name), IsDir: true}}, nil
}
func (d *dragonDir) Read([]byte) (int, error)           { return 0, errors.ErrUnsupported }
func (d *dragonDir) ReadAt([]byte, int64) (int, error)  { return 0, errors.ErrUnsupported }
func (d *dragonDir) Write([]byte) (int, error)          { return 0, errors.ErrUnsupported }
func (d *dragonDir) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (d *dragonDir) Seek(int64, int) (int64, error)     { return 0, errors.ErrUnsupported }
