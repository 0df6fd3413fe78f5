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

// errUnreadable marks damage that is no wrong byte: the disk does not give the bytes, now or
// ever.
var errUnreadable = errors.New("cannot be read")

// damageOf returns what an error of reading a partition's files says about them: damage, or
// nil if it is none, or one of this process or this moment.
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

// salvage moves the sound batches of an extent, whose bytes are b, to the front of b and
// returns their length.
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

// soundBatch returns the length of the batch at the front of b if it is sound and has offsets
// in [from, to), else 0.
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

// plausible returns the length of the batch at the front of b as its header says, 0 if that
// cannot be.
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

// resume returns where the batch begins that follows a damaged one at at. If its header is
// damaged, too, only what leads to the very end counts: a record may hold anything, batches
// as well.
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
