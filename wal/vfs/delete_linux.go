package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A file system frees the blocks of a removed file in one journal transaction, and may discard them
// on the device. Every fsync waits for that: on ext4 with discard, removing 8 GiB delayed 1 ms
// fsyncs by up to 460 ms each, for five seconds. A large file is therefore unlinked immediately and
// truncated in steps, as in RocksDB's delete scheduler. If the process exits first, the kernel
// frees the rest.
const (
	// deleteAtOnce is the size up to which files are simply removed.
	deleteAtOnce = 64 << 10
	deleteStep   = 8 << 20
	// deletePause follows each step. Fsyncs then take a few milliseconds more.
	deletePause = 25 * time.Millisecond
	// deleteWithin is the target time for the whole backlog: pauses shrink as it grows.
	deleteWithin = time.Minute
	// deleteTries is the number of attempts on a file that is still open elsewhere, with a pause
	// after each pass over the queue. After that, the reader's Close frees it.
	deleteTries = 100
)

// deleteFiles is the maximum queue length: one sixteenth of the process's descriptor limit. Go
// raises the soft limit to the hard limit at startup.
var deleteFiles = sync.OnceValue(func() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<20) / 16)
})

// deleter frees the blocks of removed files, one file at a time. Its goroutine runs while the queue
// is not empty.
type deleter struct {
	pause func(time.Duration)
	bytes atomic.Int64 // of files

	mu    sync.Mutex
	files []*deletedFile
}

type deletedFile struct {
	f     *os.File
	size  int64
	tries int
}

// deleting is process-wide, because all removals compete for the same disks.
var deleting = &deleter{pause: time.Sleep}

func remove(name string) error { return deleting.remove(name) }

func removeAll(name string) error { return deleting.removeAll(name) }

// remove removes a file or an empty directory.
func (d *deleter) remove(name string) error {
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() <= deleteAtOnce || linksOf(info) > 1 {
		return os.Remove(name) // frees few blocks or none
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return os.Remove(name)
	}
	if !kindOfFile(int(f.Fd())).local {
		f.Close() // see kind
		return os.Remove(name)
	}
	if err := os.Remove(name); err != nil {
		f.Close()
		return err
	}
	if !d.add(&deletedFile{f: f, size: info.Size()}) {
		f.Close() // frees all blocks now, which may take a while
	}
	return nil
}

// removeAll removes a file or a whole directory; a missing one is no error.
func (d *deleter) removeAll(name string) error {
	_ = filepath.WalkDir(name, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			_ = d.remove(path)
		}
		return nil // what could not be removed is tried again below
	})
	return os.RemoveAll(name)
}

// add queues a file. It returns false if the queue is full.
func (d *deleter) add(file *deletedFile) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.files) >= deleteFiles() {
		return false
	}
	d.files = append(d.files, file)
	d.bytes.Add(file.size)
	if len(d.files) == 1 {
		go d.run()
	}
	return true
}

func (d *deleter) run() {
	freed := int64(0) // since the last pause
	used := 0         // files in a row that could not be freed
	for file := d.next(nil); file != nil; file = d.next(file) {
		if !file.unused() {
			file.tries++
			if used++; used >= d.waiting() {
				d.pause(deletePause)
				used = 0
			}
			continue
		}
		used = 0
		for file.size > 0 {
			n := min(file.size, deleteStep-freed)
			file.size -= n
			if file.f.Truncate(file.size) != nil {
				n += file.size
				file.size = 0
			}
			d.bytes.Add(-n)
			if freed += n; freed >= deleteStep {
				d.pause(d.pauseNow(file.f))
				freed = 0
			}
		}
	}
}

func (d *deleter) waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.files)
}

// next requeues the last file, or closes it if it is done, and returns the head of the queue.
func (d *deleter) next(last *deletedFile) *deletedFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	if last != nil {
		d.files = d.files[1:]
		if last.size > 0 && last.tries < deleteTries {
			d.files = append(d.files, last)
		} else {
			last.f.Close()
			d.bytes.Add(-last.size)
		}
	}
	if len(d.files) == 0 {
		return nil
	}
	return d.files[0]
}

// pauseNow returns the pause before the next step, which is 0 if the disk is nearly full.
func (d *deleter) pauseNow(f *os.File) time.Duration {
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &st); err != nil || st.Bavail < st.Blocks/10 {
		return 0
	}
	return min(deletePause, deleteWithin/time.Duration(d.bytes.Load()/deleteStep+1))
}

// unused reports whether nothing else can access the file: it has no links, and the kernel grants a
// write lease only to the sole holder of an open descriptor.
func (file *deletedFile) unused() bool {
	var st unix.Stat_t
	fd := int(file.f.Fd())
	if err := unix.Fstat(fd, &st); err != nil || st.Nlink > 0 {
		file.tries = deleteTries
		return false
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK)
	return err == nil
}
