package vfs

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// bypassAlign is the alignment of offsets, lengths and addresses for O_DIRECT: at least one
	// device block. 4 KiB suits all but exotic devices; one that rejects it is written through the
	// page cache.
	bypassAlign = 4 << 10
	// bypassBytesMin is the smallest direct read, and the smallest aligned part of a partly direct
	// write. The unaligned ends of such a write go through the page cache and cost the next sync an
	// additional device wait.
	bypassBytesMin = 64 << 10
	// stageBytes is the size of the aligned staging buffers for direct writes: one huge page, so
	// that the device sees one memory range per write. With 4 KiB pages it sees hundreds, which
	// doubles the time on a virtual disk.
	stageBytes = 2 << 20
	// stagesMax is the number of staging buffers per system call. Each additional wait for the disk
	// is followed by a wait for a CPU.
	stagesMax = 4
)

// bypass is a second descriptor of a file, opened with O_DIRECT at the first
// write or read that uses it. A flag on the first descriptor would affect all I/O.
//
// A write of whole blocks bypasses the page cache. Others are split:
//
//	off                                                      off+len
//	 | head: cached | middle: whole blocks, O_DIRECT | rest: cached |
//
// So the file gets exactly the bytes and the length that were asked for. The kernel writes
// back and drops cached pages in the range of a direct write, before and after
// it; for the single writer that a region of a file has, the order of writes
// stays as called.
type bypass struct {
	wanted atomic.Bool
	mu     sync.Mutex
	kind   *kind    // of the file system; nil: not known yet
	f      *os.File // nil: not open yet
	raw    syscall.RawConn
}

func (f *osFile) bypassCache() { f.bypass.wanted.Store(true) }

func (b *bypass) close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.wanted.Store(false)
	if b.f == nil {
		return nil
	}
	err := b.f.Close()
	b.f = nil
	return err
}

// giveUp makes all further writes go through the page cache.
func (b *bypass) giveUp() { b.wanted.Store(false) }

// openBypass returns the O_DIRECT descriptor, or nil if it is unavailable.
func (f *osFile) openBypass() syscall.RawConn {
	b := &f.bypass
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.f != nil || !b.wanted.Load() {
		return b.raw
	}
	// Open by descriptor number, because the file may have been renamed.
	err := f.control("open", func(fd int) (err error) {
		if b.kind == nil {
			k := kindOfFile(fd)
			b.kind = &k
		}
		if !b.kind.local {
			return errors.ErrUnsupported
		}
		flag := os.O_RDWR
		if f.readOnly {
			flag = os.O_RDONLY
		}
		b.f, err = os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", fd), flag|unix.O_DIRECT, 0)
		return err
	})
	if err == nil {
		b.raw, err = b.f.SyscallConn()
	}
	if err != nil {
		b.giveUp()
		return nil
	}
	return b.raw
}

// stage is a buffer of stageBytes, aligned to that size. It is mapped rather than allocated,
// because Go's heap does not use huge pages.
type stage struct{ buf []byte }

// stages holds idle buffers. A buffer is unmapped when the pool drops it.
var stages = sync.Pool{New: func() any { return newStage() }}

// newStage returns nil if mmap fails.
func newStage() *stage {
	mapped, err := unix.Mmap(-1, 0, 2*stageBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil
	}
	skip := int(-uintptr(unsafe.Pointer(&mapped[0])) % stageBytes)
	s := &stage{buf: mapped[skip : skip+stageBytes : skip+stageBytes]}
	_ = unix.Madvise(s.buf, unix.MADV_HUGEPAGE) // only a performance hint
	runtime.AddCleanup(s, func(m []byte) { _ = unix.Munmap(m) }, mapped)
	return s
}

// staging is the buffers that one write goes through.
type staging struct {
	held  []*stage
	parts [][]byte
}

var stagings = sync.Pool{New: func() any { return new(staging) }}

// grow reports false if there is no further buffer.
func (s *staging) grow() bool {
	next := stages.Get().(*stage)
	if next != nil {
		s.held = append(s.held, next)
	}
	return next != nil
}

// fill copies the next bytes, at most size, into the buffers, and returns the parts that
// they fill.
func (s *staging) fill(at *cursor, size int64) [][]byte {
	s.parts = s.parts[:0]
	for i := 0; size > 0 && i < stagesMax && (i < len(s.held) || s.grow()); i++ {
		part := s.held[i].buf[:min(stageBytes, size)]
		at.copy(part)
		s.parts = append(s.parts, part)
		size -= int64(len(part))
	}
	return s.parts
}

func (s *staging) release() {
	for _, b := range s.held {
		stages.Put(b)
	}
	clear(s.held)
	clear(s.parts)
	s.held, s.parts = s.held[:0], s.parts[:0]
	stagings.Put(s)
}

