package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// A snapshot is what a replica sends to one that is far behind. It is a header
// and sections back to back; numbers are little-endian, checksums CRC-32C of
// the preceding bytes of the header or section.
//
//	 0           8     10    11  12         20        28     36      40
//	+-----------+-----+------+---+----------+---------+------+-------+
//	| "CHRNSNAP"| ver | kind | 0 | shard    | index   | size | crc   |
//	+-----------+-----+------+---+----------+---------+------+-------+
//
// kind is 1 for a data and 2 for a metadata shard. index is the Raft index of
// the state, size the approximate number of bytes that follow.
//
//	 0      1    4        8      16          16+length
//	+------+----+--------+------+-----------+-----+
//	| type | 0  | length | key  | body ...  | crc |
//	+------+----+--------+------+-----------+-----+
//
// Sections of a data shard, in this order:
//
//	1 record   key 0: the shard's record; else a partition id and its record,
//	           as in a checkpoint; the shard's comes first
//	2 log      a partition id; body: base offset of the first batch, end, u64;
//	           the receiver already has the offsets below the first batch
//	3 batches  the same partition's; body: whole record batches
//	4 end      key: number of sections before
//
// Logs follow in any order, each followed by its batches. A
// partition whose log is empty has none. A metadata snapshot has records
// with the keys of its checkpoint, and the end section.
const (
	snapshotVersion     = 1
	snapshotHeaderBytes = 40
	sectionHeaderBytes  = 16
	crcBytes            = 4

	kindData = 1
	kindMeta = 2

	sectionRecord  = 1
	sectionLog     = 2
	sectionBatches = 3
	sectionEnd     = 4

	// maxSectionBytes is a checkpoint's bound for a record, and far above what
	// is read from a log in one piece.
	maxSectionBytes = 1 << 30
	logBodyBytes    = 16
)

var (
	snapshotMagic = [8]byte{'C', 'H', 'R', 'N', 'S', 'N', 'A', 'P'}
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
)

// Errors of snapshots.
var (
	// ErrSnapshotDamaged marks a snapshot that does not parse, or whose parts
	// contradict each other.
	ErrSnapshotDamaged = errors.New("snapshot is corrupt")
	// ErrSnapshotVersion marks a snapshot in a format that a newer binary
	// wrote.
	ErrSnapshotVersion = errors.New("unsupported snapshot version")
)

// snapshotHead is a snapshot's header.
type snapshotHead struct {
	kind        uint8
	shard       uint64
	index, size uint64
}

// snapshotWriter writes a snapshot.
type snapshotWriter struct {
	out      *bufio.Writer
	sections uint64
}

func newSnapshotWriter(w io.Writer, h snapshotHead) (*snapshotWriter, error) {
	b := make([]byte, 0, snapshotHeaderBytes)
	b = append(b, snapshotMagic[:]...)
	b = binary.LittleEndian.AppendUint16(b, snapshotVersion)
	b = append(b, h.kind, 0)
	b = binary.LittleEndian.AppendUint64(b, h.shard)
	b = binary.LittleEndian.AppendUint64(b, h.index)
	b = binary.LittleEndian.AppendUint64(b, h.size)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	sw := &snapshotWriter{out: bufio.NewWriterSize(w, 64<<10)}
	_, err := sw.out.Write(b)
	return sw, err
}

// section writes one section; its body is the concatenation of parts.
func (w *snapshotWriter) section(typ uint8, key uint64, parts ...[]byte) error {
	length := 0
	for _, p := range parts {
		length += len(p)
	}
	if length > maxSectionBytes {
		return fmt.Errorf("snapshot section of %d bytes exceeds the size limit", length)
	}
	b := make([]byte, sectionHeaderBytes, sectionHeaderBytes+crcBytes)
	b[0] = typ
	binary.LittleEndian.PutUint32(b[4:], uint32(length))
	binary.LittleEndian.PutUint64(b[8:], key)
	crc := crc32.Checksum(b, castagnoli)
	if _, err := w.out.Write(b); err != nil {
		return err
	}
	for _, p := range parts {
		crc = crc32.Update(crc, castagnoli, p)
		if _, err := w.out.Write(p); err != nil {
			return err
		}
	}
	w.sections++
	_, err := w.out.Write(binary.LittleEndian.AppendUint32(b[:0], crc))
	return err
}

func (w *snapshotWriter) log(id uint64, first, end int64) error {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, logBodyBytes), uint64(first))
	return w.section(sectionLog, id, binary.LittleEndian.AppendUint64(b, uint64(end)))
}

