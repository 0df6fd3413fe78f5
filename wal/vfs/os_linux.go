package vfs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// maxIovec is Linux's IOV_MAX, the most buffers that one call accepts.
const maxIovec = 1024

// WritevAt hands bufs to pwritev, which package os does not offer.
func (f *osFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	defer f.written.Add(1)
	if n, err, done := f.writeBypassing(bufs, off); done {
		return n, err
	}
	return f.writeCached(bufs, off)
}

// WriteAt is WritevAt of one buffer.
func (f *osFile) WriteAt(b []byte, off int64) (int, error) {
	if f.bypass.wanted.Load() && len(b) >= bypassBytesMin {
		return f.WritevAt([][]byte{b}, off)
	}
	defer f.written.Add(1)
	return f.File.WriteAt(b, off)
}

func (f *osFile) writeCached(bufs [][]byte, off int64) (int, error) {
	return writev(bufs, off, f.pwritev, f.File.WriteAt)
}

// writev writes bufs with calls of vector, each with at most IOV_MAX buffers. After a short write,
// single finishes the partly written buffer, so bufs does not have to be copied in order to advance
// it.
func writev(
	bufs [][]byte, off int64,
	vector func(bufs [][]byte, off int64) (int, error),
	single func(b []byte, off int64) (int, error),
) (int, error) {
	total := 0
	for len(bufs) > 0 {
		window := bufs[:min(len(bufs), maxIovec)]
		n, err := vector(window, off+int64(total))
		total += n
		if err != nil {
			return total, err
		}
		full := 0
		for full < len(window) && n >= len(window[full]) {
			n -= len(window[full])
			full++
		}
		if full < len(window) {
			n, err := single(window[full][n:], off+int64(total))
			total += n
			if err != nil {
				return total, err
			}
			full++
		}
		bufs = bufs[full:]
	}
	return total, nil
}

// pwritev writes at least one byte or returns an error, unless bufs is empty.
func (f *osFile) pwritev(bufs [][]byte, off int64) (n int, err error) {
	want := 0
	for _, b := range bufs {
		want += len(b)
	}
	if want == 0 {
		return 0, nil
	}
	err = f.control("pwritev", func(fd int) (err error) {
		n, err = unix.Pwritev(fd, bufs, off)
		return err
	})
	if err != nil {
		return 0, err
	}
	if n == 0 {
		return 0, &os.PathError{Op: "pwritev", Path: f.Name(), Err: io.ErrShortWrite}
	}
	return n, nil
}

// forgetBytes is how far back writeBehind drops pages that have reached the disk. The kernel skips
// pages that have not, so successive ranges overlap.
const forgetBytes = 32 << 20

// writeBehind ignores errors: Sync reports disk errors again. Pages that are dropped early are
// reused early. If they accumulate, the kernel has to reclaim them, and a virtual machine may
// return them to its host, which has been observed to stall the disk.
func (f *osFile) writeBehind(off, n int64) {
	_ = f.control("sync_file_range", func(fd int) error {
		if back := min(off, forgetBytes); back > 0 {
			_ = unix.Fadvise(fd, off-back, back, unix.FADV_DONTNEED)
		}
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f *osFile) prefetch(off, n int64) {
	_ = f.control("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, unix.FADV_WILLNEED) })
}

func (f *osFile) forget() {
	_ = f.control("fadvise", func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

func fdatasync(fd int) error { return unix.Fdatasync(fd) }

// syncAll makes everything durable on the file system that holds an open directory.
func syncAll(dir *os.File) error { return unix.Syncfs(int(dir.Fd())) }

// fallocate returns false if the file system does not support the call.
func fallocate(fd int, size int64) (bool, error) {
	err := unix.Fallocate(fd, 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return false, nil
	}
	return err == nil, err
}

func statfs(path string) (DiskUsage, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return DiskUsage{}, err
	}
	block, k := uint64(st.Frsize), kindOf(&st)
	return DiskUsage{
		TotalBytes: st.Blocks * block, AvailBytes: st.Bavail * block,
		FileSystem: k.name, Remote: !k.local, CopyOnWrite: k.copyOnWrite,
	}, nil
}
