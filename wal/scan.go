package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/vfs"
)

const (
	scanBufferBytes = 256 << 10
	// scanJumpBytes is the read size after a skipped command: enough for the next record's header,
	// which is often most of what is needed from it.
	scanJumpBytes = 4 << 10
	// skipCommandBytes is the size from which a command in a file that is
	// known to be synced is not read while scanning; it is verified when it is
	// served.
	skipCommandBytes = 32 << 10
)

// scanner reads the records of one file with bounded memory. It is not
// goroutine-safe.
type scanner struct {
	f    vfs.File
	path string
	size int64
	seed uint32
	seq  uint64

	buf    []byte
	bufOff int64 // where buf begins in the file
	// verifyAll reads and verifies each command. Off for files whose records
	// are known to be synced.
	verifyAll bool
}

// scanned is one record found by a scanner. Byte slices are valid until the
// next call.
type scanned struct {
	recordHeader
	off     int64
	size    int64 // with header and padding
	control control
	small   smallRecord // for updates: ids, state and snapshot
	entries []scannedEntry
}

// scannedEntry is one entry of an update record.
type scannedEntry struct {
	index, term uint64
	off         int64 // of its header in the file
	size        int64
}

func newScanner(f vfs.File, path string, storeID, seq uint64) (*scanner, error) {
	size, err := f.Size()
	if err != nil {
		return nil, fmt.Errorf("size of %s: %w", path, err)
	}
	return &scanner{f: f, path: path, size: size, seed: recordSeed(storeID, seq), seq: seq}, nil
}

// isDamage reports whether err indicates invalid bytes rather than an I/O error.
func isDamage(err error) bool {
	for _, e := range []error{errNoRecord, errBadHeader, errBadBody, errBadCommand, errBadEntry, errBadPayload} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// bytes returns n bytes at off, valid until the next call. Beyond the end of
// the file it returns errNoRecord.
func (s *scanner) bytes(off, n int64) ([]byte, error) {
	if off < 0 || n < 0 || off > s.size || n > s.size-off {
		return nil, errNoRecord
	}
	if off >= s.bufOff && off+n <= s.bufOff+int64(len(s.buf)) {
		return s.buf[off-s.bufOff:][:n:n], nil
	}
	ahead := int64(scanJumpBytes)
	if off >= s.bufOff && off <= s.bufOff+int64(len(s.buf)) {
		ahead = scanBufferBytes
	}
	want := min(max(n, ahead), s.size-off)
	if int64(cap(s.buf)) < want {
		s.buf = make([]byte, want)
	}
	s.buf, s.bufOff = s.buf[:want], off
	if err := readFull(s.f, s.buf, off); err != nil {
		s.buf = s.buf[:0]
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, errNoRecord
		}
		return nil, fmt.Errorf("read %s at %d: %w", s.path, off, err)
	}
	return s.buf[:n:n], nil
}

// header returns the record header at off if it belongs to this file.
func (s *scanner) header(off int64) (recordHeader, error) {
	b, err := s.bytes(off, recordHeaderBytes)
	if err != nil {
		return recordHeader{}, err
	}
	h, err := decodeRecordHeader(b, s.seed)
	if err != nil {
		return h, err
	}
	if h.fileSeq != uint32(s.seq) || h.length > MaxRecordBytes || int64(h.length) > s.size-off-recordHeaderBytes {
		return h, errBadHeader
	}
	return h, nil
}

// record reads and verifies the record at off. An error that satisfies isDamage means that there is
// no intact record.
func (s *scanner) record(off int64, rec *scanned) error {
	h, err := s.header(off)
	if err != nil {
		return err
	}
	*rec = scanned{recordHeader: h, off: off, size: paddedSize(int64(h.length)), entries: rec.entries[:0]}
	off += recordHeaderBytes
	if h.kind == kindUpdate {
		return s.update(off, rec)
	}
	b, err := s.bytes(off, int64(h.length))
	if err != nil {
		return err
	}
	if crc32.Checksum(b, castagnoli) != h.bodyCRC {
		return errBadBody
	}
	switch h.kind {
	case kindFileStart, kindRelease, kindClose:
		rec.control, err = decodeControl(b)
	case kindBase, kindSnapshot, kindBootstrap, kindForget, kindImport:
		rec.small, err = decodeSmall(b)
	default:
		err = fmt.Errorf("%s: %w", h.kind, errBadPayload)
	}
	return err
}

