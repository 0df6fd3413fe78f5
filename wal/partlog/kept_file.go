package partlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"chronik/wal/vfs"
)

// maxKeptBytes bounds a kept segment: positions in it take 32 bits.
const maxKeptBytes = math.MaxInt32

// keptFile presents a kept segment as an ordinary segment file.
type keptFile struct {
	vfs.File // the .kept file
	fs       vfs.FS
	reading  *sync.RWMutex // see Store
	size     int64
	keptBody
	ahead atomic.Int64 // where the last prefetch ended
}

// openKept opens a kept segment. It returns a *[CorruptionError] for an invalid file.
func openKept(fsys vfs.FS, path string, reading *sync.RWMutex) (vfs.File, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	k := &keptFile{File: f, fs: fsys, reading: reading}
	if err := k.load(path); err != nil {
		f.Close()
		return nil, err
	}
	return k, nil
}

func (k *keptFile) load(path string) error {
	h, err := readKeptHead(k.File, path)
	if err != nil {
		return err
	}
	size, err := k.File.Size()
	if err != nil {
		return err
	}
	if size != keptHeadBytes+h.bodyBytes() {
		return &CorruptionError{Path: path, Offset: size, Err: errBadKept}
	}
	b := make([]byte, h.bodyBytes())
	if err := readFull(k.File, path, b, keptHeadBytes); err != nil {
		return err
	}
	k.size = h.seg.size
	if k.keptBody, err = decodeKeptBody(&h, b); err != nil {
		return &CorruptionError{Path: path, Offset: keptHeadBytes, Err: err}
	}
	return nil
}

func readKeptHead(f vfs.File, path string) (keptHead, error) {
	var b [keptHeadBytes]byte
	if err := readFull(f, path, b[:], 0); err != nil {
		return keptHead{}, err
	}
	h, err := decodeKeptHead(b[:])
	if version, ok := errors.AsType[*VersionError](err); ok {
		version.Path = path
		return h, version
	}
	if err != nil {
		return h, &CorruptionError{Path: path, Err: err}
	}
	return h, nil
}

// Size returns the bytes of the segment.
func (k *keptFile) Size() (int64, error) { return k.size, nil }

// Readahead limits. The pieces are not contiguous, so the kernel does not detect sequential reads.
const (
	prefetchFrom  = 128 << 10 // a shorter read is a lookup
	prefetchAhead = 1 << 20
)

// ReadAt reads from the log files. They are open only during the call, because a segment may have
// hundreds.
func (k *keptFile) ReadAt(b []byte, off int64) (n int, err error) {
	k.reading.RLock()
	defer k.reading.RUnlock()
	logs := keptLogs{k: k}
	defer logs.close()
	if len(b) >= prefetchFrom {
		if err := k.prefetch(&logs, off, off+int64(len(b))+prefetchAhead); err != nil {
			return 0, err
		}
	}
	err = k.each(off, int64(len(b)), func(p keptPart) error {
		f, err := logs.open(p.file)
		if err != nil {
			return err
		}
		got, err := f.ReadAt(b[n:n+int(p.len)], p.pos)
		if n += got; got == int(p.len) {
			return nil
		}
		return err
	})
	if err == nil && n < len(b) {
		err = io.EOF
	}
	return n, err
}

// prefetch requests readahead up to an offset, continuing from the previous request.
func (k *keptFile) prefetch(logs *keptLogs, from, to int64) error {
	if ahead := k.ahead.Swap(to); ahead > from && ahead <= to {
		from = ahead
	}
	return k.each(from, to-from, func(p keptPart) error {
		f, err := logs.open(p.file)
		if err == nil {
			vfs.Prefetch(f, p.pos, p.len)
		}
		return err
	})
}

// keptPart is a part of a piece.
type keptPart struct {
	file     uint32
	pos, len int64 // in the log file
}

// each calls fn for the locations of the n bytes at off, up to the end of the segment.
func (k *keptFile) each(off, n int64, fn func(keptPart) error) error {
	end := min(off+n, k.size)
	i := sort.Search(len(k.pieces), func(i int) bool { return int64(k.pieces[i].start) > off }) - 1
	for ; off < end; i++ {
		p, next := &k.pieces[i], end
		if i+1 < len(k.pieces) {
			next = min(end, int64(k.pieces[i+1].start))
		}
		if err := fn(keptPart{file: p.file, pos: int64(p.pos) + off - int64(p.start), len: next - off}); err != nil {
			return err
		}
		off = next
	}
	return nil
}

// keptLogs are the log files that one call has open.
type keptLogs struct {
	k     *keptFile
	files []keptLog
}

type keptLog struct {
	number uint32
	f      vfs.File
}

func (o *keptLogs) open(number uint32) (vfs.File, error) {
	for i := range o.files {
		if o.files[i].number == number {
			return o.files[i].f, nil
		}
	}
	f, err := o.k.fs.Open(keptLogPath(o.k.Name(), int(number)))
	if err == nil {
		o.files = append(o.files, keptLog{number: number, f: f})
	}
	return f, err
}

func (o *keptLogs) close() {
	for i := range o.files {
		o.files[i].f.Close()
	}
}

// keptLogPath returns the path of the hard link to a log file for the segment with that .kept file.
func keptLogPath(kept string, file int) string {
	return fmt.Sprintf("%s.%d%s", strings.TrimSuffix(kept, keptSuffix), file, keptLogSuffix)
}

// parseKeptLogName returns the name of the .kept file to which a kept log file belongs.
func parseKeptLogName(name string) (kept string, ok bool) {
	stem, ok := strings.CutSuffix(name, keptLogSuffix)
	stem, _, dot := strings.Cut(stem, ".")
	return stem + keptSuffix, ok && dot
}

// writeKept creates the files of a kept segment: a hard link to each log file, one file for the
// remaining batches, and the .kept file. Writer lock held.
func (s *Store) writeKept(path string, r *keptRun, content []byte) error {
	err := s.opts.FS.MkdirAll(filepath.Dir(path))
	for i := 0; i < len(r.logs) && err == nil; i++ {
		err = s.opts.FS.Link(r.logs[i], keptLogPath(path, i))
	}
	if err == nil && len(r.rest) > 0 {
		err = s.writeNew(keptLogPath(path, len(r.logs)), r.rest)
	}
	if err == nil {
		err = s.writeNew(path, content)
	}
	return err
}

// writeNew creates a file that becomes durable with the current flush. Writer lock held.
func (s *Store) writeNew(path string, b []byte) error {
	s.syncPaths[path] = struct{}{}
	f, err := s.opts.FS.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(b, 0)
	return err
}
