package partlog

import (
	"math"
	"path/filepath"
	"strings"
	"sync"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// DumpSegment calls fn with the position and bytes of each batch in a segment's .log or .kept file.
// It stops at fn's first error and returns it. It checks sizes and offset order but not the CRC, so
// fn sees corrupt batches and may call VerifyCRC. Offsets may have gaps unless the file's name
// shows that it was never compacted. Bytes that are not a batch, or a compacted segment shorter
// than its name says, cause a *[CorruptionError]. b is valid only during the call.
func DumpSegment(fsys vfs.FS, path string, fn func(pos int64, b batch.Batch) error) error {
	open := fsys.Open
	if strings.HasSuffix(path, keptSuffix) {
		open = func(path string) (vfs.File, error) { return openKept(fsys, path, new(sync.RWMutex)) }
	}
	f, err := open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	seg, named := parseSegmentName(filepath.Base(path))
	w := walker{f: f, path: path, limit: size, next: anyOffset, end: math.MaxInt64, gaps: !named || seg.gaps(), buf: make([]byte, windowBytes)}
	for !w.done() {
		h, err := w.header()
		if err != nil {
			return err
		}
		b, err := w.whole(h)
		if err != nil {
			return err
		}
		if err := fn(w.pos, b); err != nil {
			return err
		}
		w.skip(b)
	}
	if size < seg.size {
		return w.corrupt(errMissing)
	}
	return nil
}
