package datadir

import (
	"errors"
	"io/fs"
	"sync"

	"chronik/wal/vfs"
)

const (
	reserveFile  = "reserve" // in the data directory
	reserveBytes = 16 << 20  // less if space is short
	// Other writers may immediately take the space released for a checkpoint, and the log's last
	// file may be full. So 1/startsShare is kept for later starts, and each start gets
	// 1/startShare.
	startsShare, startShare = 4, 8
)

// Reserve is a preallocated file that holds disk space for operations that free more of it. Files
// of deleted topics are removed only after a checkpoint records the deletion (R10), log files only
// after a checkpoint covers their entries, and a start needs a new log file. Without the reserve, a
// completely full disk could never be freed.
type Reserve struct {
	fs   vfs.FS
	path string
	most int64

	mu   sync.Mutex
	size int64
}

// find picks up a reserve left by an earlier run.
func (r *Reserve) find(fsys vfs.FS, path string, most int64) {
	r.fs, r.path, r.most = fsys, path, most
	if info, err := fsys.Stat(path); err == nil {
		r.size = info.Size
	}
}

// Hold implements checkpointer.Reserve.
func (r *Reserve) Hold() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for size := r.most; size >= r.most/startShare && size > r.size; size /= 2 {
		if err := r.grow(size); !vfs.IsFull(err) {
			return // the write-ahead log reports other errors
		}
	}
}

// grow extends the reserve to size. The caller holds the lock.
func (r *Reserve) grow(size int64) error {
	f, err := r.fs.OpenReadWrite(r.path)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = r.fs.Create(r.path)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Preallocate(size); err != nil {
		return errors.Join(err, f.Truncate(r.size))
	}
	r.size = size
	return nil
}

// Spend implements checkpointer.Reserve.
func (r *Reserve) Spend() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size > r.most/startsShare && r.shrink(r.most/startsShare)
}

// SpendOnStart releases space for a start's new log file, and reports whether any was left.
func (r *Reserve) SpendOnStart() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size > 0 && r.shrink(max(0, min(r.size, r.most/startsShare)-r.most/startShare))
}

// shrink truncates the reserve. Unlike deletion, truncation frees the space immediately. The caller
// holds the lock.
func (r *Reserve) shrink(size int64) bool {
	f, err := r.fs.OpenReadWrite(r.path)
	if err != nil {
		return false
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return false
	}
	r.size = size
	return true
}
