package vfs

// faultFile forwards operations to inner, subject to its file system's rules.
type faultFile struct {
	fs    *Fault
	inner File
}

func (f *faultFile) Name() string { return f.inner.Name() }

// bypassCache forwards the hint, so that faults are injected on the same I/O path.
func (f *faultFile) bypassCache() { BypassCache(f.inner) }

func (f *faultFile) writeBehind(off, n int64) { WriteBehind(f.inner, off, n) }

func (f *faultFile) prefetch(off, n int64) { Prefetch(f.inner, off, n) }

func (f *faultFile) forget() { Forget(f.inner) }

func (f *faultFile) modified() int64 { return Modified(f.inner) }

func (f *faultFile) now() int64 { return Now(f.inner) }

func (f *faultFile) ReadAt(b []byte, off int64) (int, error) {
	v := f.fs.before(OpRead, f.Name())
	if v.dead {
		return 0, v.err
	}
	defer f.fs.after()
	if v.err != nil {
		return 0, v.err
	}
	n, err := f.inner.ReadAt(b, off)
	if v.flipBit && n > 0 {
		bit := f.fs.intN(n * 8)
		b[bit/8] ^= 1 << (bit % 8)
	}
	return n, err
}

func (f *faultFile) WriteAt(b []byte, off int64) (int, error) {
	return f.write([][]byte{b}, off, func() (int, error) { return f.inner.WriteAt(b, off) })
}

func (f *faultFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	return f.write(bufs, off, func() (int, error) { return f.inner.WritevAt(bufs, off) })
}

func (f *faultFile) write(bufs [][]byte, off int64, whole func() (int, error)) (int, error) {
	v := f.fs.before(OpWrite, f.Name())
	if v.dead {
		return 0, v.err
	}
	defer f.fs.after()
	switch {
	case v.err == nil:
		return whole()
	case v.torn:
		return f.prefix(bufs, off), v.err
	}
	return 0, v.err
}

// prefix writes a random proper prefix of bufs and returns its length.
func (f *faultFile) prefix(bufs [][]byte, off int64) int {
	total := 0
	for _, b := range bufs {
		total += len(b)
	}
	if total == 0 {
		return 0
	}
	rest := f.fs.intN(total)
	written := 0
	for _, b := range bufs {
		b = b[:min(len(b), rest)]
		n, err := f.inner.WriteAt(b, off+int64(written))
		written += n
		rest -= n
		if err != nil || rest == 0 {
			break
		}
	}
	return written
}

func (f *faultFile) Size() (size int64, err error) {
	err = f.fs.do(OpStat, func() (err error) {
		size, err = f.inner.Size()
		return err
	}, f.Name())
	return size, err
}

func (f *faultFile) Truncate(size int64) error {
	return f.fs.do(OpTruncate, func() error { return f.inner.Truncate(size) }, f.Name())
}

func (f *faultFile) Preallocate(size int64) error {
	return f.fs.do(OpPreallocate, func() error { return f.inner.Preallocate(size) }, f.Name())
}

func (f *faultFile) Sync() error {
	v := f.fs.before(OpSync, f.Name())
	if v.dead {
		return v.err
	}
	defer f.fs.after()
	if v.err == nil {
		return f.inner.Sync()
	}
	if mem, ok := f.inner.(interface{ dropDirty() }); ok && v.dropDirty {
		mem.dropDirty()
	}
	return v.err
}

// Close releases the inner handle also when it reports an error, and when
// the machine is off.
func (f *faultFile) Close() error {
	v := f.fs.before(OpClose, f.Name())
	if !v.dead {
		defer f.fs.after()
	}
	if err := f.inner.Close(); v.err == nil {
		return err
	}
	return v.err
}
