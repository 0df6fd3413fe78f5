package partlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// A kept segment has no log file. Its batches stay in files of the write-ahead log, which
// the partition hard-links (see keep.go). The few batches that are in none of them go to
// a separate file, the segment's last. A .kept file lists the locations: its pieces,
// concatenated, are the bytes of the segment.
// Integers are big endian.
//
//	 0       8         12    16     20      24       28        32      36     40
//	+-------+---------+-----+------+-------+--------+---------+-------+------+
//	| magic | version | CRC | body | files | pieces | offsets | times | zero |
//	+-------+---------+-----+------+-------+--------+---------+-------+------+
//	 40     48    56     64              72                80
//	+------+-----+------+---------------+-----------------+
//	| base | end | size | max timestamp | first timestamp |
//	+------+-----+------+---------------+-----------------+
//	+-------+-----+--------------------+-----+------------------+-----+
//	| piece | ... | offset index entry | ... | time index entry | ... |
//	+-------+-----+--------------------+-----+------------------+-----+
//
//	piece
//	 0                      4          8             12
//	+----------------------+----------+-------------+
//	| where in the segment | log file | where in it |
//	+----------------------+----------+-------------+
//
// CRC is CRC-32C over the header with that field zero, body over what follows it. The
// next four are numbers of log files, pieces, and index entries, which are those of
// index files.
const (
	keptMagic      = "CHRKEPT1"
	keptVersion    = 1
	keptHeadBytes  = 80
	keptPieceBytes = 12
)

var errBadKept = errors.New("kept segment's piece list is corrupt")

// keptHead is the header of a .kept file.
type keptHead struct {
	body                          uint32 // CRC-32C
	files, pieces, offsets, times uint32
	seg                           segment
}

func (h *keptHead) encode() []byte {
	b := append(make([]byte, 0, keptHeadBytes), keptMagic...)
	for _, n := range [...]uint32{keptVersion, 0, h.body, h.files, h.pieces, h.offsets, h.times, 0} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	for _, n := range [...]int64{h.seg.base, h.seg.end, h.seg.size, h.seg.maxTs, h.seg.firstTs} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	binary.BigEndian.PutUint32(b[12:], crc32.Checksum(b, castagnoli))
	return b
}

// decodeKeptHead returns errBadKept, or a *[VersionError] without a path.
func decodeKeptHead(b []byte) (h keptHead, err error) {
	if len(b) < keptHeadBytes || string(b[:8]) != keptMagic {
		return h, errBadKept
	}
	var zeroed [keptHeadBytes]byte
	copy(zeroed[:], b)
	clear(zeroed[12:16])
	if crc32.Checksum(zeroed[:], castagnoli) != binary.BigEndian.Uint32(b[12:]) {
		return h, errBadKept
	}
	switch version := binary.BigEndian.Uint32(b[8:]); {
	case version > keptVersion:
		return h, &VersionError{Version: version}
	case version < keptVersion:
		return h, errBadKept
	}
	for i, to := range []*uint32{&h.body, &h.files, &h.pieces, &h.offsets, &h.times} {
		*to = binary.BigEndian.Uint32(b[16+4*i:])
	}
	for i, to := range []*int64{&h.seg.base, &h.seg.end, &h.seg.size, &h.seg.maxTs, &h.seg.firstTs} {
		*to = int64(binary.BigEndian.Uint64(b[40+8*i:]))
	}
	h.seg.kept, h.seg.sealed, h.seg.logs = true, true, h.files
	if h.seg.base < 0 || h.seg.end <= h.seg.base || h.seg.size <= 0 || h.seg.size > maxKeptBytes || h.files == 0 || h.pieces == 0 {
		return h, errBadKept
	}
	return h, nil
}

// bodyBytes returns the length of what follows the header.
func (h *keptHead) bodyBytes() int64 {
	return int64(h.pieces)*keptPieceBytes + int64(h.offsets)*offsetEntryBytes + int64(h.times)*timeEntryBytes
}

// keptBody is what follows the header.
type keptBody struct {
	pieces         []piece
	offsets, times []byte // as in index files
}

func (k *keptBody) memory() int64 {
	return int64(len(k.pieces))*keptPieceBytes + int64(len(k.offsets)+len(k.times))
}

// piece is a run of bytes of a kept segment. It ends where the next one begins.
type piece struct {
	start uint32 // in the segment
	file  uint32 // number of the log file
	pos   uint32 // in that file
}

// encode returns the whole file.
func (k *keptBody) encode(seg segment) []byte {
	body := make([]byte, 0, len(k.pieces)*keptPieceBytes+len(k.offsets)+len(k.times))
	for _, p := range k.pieces {
		for _, n := range [...]uint32{p.start, p.file, p.pos} {
			body = binary.BigEndian.AppendUint32(body, n)
		}
	}
	body = append(append(body, k.offsets...), k.times...)
	h := keptHead{
		body: crc32.Checksum(body, castagnoli), files: seg.logs, pieces: uint32(len(k.pieces)),
		offsets: uint32(len(k.offsets) / offsetEntryBytes), times: uint32(len(k.times) / timeEntryBytes), seg: seg,
	}
	return append(h.encode(), body...)
}

// decodeKeptBody returns what follows header h. It keeps parts of b.
func decodeKeptBody(h *keptHead, b []byte) (k keptBody, err error) {
	if int64(len(b)) != h.bodyBytes() || crc32.Checksum(b, castagnoli) != h.body {
		return k, errBadKept
	}
	k.pieces = make([]piece, h.pieces)
	for i := range k.pieces {
		p := &k.pieces[i]
		p.start, p.file, p.pos = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:])
		if p.file >= h.files || int64(p.start) >= h.seg.size || (i == 0) != (p.start == 0) || (i > 0 && p.start <= k.pieces[i-1].start) {
			return k, errBadKept
		}
		b = b[keptPieceBytes:]
	}
	n := int(h.offsets) * offsetEntryBytes
	k.offsets, k.times = b[:n:n], b[n:]
	return k, nil
}
