package vfs

import "time"

// WriteBehind asks the platform to start writing back the n bytes already written at off, and to
// drop the preceding bytes from the page cache. It gives no guarantee and blocks only while the
// disk is saturated. A later Sync has less to do, and syncs of other files queue behind less data.
// It is meant for files that are written sequentially and rarely read soon after. Goroutine-safe.
func WriteBehind(f File, off, n int64) {
	if w, ok := f.(interface{ writeBehind(off, n int64) }); ok {
		w.writeBehind(off, n)
	}
}

// Prefetch asks the platform to start reading n bytes at off into the page cache, so that a later
// ReadAt does not wait for the disk. It is a hint and does not block. Goroutine-safe.
func Prefetch(f File, off, n int64) {
	if p, ok := f.(interface{ prefetch(off, n int64) }); ok {
		p.prefetch(off, n)
	}
}

// Forget asks the platform to drop f's clean pages from the page cache. It is a hint for files that
// will not be read again; overwriting them would otherwise drop the pages one at a time.
// Goroutine-safe.
func Forget(f File) {
	if g, ok := f.(interface{ forget() }); ok {
		g.forget()
	}
}

// Modified returns the time of f's last write in Unix milliseconds, or 0 if unknown.
// Goroutine-safe.
func Modified(f File) int64 {
	if m, ok := f.(interface{ modified() int64 }); ok {
		return m.modified()
	}
	return 0
}

// Now returns the time that [Modified] would report after a write to f now. Goroutine-safe.
func Now(f File) int64 {
	if c, ok := f.(interface{ now() int64 }); ok {
		return c.now()
	}
	return time.Now().UnixMilli()
}
