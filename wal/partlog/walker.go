package partlog

import (
	"errors"
	"io"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// walker iterates over the batch headers of a file from pos to limit, reading through a window. It
// checks that each batch follows the previous one, without a gap unless the segment was compacted.
// It checks neither the CRC nor the records.
type walker struct {
	f     vfs.File
	path  string
	pos   int64 // position of the next batch
	limit int64 // position after the last one
	next  int64 // expected base offset at pos; anyOffset if unknown
	end   int64 // offset after the last batch
	gaps  bool  // offsets may be missing between batches and before end

	buf    []byte // backs win
	win    []byte // bytes at winPos
	winPos int64
}

// anyOffset stands for a base offset that is not known.
const anyOffset = -1

// walker returns a walker over a segment, with no expected first offset.
func (seg *segment) walker(e *cachedFile) walker {
	return walker{f: e.f, path: e.path, limit: seg.size, next: anyOffset, end: seg.end, gaps: seg.gaps()}
}

// done reports whether there is no further batch.
func (w *walker) done() bool { return w.pos >= w.limit }

// holds reports whether the window holds the n bytes at pos.
func (w *walker) holds(n int) bool {
	at := w.pos - w.winPos
	return at >= 0 && at+int64(n) <= int64(len(w.win))
}

// fill reads the window at pos, as far as buf and limit allow.
func (w *walker) fill() error {
	n := min(int64(len(w.buf)), w.limit-w.pos)
	w.win, w.winPos = w.buf[:0], w.pos
	if err := readFull(w.f, w.path, w.buf[:n], w.pos); err != nil {
		return err
	}
	w.win = w.buf[:n]
	return nil
}

// header returns the next batch's validated header. The records need not be in the window.
func (w *walker) header() (batch.Batch, error) {
	if w.limit-w.pos < batch.HeaderSize {
		return nil, w.corrupt(errMissing)
	}
	if !w.holds(batch.HeaderSize) {
		if err := w.fill(); err != nil {
			return nil, err
		}
	}
	at := w.pos - w.winPos
	h := batch.Batch(w.win[at : at+batch.HeaderSize])
	size := int64(h.Size())
	if h.Magic() != 2 || size < batch.HeaderSize || h.LastOffsetDelta() < 0 ||
		(w.next != anyOffset && (h.BaseOffset() < w.next || (!w.gaps && h.BaseOffset() > w.next))) || h.BaseOffset() < 0 ||
		h.LastOffset() < 0 || h.LastOffset() >= w.end {
		return nil, w.corrupt(errBadHeader)
	}
	if size > w.limit-w.pos {
		return nil, w.corrupt(errMissing)
	}
	return h, nil
}

// skip moves past the batch with header h.
func (w *walker) skip(h batch.Batch) {
	w.next = h.LastOffset() + 1
	w.pos += int64(h.Size())
}

// whole returns the batch with header h. It reads it if the window is too
// small, with a buffer of its own.
func (w *walker) whole(h batch.Batch) (batch.Batch, error) {
	n := h.Size()
	if !w.holds(n) {
		if len(w.buf) < n {
			w.buf = make([]byte, n)
		}
		if err := w.fill(); err != nil {
			return nil, err
		}
	}
	at := int(w.pos - w.winPos)
	return batch.Batch(w.win[at : at+n : at+n]), nil
}

func (w *walker) corrupt(reason error) *CorruptionError {
	return &CorruptionError{Path: w.path, Offset: w.pos, Err: reason}
}

// readFull fills b from pos. A file that ends too early is corrupt.
func readFull(f vfs.File, path string, b []byte, pos int64) error {
	n, err := f.ReadAt(b, pos)
	switch {
	case n == len(b):
		return nil
	case err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return &CorruptionError{Path: path, Offset: pos + int64(n), Err: errMissing}
	}
	return err
}

// isCorruption returns err as a [CorruptionError], or nil.
func isCorruption(err error) *CorruptionError {
	c, _ := errors.AsType[*CorruptionError](err)
	return c
}

// unlessDamage returns nil if err only reports a corrupt index or log, and otherwise err. It is for
// callers that record corruption elsewhere and continue.
func unlessDamage(err error) error {
	if isCorruption(err) == nil && !errors.Is(err, errIndexMismatch) {
		return err
	}
	return nil
}
