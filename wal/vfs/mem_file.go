package vfs

import (
	"io/fs"
	"syscall"
)

// memFile is a handle of [Mem]. It fails after Close and after a crash.
type memFile struct {
	fs         *Mem
	node       *memNode
	name       string
	write      bool
	closed     bool
	generation int
}

func (f *memFile) Name() string { return f.name }

// check returns an error if the handle may not be used. The caller holds fs.mu.
func (f *memFile) check(op string, write bool) error {
	switch {
	case f.generation != f.fs.generation:
		return pathError(op, f.name, ErrCrashed)
	case f.closed:
		return pathError(op, f.name, fs.ErrClosed)
	case write && !f.write:
		return pathError(op, f.name, syscall.EBADF)
	}
	return nil
}

func (f *memFile) ReadAt(b []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("read", false); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, pathError("read", f.name, fs.ErrInvalid)
	}
	return f.node.current.readAt(b, off)
}

func (f *memFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.writeAt(f.node.copyOf(b), off)
}

// WritevAt is one write: a crash tears it like one.
func (f *memFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.writeAt(f.node.copyOf(bufs...), off)
}

// writeAt keeps b, which is the node's copy.
func (f *memFile) writeAt(b []byte, off int64) (int, error) {
	if err := f.check("write", true); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, pathError("write", f.name, fs.ErrInvalid)
	}
	full := false
	for f.needed(off, int64(len(b))) > f.fs.freePages() {
		// Drop the last page until the rest fits.
		end := off + int64(len(b)) - 1
		b = b[:max(0, end-end%pageBytes-off)]
		full = true
	}
	if len(b) > 0 {
		f.fs.usedPages += f.node.current.missing(off, int64(len(b)))
		f.node.do(fileOp{kind: opWrite, off: off, data: b})
		f.node.modified = f.fs.nowMs()
	}
	if full {
		return len(b), pathError("write", f.name, syscall.ENOSPC)
	}
	return len(b), nil
}

// needed returns the number of free pages that a write needs, even if only temporarily.
func (f *memFile) needed(off, n int64) int64 {
	if f.fs.cow && n > 0 {
		return (off+n-1)/pageBytes - off/pageBytes + 1
	}
	return f.node.current.missing(off, n)
}

func (f *memFile) Size() (int64, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("stat", false); err != nil {
		return 0, err
	}
	return f.node.current.size, nil
}

func (f *memFile) Truncate(size int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("truncate", true); err != nil {
		return err
	}
	if size < 0 {
		return pathError("truncate", f.name, fs.ErrInvalid)
	}
	before := len(f.node.current.table)
	f.node.do(fileOp{kind: opTruncate, off: size})
	f.fs.usedPages += int64(len(f.node.current.table) - before)
	return nil
}

func (f *memFile) Preallocate(size int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("fallocate", true); err != nil {
		return err
	}
	if size <= 0 {
		return nil
	}
	missing := f.node.current.missing(0, size)
	if missing > f.fs.freePages() {
		return pathError("fallocate", f.name, syscall.ENOSPC)
	}
	f.fs.usedPages += missing
	f.node.do(fileOp{kind: opPreallocate, off: size})
	return nil
}

func (f *memFile) Sync() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("sync", false); err != nil {
		return err
	}
	f.node.sync()
	return nil
}

// dropDirty simulates a failed fsync on Linux: the pages are marked clean, so a second fsync
// succeeds without writing them. Reads return the new content until a crash restores the old.
func (f *memFile) dropDirty() {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.generation == f.fs.generation {
		f.node.pending = nil
	}
}

func (f *memFile) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("close", false); err != nil {
		return err
	}
	f.closed = true
	f.node.open--
	f.fs.release(f.node)
	return nil
}
