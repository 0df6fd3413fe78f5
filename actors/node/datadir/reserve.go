package datadir

import (
	"errors"
	"io/fs"
	"sync"

	"chronik/wal/vfs"
)

const (
	reserveFile  = "reserve" // in the data directory
	reserveBytes = 16 << 20  // as far as there is room
	// Others may take at once what a checkpoint was given, and the log's last file may be full.
	// So a share is left to the next starts, a part of it to each.
	startsShare, startShare = 4, 8
)

// Reserve is a file without content that holds room on the disk for what gives more of it
// back. Files of deleted topics go after a checkpoint that says so (R10), files of the log
// after one that holds their entries, and a start needs a new file of the log: on a disk
// that is full to the last byte nobody could ever make room without it.
type Reserve struct {
	fs   vfs.FS
	path string
	most int64

	mu   sync.Mutex
	size int64
}

// find looks if an earlier run has left the reserve.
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
			return // an error of another kind is the log's business
		}
	}
}

// grow takes room beside what is held. The lock is held.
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

// SpendOnStart gives a start room for its file of the log; false if there is none.
func (r *Reserve) SpendOnStart() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.size > 0 && r.shrink(max(0, min(r.size, r.most/startsShare)-r.most/startShare))
}

// shrink gives room back to the disk: at once, which that of a removed file may not be. The lock
// is held.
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
