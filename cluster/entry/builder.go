package entry

import (
	"encoding/binary"
	"fmt"
)

// Builder writes one entry after another. It belongs to one goroutine. The zero
// value is ready for Reset and Begin.
type Builder struct {
	buf   []byte
	start int // of the entry in buf
	count uint32
}

// Reset starts a new entry, reusing the previous entry's memory.
func (b *Builder) Reset(h Header) { b.Begin(b.buf[:b.start], h) }

// Begin starts an entry after the contents of dst, using dst's spare capacity. [Builder.Bytes]
// returns dst's contents followed by the entry.
func (b *Builder) Begin(dst []byte, h Header) {
	if h.Version == 0 {
		h.Version = Version
	}
	b.buf, b.start, b.count = dst, len(dst), 0
	b.buf = append(b.buf, h.Version, 0, 0, 0)
	b.buf = binary.LittleEndian.AppendUint32(b.buf, 0)
	b.buf = binary.LittleEndian.AppendUint64(b.buf, h.Term)
	b.buf = binary.LittleEndian.AppendUint64(b.buf, h.Seq)
	b.buf = binary.LittleEndian.AppendUint64(b.buf, uint64(max(h.TimeMs, 0)))
	b.buf = binary.LittleEndian.AppendUint32(b.buf, h.Run)
}

// AddAppend adds one record batch for a partition. The leader has validated that the partition is
// not 0 and the batch is not empty. AddAppend returns the entry's copy of the batch, valid until
// the next call, so that the leader can write the expected base offset and leader epoch into it. No
// replica relies on those values, but a replica that finds them correct does not have to copy the
// batch again.
func (b *Builder) AddAppend(partition uint64, batch []byte) []byte {
	return b.AddAppendItem(Append{Partition: partition, Batch: batch})
}

// AddAppendItem is [Builder.AddAppend] with flags and guard.
func (b *Builder) AddAppendItem(a Append) []byte {
	b.buf = a.appendBody(append(b.buf, byte(KindAppend)))
	b.count++
	return b.buf[len(b.buf)-len(a.Batch):]
}

// Add adds a control item. It returns [ErrRange] for out-of-range values, [ErrFencePosition] for a
// fence that is not the first item, and [ErrNotAlone] if a SetLevel would share the entry with
// another item. On error the entry is unchanged.
func (b *Builder) Add(item Item) error {
	if err := item.check(); err != nil {
		return fmt.Errorf("%s: %w", item.kind(), err)
	}
	if b.count > 0 {
		if err := placement(item.kind(), int(b.count), b.count+1); err != nil {
			return err
		}
		if Kind(b.buf[b.start+HeaderSize]) == KindSetLevel {
			return ErrNotAlone
		}
	}
	b.buf = item.appendBody(append(b.buf, byte(item.kind())))
	b.count++
	return nil
}

// Count returns the number of items added since Reset.
func (b *Builder) Count() int { return int(b.count) }

// Len returns the entry's length in bytes so far. Callers keep it within
// MaxBytes.
func (b *Builder) Len() int { return len(b.buf) - b.start }

// Bytes returns the entry. It is valid until the next Reset; callers that keep it longer must copy
// it.
func (b *Builder) Bytes() []byte {
	binary.LittleEndian.PutUint32(b.buf[b.start+4:], b.count)
	return b.buf
}