// finish writes the end.
func (w *snapshotWriter) finish() error {
	if err := w.section(sectionEnd, w.sections); err != nil {
		return err
	}
	return w.out.Flush()
}

// section is one section of a snapshot that is read.
type section struct {
	typ  uint8
	key  uint64
	body []byte // valid until the next one is read
}

// snapshotReader reads a snapshot.
type snapshotReader struct {
	head     snapshotHead
	in       *bufio.Reader
	body     bytes.Buffer
	sections uint64
}

func newSnapshotReader(r io.Reader) (*snapshotReader, error) {
	s := &snapshotReader{in: bufio.NewReaderSize(r, 64<<10)}
	var b [snapshotHeaderBytes]byte
	if _, err := io.ReadFull(s.in, b[:]); err != nil {
		return nil, damaged("header", err)
	}
	if [8]byte(b[:8]) != snapshotMagic {
		return nil, damaged("header", errors.New("bad magic number"))
	}
	if v := binary.LittleEndian.Uint16(b[8:]); v != snapshotVersion {
		return nil, fmt.Errorf("%w: %d, this binary supports %d", ErrSnapshotVersion, v, snapshotVersion)
	}
	if crc32.Checksum(b[:36], castagnoli) != binary.LittleEndian.Uint32(b[36:]) || b[11] != 0 {
		return nil, damaged("header", errors.New("checksum mismatch"))
	}
	s.head = snapshotHead{
		kind: b[10], shard: binary.LittleEndian.Uint64(b[12:]),
		index: binary.LittleEndian.Uint64(b[20:]), size: binary.LittleEndian.Uint64(b[28:]),
	}
	return s, nil
}

// expect checks that a snapshot is of the kind and shard.
func (r *snapshotReader) expect(kind uint8, shard uint64) error {
	if r.head.kind != kind || r.head.shard != shard || r.head.index == 0 || r.head.index > math.MaxInt64 {
		return damaged("header", fmt.Errorf("kind %d of shard %d at index %d, want kind %d of shard %d",
			r.head.kind, r.head.shard, r.head.index, kind, shard))
	}
	return nil
}

// damaged returns an error for a corrupt snapshot. It converts io.EOF to io.ErrUnexpectedEOF,
// because io.EOF is reserved for the end section.
func damaged(what string, err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("%w: %s: %w", ErrSnapshotDamaged, what, err)
}

// next reads a section. At the end section it returns io.EOF.
func (r *snapshotReader) next() (section, error) {
	var b [sectionHeaderBytes]byte
	what := fmt.Sprintf("section %d", r.sections)
	if _, err := io.ReadFull(r.in, b[:]); err != nil {
		return section{}, damaged(what, err)
	}
	s := section{typ: b[0], key: binary.LittleEndian.Uint64(b[8:])}
	length := binary.LittleEndian.Uint32(b[4:])
	if length > maxSectionBytes || b[1] != 0 || b[2] != 0 || b[3] != 0 {
		return section{}, damaged(what, fmt.Errorf("invalid section header (length %d)", length))
	}
	r.body.Reset() // grows as bytes arrive; the length is not trusted
	if _, err := io.CopyN(&r.body, r.in, int64(length)+crcBytes); err != nil {
		return section{}, damaged(what, err)
	}
	all := r.body.Bytes()
	s.body = all[:length:length]
	crc := crc32.Update(crc32.Checksum(b[:], castagnoli), castagnoli, s.body)
	if crc != binary.LittleEndian.Uint32(all[length:]) {
		return section{}, damaged(what, errors.New("checksum mismatch"))
	}
	if s.typ == sectionEnd {
		if s.key != r.sections || length > 0 {
			return section{}, damaged(what, fmt.Errorf("invalid end section (section count %d)", s.key))
		}
		return s, io.EOF
	}
	if s.typ < sectionRecord || s.typ > sectionEnd {
		return section{}, damaged(what, fmt.Errorf("unknown type %d", s.typ))
	}
	r.sections++
	return s, nil
}

// log reads the body of a log section.
func (s *section) log() (first, end int64, err error) {
	if len(s.body) != logBodyBytes {
		return 0, 0, damaged("log", fmt.Errorf("invalid body of %d bytes", len(s.body)))
	}
	first, end = int64(binary.LittleEndian.Uint64(s.body)), int64(binary.LittleEndian.Uint64(s.body[8:]))
	if first < 0 || end < first {
		return 0, 0, damaged("log", fmt.Errorf("partition %d: invalid offsets [%d, %d)", s.key, first, end))
	}
	return first, end, nil
}
