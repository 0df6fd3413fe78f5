package wal

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"chronik/wal/vfs"
)

const (
	fileSuffix = ".wal"
	lockName   = "LOCK"
)

// walFile is one log file that holds records.
type walFile struct {
	seq      uint64
	path     string
	capacity int64 // bytes it is meant to hold; one oversize record may exceed it
	seed     uint32
	link     control // from its file-start record

	// Guarded by fileTable.mu.
	handle  vfs.File // nil: not open
	readers int      // reads in progress; they prevent recycling
	used    int64    // bytes up to the end of the last record, once the next file is begun
	pinned  bool     // the writer uses handle; it stays open
}

func filePath(dir string, seq uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", seq, fileSuffix))
}

// parseFileName returns the sequence in a log file's base name.
func parseFileName(name string) (seq uint64, ok bool) {
	digits, ok := strings.CutSuffix(name, fileSuffix)
	if !ok || len(digits) != 20 {
		return 0, false
	}
	seq, err := strconv.ParseUint(digits, 10, 64)
	return seq, err == nil && seq > 0
}

// fileTable tracks the files that contain records, oldest first, and bounds the descriptors open
// for reading.
type fileTable struct {
	fs      vfs.FS
	maxOpen int
	idle    func() // called when a file has lost its last reader

	mu   sync.Mutex
	live []*walFile
	byID map[uint32]*walFile
	lru  []*walFile // with an open, unpinned handle; least recently used first
}

func newFileTable(fs vfs.FS, maxOpen int) *fileTable {
	return &fileTable{fs: fs, maxOpen: maxOpen, idle: func() {}, byID: make(map[uint32]*walFile)}
}

// add appends the new active file. Its handle stays open until the next file is added. used is the
// number of bytes written to the previous file.
func (t *fileTable) add(f *walFile, handle vfs.File, used int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.live); n > 0 && t.live[n-1].pinned {
		prev := t.live[n-1]
		prev.pinned, prev.used = false, used
		t.lru = append(t.lru, prev)
	}
	f.handle, f.pinned = handle, handle != nil
	t.live = append(t.live, f)
	t.byID[uint32(f.seq)] = f
	t.shrink()
}

// pin keeps the file with that id from being recycled until unpin.
func (t *fileTable) pin(id uint32) *walFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.byID[id]
	if f != nil {
		f.readers++
	}
	return f
}

func (t *fileTable) unpin(f *walFile) {
	t.mu.Lock()
	f.readers--
	idle := f.readers == 0
	t.shrink()
	t.mu.Unlock()
	if idle {
		t.idle()
	}
}

// open returns the handle of a pinned file.
func (t *fileTable) open(f *walFile) (vfs.File, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.pinned {
		return f.handle, nil
	}
	if f.handle == nil {
		handle, err := t.fs.Open(f.path)
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", f.path, err)
		}
		vfs.BypassCache(handle)
		f.handle = handle
	} else if i := slices.Index(t.lru, f); i >= 0 {
		t.lru = slices.Delete(t.lru, i, i+1)
	}
	t.lru = append(t.lru, f)
	return f.handle, nil
}

// shrink closes idle handles beyond the limit. mu is held.
func (t *fileTable) shrink() {
	for i := 0; i < len(t.lru) && len(t.lru) > t.maxOpen; {
		f := t.lru[i]
		if f.readers > 0 {
			i++
			continue
		}
		f.handle.Close()
		f.handle = nil
		t.lru = slices.Delete(t.lru, i, i+1)
	}
}

// takeBefore removes the files below seq from the table, oldest first,
// stopping at one that has readers. Their handles are closed.
func (t *fileTable) takeBefore(seq uint64) []*walFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.idleBefore(seq)
	taken := slices.Clone(t.live[:n])
	t.live = slices.Delete(t.live, 0, n)
	for _, f := range taken {
		delete(t.byID, uint32(f.seq))
		if i := slices.Index(t.lru, f); i >= 0 {
			t.lru = slices.Delete(t.lru, i, i+1)
		}
		if f.handle != nil {
			f.handle.Close()
			f.handle = nil
		}
	}
	return taken
}

// oldestAfterRelease returns the sequence of the oldest file that remains if the files below seq
// are released, and the number of files released.
func (t *fileTable) oldestAfterRelease(seq uint64) (oldest uint64, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n = t.idleBefore(seq)
	return t.live[n].seq, n
}

// idleBefore counts the oldest files below seq without readers; the newest
// file always stays. mu is held.
func (t *fileTable) idleBefore(seq uint64) int {
	n := 0
	for n < len(t.live)-1 && t.live[n].seq < seq && t.live[n].readers == 0 {
		n++
	}
	return n
}

// usage returns the number of files with records and the sum of their sizes,
// and the oldest one's sequence.
func (t *fileTable) usage() (files int, bytes int64, oldest uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.live {
		bytes += f.capacity
	}
	if len(t.live) > 0 {
		oldest = t.live[0].seq
	}
	return len(t.live), bytes, oldest
}

func (t *fileTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.live {
		if f.handle != nil {
			f.handle.Close()
			f.handle, f.pinned = nil, false
		}
	}
	t.live, t.lru = nil, nil
	clear(t.byID)
}
