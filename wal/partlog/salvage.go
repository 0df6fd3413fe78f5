package partlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// errUnreadable marks corruption that is an I/O error, temporary or permanent, rather than invalid
// bytes.
var errUnreadable = errors.New("cannot be read")

// damageOf classifies an error from reading a partition's files. It returns the corruption, or nil
// if there is no error or it is caused by the process's state or a transient condition.
func damageOf(err error, path string) *CorruptionError {
	if err == nil {
		return nil
	}
	if damage := isCorruption(err); damage != nil {
		return damage
	}
	if _, newer := errors.AsType[*VersionError](err); newer {
		return nil
	}
	for _, other := range [...]error{
		ErrClosed, ErrDropped, ErrSync, ErrOffsetOutOfRange, ErrChanged, context.Canceled, context.DeadlineExceeded, fs.ErrClosed, vfs.ErrCrashed,
		syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EINTR, syscall.EAGAIN, syscall.ENOSPC,
	} {
		if errors.Is(err, other) {
			return nil
		}
	}
	return &CorruptionError{Path: path, Err: fmt.Errorf("%w: %w", errUnreadable, err)}
}

// salvage moves the intact batches of an extent, whose bytes are b, to the front of b and returns
// their length.
func (v *View) salvage(x *spillExtent, b []byte) int {
	next, kept := x.base, 0
	for at := 0; at < len(b); {
		n := v.soundBatch(b[at:], next, x.end)
		if n == 0 {
			at = v.resume(b, at, next, x.end)
			continue
		}
		next = batch.Batch(b[at:]).NextOffset()
		kept += copy(b[kept:], b[at:at+n])
		at += n
	}
	return kept
}

// soundBatch returns the length of the batch at the front of b if it is intact and its offsets are
// in [from, to), or else 0.
func (v *View) soundBatch(b []byte, from, to int64) int {
	n := plausible(b, from, to)
	if n == 0 {
		return 0
	}
	whole := batch.Batch(b[:n])
	if epoch, ok := v.epochOf(whole.BaseOffset()); ok && epoch != whole.LeaderEpoch() || !whole.VerifyCRC() {
		return 0
	}
	return n
}

// plausible returns the length of the batch at the front of b according to its header, or 0 if the
// header is invalid.
func plausible(b []byte, from, to int64) int {
	if len(b) < batch.HeaderSize {
		return 0
	}
	h := batch.Batch(b[:batch.HeaderSize])
	if n := h.Size(); h.Magic() == 2 && n >= batch.HeaderSize && n <= len(b) && h.LastOffsetDelta() >= 0 && h.BaseOffset() >= from && h.LastOffset() < to {
		return n
	}
	return 0
}

// resume returns the position of the batch after the corrupt one at at. If the corrupt batch's
// header is invalid too, it accepts only a position from which intact batches lead exactly to the
// end: a record may contain anything, including batches.
func (v *View) resume(b []byte, at int, from, to int64) int {
	if n := plausible(b[at:], from, to); n > 0 {
		next := batch.Batch(b[at:]).NextOffset()
		if at+n == len(b) || plausible(b[at+n:], next, to) > 0 {
			return at + n
		}
	}
	for at++; at < len(b); at++ {
		pos, next := at, from
		for n := v.soundBatch(b[pos:], next, to); n > 0; n = v.soundBatch(b[pos:], next, to) {
			next = batch.Batch(b[pos:]).NextOffset()
			pos += n
		}
		if pos == len(b) && next == to {
			break
		}
	}
	return at
}
