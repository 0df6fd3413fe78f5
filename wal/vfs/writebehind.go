package vfs

import "time"

// WriteBehind asks the platform to begin writing n bytes at off, which were written to
// f before, to the disk, and to give up the memory in which it still has what precedes
// them. It promises nothing and waits only while the disk takes no more; a later Sync
// has less to do, and syncs of other files do not wait behind so much at once. It is for
// files that are written from front to end and seldom read back soon. Goroutine-safe.
func WriteBehind(f File, off, n int64) {
	if w, ok := f.(interface{ writeBehind(off, n int64) }); ok {
		w.writeBehind(off, n)
	}
}

// Prefetch asks the platform to begin reading n bytes at off into memory, so that a
// later ReadAt need not wait for the disk. It promises nothing and does not wait.
// Goroutine-safe.
func Prefetch(f File, off, n int64) {
	if p, ok := f.(interface{ prefetch(off, n int64) }); ok {
		p.prefetch(off, n)
	}
}

// Forget asks the platform to give up the memory in which it has what f holds on the disk.
// It is for files that nobody reads again: writing over them would give it up page by
// page. It promises nothing. Goroutine-safe.
func Forget(f File) {
	if g, ok := f.(interface{ forget() }); ok {
		g.forget()
	}
}

// Modified returns when f was written last, in ms since 1970, or 0 if nobody knows.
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
