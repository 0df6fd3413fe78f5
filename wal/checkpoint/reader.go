package checkpoint

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cespare/xxhash/v2"
)

// reader decodes one file. It trusts no content before its checksum is verified, and no length
// field makes it allocate more than the file's size.
type reader struct {
	src    io.ReaderAt
	path   string
	size   int64
	in     *bufio.Reader
	offset int64 // of the next byte of in
	digest *xxhash.Digest

	head    header
	count   uint64 // records, by the trailer
	wantSum uint64 // digest, by the trailer

	scratch [recordHeaderBytes]byte // a record's header, see writer
}

// newReader reads header and trailer, so that the number of records is known
// before the first one.
func newReader(src io.ReaderAt, size int64, path string) (*reader, error) {
	r := &reader{src: src, path: path, size: size, digest: xxhash.New()}
	if size < headerBytes+trailerBytes {
		return nil, r.corrupt(size, errShort)
	}
	r.in = bufio.NewReaderSize(io.NewSectionReader(src, 0, size-trailerBytes), int(min(size, bufferBytes)))
	var b [headerBytes]byte
	if err := r.read(b[:]); err != nil {
		return nil, err
	}
	head, err := decodeHeader(&b, path)
	if err != nil {
		return nil, err
	}
	r.head = head
	return r, r.trailer()
}

func (r *reader) trailer() error {
	at := r.size - trailerBytes
	var b [trailerBytes]byte
	if n, err := r.src.ReadAt(b[:], at); n < len(b) {
		return r.readError(at, err)
	}
	if crc32.Checksum(b[4:], castagnoli) != binary.LittleEndian.Uint32(b[:]) {
		return r.corrupt(at, errTrailerCRC)
	}
	r.count = binary.LittleEndian.Uint64(b[8:])
	r.wantSum = binary.LittleEndian.Uint64(b[16:])
	if binary.LittleEndian.Uint32(b[4:]) != trailerMark || r.count > uint64(at-headerBytes)/recordHeaderBytes {
		return r.corrupt(at, errCount)
	}
	return nil
}

// records calls apply for every record and then compares the digest. Until records returns nil, the
// applied records may be corrupt. apply owns the value.
func (r *reader) records(apply func(Record)) error {
	end := r.size - trailerBytes
	for i := uint64(0); i < r.count; i++ {
		record, err := r.record(end)
		if err != nil {
			return err
		}
		apply(record)
	}
	if r.offset != end {
		return r.corrupt(r.offset, errCount)
	}
	if r.digest.Sum64() != r.wantSum {
		return r.corrupt(end, errDigest)
	}
	return nil
}

func (r *reader) record(end int64) (Record, error) {
	start := r.offset
	if end-start < recordHeaderBytes {
		return Record{}, r.corrupt(start, errCount)
	}
	b := r.scratch[:]
	if err := r.read(b); err != nil {
		return Record{}, err
	}
	length := binary.LittleEndian.Uint32(b[4:])
	record := Record{Key: binary.LittleEndian.Uint64(b[8:]), Deleted: length&tombstoneBit != 0}
	length &^= tombstoneBit
	// The length is not verified yet, so check that it fits in the file.
	if length > MaxValueBytes || int64(length) > end-r.offset {
		return Record{}, r.corrupt(start, errRecord)
	}
	if !record.Deleted {
		record.Value = make([]byte, length)
		if err := r.read(record.Value); err != nil {
			return Record{}, err
		}
	}
	crc := crc32.Update(crc32.Checksum(b[4:], castagnoli), castagnoli, record.Value)
	if crc != binary.LittleEndian.Uint32(b) {
		return Record{}, r.corrupt(start, errRecordCRC)
	}
	if record.Deleted && (length != 0 || r.head.kind == kindFull) {
		return Record{}, r.corrupt(start, errRecord)
	}
	return record, nil
}

func (r *reader) read(b []byte) error {
	n, err := io.ReadFull(r.in, b)
	_, _ = r.digest.Write(b[:n]) // never fails
	r.offset += int64(n)
	if err != nil {
		return r.readError(r.offset, err)
	}
	return nil
}

// readError distinguishes a truncated file from an I/O error.
func (r *reader) readError(offset int64, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.corrupt(offset, errShort)
	}
	return fmt.Errorf("read checkpoint %s at %d: %w", r.path, offset, err)
}

func (r *reader) corrupt(offset int64, err error) error {
	return &CorruptionError{Path: r.path, Offset: offset, Err: err}
}
