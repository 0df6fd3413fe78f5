package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"syscall"
)

// Permissions of created files and directories. Only the broker's user has access, because the data
// includes credentials.
const (
	filePerm = 0o600
	dirPerm  = 0o700
)

// OS returns the operating system's file system. Paths are used as given.
// Errors are *fs.PathError or *os.LinkError, so errors.Is finds
// fs.ErrNotExist, fs.ErrClosed and syscall.ENOSPC in them.
func OS() FS { return osFS{} }

type osFS struct{}

func (osFS) Create(name string) (File, error) {
	return openOS(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (osFS) Open(name string) (File, error) { return openOS(name, os.O_RDONLY) }

func (osFS) OpenReadWrite(name string) (File, error) { return openOS(name, os.O_RDWR) }

func (osFS) Remove(name string) error { return remove(name) }

func (osFS) RemoveAll(name string) error { return removeAll(name) }

func (osFS) Rename(oldname, newname string) error { return os.Rename(oldname, newname) }

func (osFS) Link(oldname, newname string) error { return link(oldname, newname, linksOf) }

// link creates a hard link, and removes it again if the link count stays at 1, as on SMB and some
// FUSE file systems. Each owner would otherwise believe that it has the only link.
func link(oldname, newname string, count func(os.FileInfo) int) error {
	if err := os.Link(oldname, newname); err != nil {
		return err
	}
	info, err := os.Lstat(newname)
	if err == nil && count(info) < 2 {
		err = &os.LinkError{Op: "link", Old: oldname, New: newname, Err: errors.ErrUnsupported}
	}
	if err != nil {
		return errors.Join(err, os.Remove(newname))
	}
	return nil
}

func (osFS) MkdirAll(dir string) error { return os.MkdirAll(dir, dirPerm) }

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (osFS) Stat(name string) (FileInfo, error) {
	info, err := os.Stat(name)
	if err != nil {
		return FileInfo{}, err
	}
	return FileInfo{Name: info.Name(), Size: info.Size(), IsDir: info.IsDir(), Links: linksOf(info)}, nil
}

func (osFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return syncDir(d, d.Sync())
}

// syncDir handles the error of a directory's fsync. Where directories cannot be synced, as on
// VirtualBox shares and read-only images, it syncs the whole file system.
func syncDir(d *os.File, err error) error {
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return syncAll(d)
	}
	return err
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		f.Close()
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	// Closing the descriptor gives the lock up. The file stays: removing it
	// would let two processes lock two files of the same name.
	return f, nil
}

func (osFS) DiskUsage(path string) (DiskUsage, error) {
	usage, err := statfs(path)
	if err != nil {
		return DiskUsage{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return usage, nil
}

// osFile is a regular file. System calls that package os does not offer go
// through raw, which keeps the descriptor from being closed, and its number
// from being used again for another file, while the call runs.
type osFile struct {
	*os.File
	raw      syscall.RawConn
	readOnly bool
	bypass   bypass

	written, synced atomic.Uint64 // completed writes, and how many of them a Sync has covered
}

func openOS(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag, filePerm)
	if err != nil {
		return nil, err
	}
	raw, err := f.SyscallConn()
	if err != nil {
		f.Close()
		return nil, err
	}
	return &osFile{File: f, raw: raw, readOnly: flag&os.O_RDWR == 0}, nil
}

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *osFile) modified() int64 {
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	return info.ModTime().UnixMilli()
}

// Close closes the file and its direct I/O descriptor.
func (f *osFile) Close() error { return errors.Join(f.bypass.close(), f.File.Close()) }

func (f *osFile) Sync() error {
	covered := f.written.Load()
	if err := f.control("fdatasync", fdatasync); err != nil {
		return err
	}
	f.synced.Store(covered)
	return nil
}

func (f *osFile) Preallocate(size int64) error {
	if size <= 0 {
		return nil
	}
	done := false
	err := f.control("fallocate", func(fd int) (err error) {
		done, err = fallocate(fd, size)
		return err
	})
	if err != nil || done {
		return err
	}
	return f.zeroFill(size)
}

// zeroFill is Preallocate on file systems without fallocate: it writes zeros
// after the end of the file. Holes before the end stay holes.
func (f *osFile) zeroFill(size int64) error {
	off, err := f.Size()
	if err != nil {
		return err
	}
	zeros := make([]byte, 64<<10)
	for off < size {
		n, err := f.WriteAt(zeros[:min(int64(len(zeros)), size-off)], off)
		off += int64(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// control runs call with the file's descriptor, again if a signal
// interrupted it.
func (f *osFile) control(op string, call func(fd int) error) error {
	return f.controlBy(f.raw, op, call)
}

// controlBy is like control, for another descriptor of the file.
func (f *osFile) controlBy(raw syscall.RawConn, op string, call func(fd int) error) error {
	var callErr error
	err := raw.Control(func(fd uintptr) {
		for {
			callErr = call(int(fd))
			if callErr != syscall.EINTR { //nolint:errorlint // a bare errno from the system call
				return
			}
		}
	})
	if err != nil {
		callErr = fs.ErrClosed // the only reason why Control fails
	}
	if callErr != nil {
		return &fs.PathError{Op: op, Path: f.Name(), Err: callErr}
	}
	return nil
}