// update reads the payload of an update record at off.
func (s *scanner) update(off int64, rec *scanned) error {
	end := off + int64(rec.length)
	b, err := s.part(off, updateFixed, end)
	if err != nil {
		return err
	}
	crc := crc32.Checksum(b, castagnoli)
	h, err := decodeUpdateHeader(b)
	if err != nil {
		return err
	}
	off += updateFixed
	rec.small = smallRecord{shard: h.shard, replica: h.replica, flags: h.flags}
	if h.flags&flagState != 0 {
		if b, err = s.part(off, stateBytes, end); err != nil {
			return err
		}
		crc = crc32.Update(crc, castagnoli, b)
		rec.small.state = decodeState(b)
		off += stateBytes
	}
	if b, err = s.part(off, int64(h.snapshotLen), end); err != nil {
		return err
	}
	crc = crc32.Update(crc, castagnoli, b)
	rec.small.snapshot = append([]byte(nil), b...) // entries may move the buffer
	off += int64(h.snapshotLen)
	if uint64(h.count)*entryHeaderBytes > uint64(end-off) {
		return errBadPayload
	}
	for range h.count {
		if b, err = s.part(off, entryHeaderBytes, end); err != nil {
			return err
		}
		crc = crc32.Update(crc, castagnoli, b)
		if off, err = s.entry(b, off, end, rec); err != nil {
			return err
		}
	}
	if off != end {
		return errBadPayload
	}
	if crc != rec.bodyCRC {
		return errBadBody
	}
	return nil
}

// entry adds the entry with header b to rec and returns the position of the next entry.
func (s *scanner) entry(b []byte, off, end int64, rec *scanned) (int64, error) {
	e, cmdLen, cmdCRC, err := decodeEntryHeader(b)
	if err != nil {
		return 0, err
	}
	if n := len(rec.entries); n > 0 && rec.entries[n-1].index+1 != e.Index {
		return 0, errBadPayload
	}
	size := entryHeaderBytes + int64(cmdLen)
	if size > end-off {
		return 0, errBadPayload
	}
	rec.entries = append(rec.entries, scannedEntry{index: e.Index, term: e.Term, off: off, size: size})
	if s.verifyAll || cmdLen < skipCommandBytes {
		if err := s.checksum(off+entryHeaderBytes, int64(cmdLen), cmdCRC); err != nil {
			return 0, err
		}
	}
	return off + size, nil
}

// part returns n bytes at off, which must lie before end.
func (s *scanner) part(off, n, end int64) ([]byte, error) {
	if n > end-off {
		return nil, errBadPayload
	}
	return s.bytes(off, n)
}

// checksum verifies n bytes at off piece by piece.
func (s *scanner) checksum(off, n int64, want uint32) error {
	var crc uint32
	for n > 0 {
		b, err := s.bytes(off, min(n, scanBufferBytes))
		if err != nil {
			return err
		}
		crc = crc32.Update(crc, castagnoli, b)
		off += int64(len(b))
		n -= int64(len(b))
	}
	if crc != want {
		return errBadCommand
	}
	return nil
}

// start reads the file-start record.
func (s *scanner) start(rec *scanned) error {
	if err := s.record(recordsOffset, rec); err != nil {
		return err
	}
	if rec.kind != kindFileStart {
		return errBadPayload
	}
	return nil
}

// laterRecord searches after an invalid position for record headers of this file with an lsn above
// the expected one. It returns the highest synced lsn that any of them records, or 0 if there is
// none.
//
// Message content cannot be mistaken for a header: it would have to contain this file's checksum
// seed and a future lsn.
func (s *scanner) laterRecord(off int64, expected uint64) (synced uint64, err error) {
	off = (off + recordAlign - 1) &^ (recordAlign - 1)
	for ; off+recordHeaderBytes <= s.size; off += recordAlign {
		b, err := s.bytes(off, recordHeaderBytes)
		if err != nil {
			return 0, err
		}
		if le.Uint32(b[24:]) != uint32(s.seq) || le.Uint64(b[8:]) <= expected {
			continue
		}
		if h, err := decodeRecordHeader(b, s.seed); err == nil {
			synced = max(synced, h.synced)
		}
	}
	return synced, nil
}

// state returns the state in the record, empty if it has none.
func (r *scanned) state() pb.State { return r.small.state }