// writeBypassing writes whole blocks, or a large vector, with direct I/O. If the write does not
// qualify, done is false and nothing is written.
func (f *osFile) writeBypassing(bufs [][]byte, off int64) (n int, err error, done bool) {
	if !f.bypass.wanted.Load() {
		return 0, nil, false
	}
	end := off + totalLen(bufs)
	first := (off + bypassAlign - 1) &^ (bypassAlign - 1)
	last := end &^ (bypassAlign - 1)
	if off < 0 || last <= first || last-first < bypassBytesMin && (off|end)&(bypassAlign-1) != 0 {
		return 0, nil, false
	}
	raw := f.openBypass()
	if raw == nil {
		return 0, nil, false
	}
	buffers := stagings.Get().(*staging)
	defer buffers.release()
	if !buffers.grow() {
		return 0, nil, false
	}
	at := cursor{bufs: bufs}
	if n, err = f.writeCached(at.take(int(first-off)), off); err != nil {
		return n, err, true
	}
	for pos := first; pos < last; {
		m, err := f.writeDirect(raw, buffers.fill(&at, last-pos), pos)
		n += m
		if err != nil {
			return n, err, true
		}
		pos += int64(m)
	}
	m, err := f.writeCached(at.take(int(end-last)), last)
	return n + m, err, true
}

// writeDirect writes aligned parts. Anything that the descriptor rejects or leaves unwritten goes
// through the page cache.
func (f *osFile) writeDirect(raw syscall.RawConn, parts [][]byte, off int64) (n int, err error) {
	err = f.controlBy(raw, "pwritev", func(fd int) (err error) {
		n, err = unix.Pwritev(fd, parts, off)
		return err
	})
	n = max(n, 0)
	switch {
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.EOPNOTSUPP):
		f.bypass.giveUp()
		n = 0
	case err != nil:
		return n, err
	}
	rest := cursor{bufs: parts}
	rest.take(n)
	m, err := f.writeCached(rest.take(int(totalLen(parts))-n), off+int64(n))
	return n + m, err
}

func totalLen(bufs [][]byte) (n int64) {
	for _, b := range bufs {
		n += int64(len(b))
	}
	return n
}

// writeSynced writes whole blocks that fit into one staging buffer and makes them durable, in one
// call (RWF_DSYNC). That syncs only the written range, so no earlier write may be unsynced. done is
// false if that condition fails or the kernel or file system lacks support; the caller must then
// write the blocks again.
func (f *osFile) writeSynced(bufs [][]byte, off int64) (done bool, err error) {
	size := totalLen(bufs)
	if f.written.Load() != f.synced.Load() || !f.bypass.wanted.Load() || size > stageBytes || (off|size)&(bypassAlign-1) != 0 {
		return false, nil
	}
	raw := f.openBypass()
	if raw == nil || !f.bypass.kind.dsync {
		return false, nil
	}
	buffers := stagings.Get().(*staging)
	defer buffers.release()
	parts := buffers.fill(&cursor{bufs: bufs}, size)
	if len(parts) == 0 {
		return false, nil
	}
	n := 0
	err = f.controlBy(raw, "pwritev2", func(fd int) (err error) {
		n, err = unix.Pwritev2(fd, parts, off, unix.RWF_DSYNC)
		return err
	})
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return false, nil
	}
	return int64(n) == size, err
}

// cursor walks the bytes of a vector.
type cursor struct {
	bufs [][]byte
	at   int // in bufs[0]
}

// take returns the next n bytes as a vector of its own. It is for the ends of
// a write, which are short.
func (c *cursor) take(n int) (out [][]byte) {
	for n > 0 {
		b := c.bufs[0][c.at:]
		b = b[:min(len(b), n)]
		out = append(out, b)
		c.advance(len(b))
		n -= len(b)
	}
	return out
}

// copy fills dst with the next bytes.
func (c *cursor) copy(dst []byte) {
	for len(dst) > 0 {
		n := copy(dst, c.bufs[0][c.at:])
		c.advance(n)
		dst = dst[n:]
	}
}

func (c *cursor) advance(n int) {
	c.at += n
	if c.at == len(c.bufs[0]) {
		c.bufs, c.at = c.bufs[1:], 0
	}
}

// ReadAt uses direct I/O if it was requested and the file is read-only. b must be block-aligned and
// have capacity up to the end of its last block, which the device fills.
func (f *osFile) ReadAt(b []byte, off int64) (int, error) {
	whole := (len(b) + bypassAlign - 1) &^ (bypassAlign - 1)
	if f.readOnly && f.bypass.wanted.Load() && len(b) >= bypassBytesMin && cap(b) >= whole &&
		(off|int64(uintptr(unsafe.Pointer(&b[0]))))%bypassAlign == 0 && f.readDirect(b[:whole], off) >= len(b) {
		return len(b), nil
	}
	return f.File.ReadAt(b, off)
}

// readDirect returns the number of bytes read. After a short read, for any reason, the caller falls
// back to the page cache.
func (f *osFile) readDirect(b []byte, off int64) (n int) {
	raw := f.openBypass()
	if raw == nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { n, _ = unix.Pread(int(fd), b, off) })
	return n
}
