package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WritevAt writes one buffer at a time, because older systems lack pwritev.
func (f *osFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	total := 0
	for _, b := range bufs {
		n, err := f.WriteAt(b, off+int64(total))
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// fdatasync flushes the drive's cache, which fsync does not do on macOS. Mounts without a drive,
// such as SMB, reject that; like package os, it then falls back to fsync.
func fdatasync(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	if errors.Is(err, unix.ENOTSUP) {
		return unix.Fsync(fd)
	}
	return err
}

// syncAll makes everything durable on all file systems: there is no call for one.
func syncAll(*os.File) error { return unix.Sync() }

// fallocate reports false: the caller writes zeros instead.
func fallocate(int, int64) (bool, error) { return false, nil }

func statfs(path string) (DiskUsage, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return DiskUsage{}, err
	}
	block := uint64(st.Bsize)
	return DiskUsage{
		TotalBytes: st.Blocks * block, AvailBytes: st.Bavail * block,
		FileSystem: unix.ByteSliceToString(st.Fstypename[:]), Remote: st.Flags&unix.MNT_LOCAL == 0,
	}, nil
}

// bypass does nothing here: there is no O_DIRECT.
type bypass struct{}

func (*bypass) close() error { return nil }

func remove(name string) error { return os.Remove(name) }

func removeAll(name string) error { return os.RemoveAll(name) }
