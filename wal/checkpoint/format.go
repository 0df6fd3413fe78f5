package checkpoint

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/cespare/xxhash/v2"

	"chronik/wal/vfs"
)

// A checkpoint file is a header, records back to back, and a trailer. All
// numbers are little-endian; checksums are CRC-32C.
//
// Header, the same in all versions so that an older binary can recognize
// and reject a newer file:
//
//	 0        8    10   11  12        16             24          32
//	+--------+-----+----+---+---------+--------------+-----------+
//	| magic  | ver |kind| 0 |    0    | sequence     | index     |
//	+--------+-----+----+---+---------+--------------+-----------+
//	 32              40            48            56        60   64
//	+---------------+-------------+-------------+---------+-----+
//	| base sequence | base index  | base digest |    0    | crc |
//	+---------------+-------------+-------------+---------+-----+
//
// kind is 1 for a full checkpoint, whose base fields are zero, and 2 for a
// delta. index is the Raft index that the image contains. crc covers bytes
// [0, 60).
//
// Record:
//
//	 0     4        8     16
//	+-----+--------+-----+-----------------+
//	| crc | length | key | value ...       |
//	+-----+--------+-----+-----------------+
//
// Bit 31 of length marks a tombstone, which has no value and appears in
// deltas only; the other bits are the value's length in bytes. crc covers
// everything after itself.
//
// Trailer:
//
//	 0     4            8       16       24
//	+-----+------------+-------+--------+
//	| crc | 0xffffffff | count | digest |
//	+-----+------------+-------+--------+
//
// count is the number of records, digest the XXH64 of all bytes before the
// trailer. They detect lost, repeated or reordered records, which the record
// checksums cannot. crc covers everything after itself.
const (
	headerBytes       = 64
	recordHeaderBytes = 16
	trailerBytes      = 24

	formatVersion = 1

	kindFull  = 1
	kindDelta = 2

	tombstoneBit = 1 << 31
	trailerMark  = 0xffffffff

	bufferBytes = 64 << 10
)

// MaxValueBytes is the size limit of a record's value, 1 GiB. It keeps the
// length field of a record and the mark of a trailer apart.
const MaxValueBytes = 1 << 30

var (
	magic      = [8]byte{'C', 'H', 'R', 'O', 'N', 'C', 'K', 'P'}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Record is one part of a shard's state.
type Record struct {
	Key     uint64 // 0: the shard itself; else a partition id
	Value   []byte // encoded state; nil if Deleted
	Deleted bool   // the partition is gone; meaningless, and left out, in a full checkpoint
}

// link identifies a file as the base of the next one.
type link struct {
	sequence uint64
	index    uint64
	digest   uint64
}

// header is the first part of a file. The digest of its own link is stored in the trailer.
type header struct {
	kind uint8
	self link
	base link
}

func (h *header) encode() [headerBytes]byte {
	var b [headerBytes]byte
	copy(b[:], magic[:])
	binary.LittleEndian.PutUint16(b[8:], formatVersion)
	b[10] = h.kind
	binary.LittleEndian.PutUint64(b[16:], h.self.sequence)
	binary.LittleEndian.PutUint64(b[24:], h.self.index)
	binary.LittleEndian.PutUint64(b[32:], h.base.sequence)
	binary.LittleEndian.PutUint64(b[40:], h.base.index)
	binary.LittleEndian.PutUint64(b[48:], h.base.digest)
	binary.LittleEndian.PutUint32(b[60:], crc32.Checksum(b[:60], castagnoli))
	return b
}

// decodeHeader validates everything that can be checked from the header alone.
func decodeHeader(b *[headerBytes]byte, path string) (header, error) {
	corrupt := func(offset int64, err error) (header, error) {
		return header{}, &CorruptionError{Path: path, Offset: offset, Err: err}
	}
	if [8]byte(b[:8]) != magic {
		return corrupt(0, errMagic)
	}
	if crc32.Checksum(b[:60], castagnoli) != binary.LittleEndian.Uint32(b[60:]) {
		return corrupt(60, errHeaderCRC)
	}
	if v := binary.LittleEndian.Uint16(b[8:]); v > formatVersion {
		return header{}, &VersionError{Path: path, Version: v, Supported: formatVersion}
	} else if v == 0 {
		return corrupt(8, errHeader)
	}
	h := header{
		kind: b[10],
		self: link{
			sequence: binary.LittleEndian.Uint64(b[16:]),
			index:    binary.LittleEndian.Uint64(b[24:]),
		},
		base: link{
			sequence: binary.LittleEndian.Uint64(b[32:]),
			index:    binary.LittleEndian.Uint64(b[40:]),
			digest:   binary.LittleEndian.Uint64(b[48:]),
		},
	}
	zeros := b[11] == 0 && binary.LittleEndian.Uint32(b[12:]) == 0 && binary.LittleEndian.Uint32(b[56:]) == 0
	switch {
	case !zeros || h.self.sequence == 0:
		return corrupt(11, errHeader)
	case h.kind == kindFull && h.base == link{}:
		return h, nil
	case h.kind == kindDelta && h.base.sequence == h.self.sequence-1 && h.base.index <= h.self.index:
		return h, nil
	}
	return corrupt(10, errHeader)
}

// writer encodes one file through a small buffer.
type writer struct {
	out    *bufio.Writer
	digest *xxhash.Digest
	count  uint64
	bytes  int64
	// scratch holds a record's header: as a local variable it would escape
	// into the writer interface, one allocation per record.
	scratch [recordHeaderBytes]byte
}

// newWriter returns a writer that has written the header.
func newWriter(f vfs.File, h *header) (*writer, error) {
	w := &writer{
		out:    bufio.NewWriterSize(io.NewOffsetWriter(f, 0), bufferBytes),
		digest: xxhash.New(),
	}
	b := h.encode()
	return w, w.write(b[:])
}

func (w *writer) write(b []byte) error {
	_, _ = w.digest.Write(b) // never fails
	n, err := w.out.Write(b)
	w.bytes += int64(n)
	return err
}

func (w *writer) record(r Record) error {
	length := uint32(len(r.Value))
	if r.Deleted {
		length, r.Value = tombstoneBit, nil
	}
	b := w.scratch[:]
	binary.LittleEndian.PutUint32(b[4:], length)
	binary.LittleEndian.PutUint64(b[8:], r.Key)
	crc := crc32.Update(crc32.Checksum(b[4:], castagnoli), castagnoli, r.Value)
	binary.LittleEndian.PutUint32(b, crc)
	w.count++
	if err := w.write(b); err != nil {
		return err
	}
	return w.write(r.Value)
}

// finish writes the trailer and the buffer, and returns the digest.
func (w *writer) finish() (uint64, error) {
	digest := w.digest.Sum64()
	var b [trailerBytes]byte
	binary.LittleEndian.PutUint32(b[4:], trailerMark)
	binary.LittleEndian.PutUint64(b[8:], w.count)
	binary.LittleEndian.PutUint64(b[16:], digest)
	binary.LittleEndian.PutUint32(b[:], crc32.Checksum(b[4:], castagnoli))
	if err := w.write(b[:]); err != nil {
		return 0, err
	}
	return digest, w.out.Flush()
}
