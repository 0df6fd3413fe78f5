package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// All integers on disk are little-endian. FORMAT.md gives an overview.
const (
	formatVersion = 1

	fileHeaderBytes   = 48
	recordsOffset     = 4096 // the first record; the page before holds the file header
	recordHeaderBytes = 40
	entryHeaderBytes  = 64
	recordAlign       = 8
)

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	fileMagic  = [8]byte{'C', 'H', 'R', 'W', 'A', 'L', '0', '1'}

	errNoRecord   = errors.New("no record at this position")
	errBadHeader  = errors.New("record header checksum mismatch")
	errBadBody    = errors.New("record body checksum mismatch")
	errBadCommand = errors.New("command checksum mismatch")
	errBadEntry   = errors.New("entry header checksum mismatch")
	errBadPayload = errors.New("record body is malformed")
	errBadFile    = errors.New("file header is missing or corrupt")
)

// recordKind identifies a record's payload. The values are stored on disk: never renumber them.
type recordKind uint8

const (
	kindFileStart recordKind = 1 // first record of each file
	kindBase      recordKind = 2 // the small records of one replica, repeated in each file (R13)
	kindUpdate    recordKind = 3 // one Raft update, applied atomically
	kindSnapshot  recordKind = 4 // a snapshot record that leaves the entries alone
	kindBootstrap recordKind = 5
	kindForget    recordKind = 6 // the replica's data is gone
	kindImport    recordKind = 7 // the replica is reset to an imported snapshot
	kindRelease   recordKind = 8 // files below the named sequence are not needed any more
	kindClose     recordKind = 9 // clean shutdown: everything before it is synced
)

var kindNames = [...]string{
	kindFileStart: "file-start", kindBase: "base", kindUpdate: "update", kindSnapshot: "snapshot",
	kindBootstrap: "bootstrap", kindForget: "forget", kindImport: "import", kindRelease: "release", kindClose: "close",
}

// String implements fmt.Stringer.
func (k recordKind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind-%d", uint8(k))
}

// fileHeader is written once into each file before it is used, and again when
// it is recycled:
//
//	 0        8         12    16        24         32         40      48
//	+--------+---------+-----+---------+----------+----------+-------+
//	| magic  | version | crc | fileSeq | storeID  | capacity | zero  |
//	+--------+---------+-----+---------+----------+----------+-------+
//
// crc is CRC32C over the header with the crc field zero. storeID is chosen when
// the directory is created: with fileSeq it seeds the checksum of every
// record, so that records of an earlier use of the file, or of another log,
// are never accepted.
type fileHeader struct {
	version  uint32
	seq      uint64
	storeID  uint64
	capacity uint64
}

func (h fileHeader) encode() []byte {
	b := make([]byte, recordsOffset)
	copy(b, fileMagic[:])
	le.PutUint32(b[8:], h.version)
	le.PutUint64(b[16:], h.seq)
	le.PutUint64(b[24:], h.storeID)
	le.PutUint64(b[32:], h.capacity)
	le.PutUint32(b[12:], crc32.Checksum(b[:fileHeaderBytes], castagnoli))
	return b
}

// decodeFileHeader returns errBadFile for an invalid header, or *VersionError (without a path) for
// a newer version. Only magic, version and crc have the same position in all versions.
func decodeFileHeader(b []byte) (fileHeader, error) {
	if len(b) < fileHeaderBytes || [8]byte(b[:8]) != fileMagic {
		return fileHeader{}, errBadFile
	}
	var c [fileHeaderBytes]byte
	copy(c[:], b)
	le.PutUint32(c[12:], 0)
	if crc32.Checksum(c[:], castagnoli) != le.Uint32(b[12:]) {
		return fileHeader{}, errBadFile
	}
	h := fileHeader{
		version:  le.Uint32(b[8:]),
		seq:      le.Uint64(b[16:]),
		storeID:  le.Uint64(b[24:]),
		capacity: le.Uint64(b[32:]),
	}
	if h.version > formatVersion {
		return h, &VersionError{Found: h.version, Supported: formatVersion}
	}
	return h, nil
}

// recordSeed returns the initial checksum value for the record headers of a file.
func recordSeed(storeID, fileSeq uint64) uint32 {
	var b [16]byte
	le.PutUint64(b[:], storeID)
	le.PutUint64(b[8:], fileSeq)
	return crc32.Checksum(b[:], castagnoli)
}

// recordHeader precedes each record; records begin at multiples of 8:
//
//	 0     4        8     16       24        28        32     33     40
//	+-----+--------+-----+--------+---------+---------+------+------+
//	| crc | length | lsn | synced | fileSeq | bodyCRC | kind | zero |
//	+-----+--------+-----+--------+---------+---------+------+------+
//
// crc is CRC32C over bytes [4, 40), seeded by recordSeed. length counts the
// payload after the header, without padding. lsn numbers the records of the
// log; synced is the highest lsn known to be durable when this record was
// written (R12). fileSeq holds the low 32 bits, to reject foreign records quickly.
// bodyCRC is CRC32C over the payload except the bytes of commands, which
// their entry headers cover: each byte is checksummed once.
type recordHeader struct {
	length  uint32
	lsn     uint64
	synced  uint64
	fileSeq uint32
	bodyCRC uint32
	kind    recordKind
}

func (h *recordHeader) encode(b []byte, seed uint32) {
	_ = b[recordHeaderBytes-1]
	le.PutUint32(b[4:], h.length)
	le.PutUint64(b[8:], h.lsn)
	le.PutUint64(b[16:], h.synced)
	le.PutUint32(b[24:], h.fileSeq)
	le.PutUint32(b[28:], h.bodyCRC)
	clear(b[32:recordHeaderBytes])
	b[32] = byte(h.kind)
	le.PutUint32(b, crc32.Update(seed, castagnoli, b[4:recordHeaderBytes]))
}

func decodeRecordHeader(b []byte, seed uint32) (recordHeader, error) {
	_ = b[recordHeaderBytes-1]
	if crc32.Update(seed, castagnoli, b[4:recordHeaderBytes]) != le.Uint32(b) {
		if isZero(b[:recordHeaderBytes]) {
			return recordHeader{}, errNoRecord
		}
		return recordHeader{}, errBadHeader
	}
	return recordHeader{
		length:  le.Uint32(b[4:]),
		lsn:     le.Uint64(b[8:]),
		synced:  le.Uint64(b[16:]),
		fileSeq: le.Uint32(b[24:]),
		bodyCRC: le.Uint32(b[28:]),
		kind:    recordKind(b[32]),
	}, nil
}

// paddedSize is the space in the file of a record with that payload length.
func paddedSize(length int64) int64 {
	return (recordHeaderBytes + length + recordAlign - 1) &^ (recordAlign - 1)
}

func isZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
