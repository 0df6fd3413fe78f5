package wal

import (
	"fmt"
	"hash/crc32"
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// inlineCommandBytes is the size up to which a command is copied after its header: a separate
// element of the write vector costs more than the copy.
const inlineCommandBytes = 256

// request is a list of records from one caller. All are durable before done receives the result.
// The caller encodes them; the writer only fills in the record headers. Requests are reused, unless
// the store failed while the writer still held one.
type request struct {
	recs  []pendingRecord
	buf   []byte   // everything but large commands
	iov   [][]byte // parts of buf and commands, in file order
	start int      // where in buf the part not yet in iov begins
	crc   uint32   // running bodyCRC of the record being encoded
	bytes int64    // space needed in the file
	done  chan error

	nextFile bool // start a new file before these records
}

// pendingRecord is one encoded record of a request.
type pendingRecord struct {
	kind    recordKind
	rep     *replica
	entries []pb.Entry  // of an update; aliases Raft's memory until done receives
	small   smallRecord // state, snapshot and bootstrap to publish
	header  recordHeader
	iovFrom int // the record is iov[iovFrom:iovTo]; its header is at the beginning
	iovTo   int
	size    int64  // in the file, with header and padding
	first   uint32 // where in the record the first entry begins
	// relocated marks an update that repeats entries which the log holds
	// already: only their positions change.
	relocated bool

	file *walFile // where the writer put it
	off  int64
}

func newRequest() *request { return &request{done: make(chan error, 1)} }

// reset makes the request empty, without references to Raft's memory.
func (r *request) reset() {
	clear(r.recs)
	clear(r.iov)
	r.recs, r.iov, r.buf = r.recs[:0], r.iov[:0], r.buf[:0]
	r.start, r.bytes = 0, 0
}

// reserve grows buf before the first record is encoded: parts of it go into
// iov, so it must not move afterwards.
func (r *request) reserve(n int) { r.buf = slices.Grow(r.buf, n) }

// updateBufferSize is what addUpdate needs at most in buf.
func updateBufferSize(entries []pb.Entry, snapshotLen int) int {
	n := recordHeaderBytes + updateFixed + stateBytes + snapshotLen + recordAlign
	for i := range entries {
		n += entryHeaderBytes
		if len(entries[i].Cmd) <= inlineCommandBytes {
			n += len(entries[i].Cmd)
		}
	}
	return n
}

// addUpdate encodes one Raft update. state is written if it is not empty.
func (r *request) addUpdate(rep *replica, state pb.State, snapshot []byte, entries []pb.Entry) error {
	rec := r.begin(kindUpdate, rep)
	rec.entries = entries
	rec.small = smallRecord{shard: rep.shardID, replica: rep.replicaID, state: state, snapshot: snapshot}
	h := updateHeader{
		shard: rep.shardID, replica: rep.replicaID,
		count: uint32(len(entries)), snapshotLen: uint32(len(snapshot)),
	}
	if !pb.IsEmptyState(state) {
		h.flags |= flagState
	}
	if len(snapshot) > 0 {
		h.flags |= flagSnapshot
	}
	rec.small.flags = h.flags
	from := len(r.buf)
	r.buf = h.append(r.buf)
	if h.flags&flagState != 0 {
		r.buf = appendState(r.buf, state)
	}
	r.buf = append(r.buf, snapshot...)
	r.sum(from)
	length := int64(len(r.buf) - from)
	rec.first = uint32(recordHeaderBytes + length)
	for i := range entries {
		length += entryHeaderBytes + int64(len(entries[i].Cmd))
		if length > MaxRecordBytes {
			return fmt.Errorf("save %d entries of shard %d replica %d: %w", len(entries), rep.shardID, rep.replicaID, ErrTooLarge)
		}
		r.addEntry(&entries[i])
	}
	r.finish(rec, length)
	return nil
}

func (r *request) addEntry(e *pb.Entry) {
	from := len(r.buf)
	r.buf = appendEntryHeader(r.buf, e)
	r.sum(from)
	if len(e.Cmd) <= inlineCommandBytes {
		r.buf = append(r.buf, e.Cmd...)
		return
	}
	r.cut()
	r.iov = append(r.iov, e.Cmd)
}

// addSmall encodes a record about one replica.
func (r *request) addSmall(kind recordKind, rep *replica, s smallRecord) {
	r.reserve(recordHeaderBytes + s.size() + recordAlign)
	rec := r.begin(kind, rep)
	rec.small = s
	from := len(r.buf)
	r.buf = s.append(r.buf)
	r.sum(from)
	r.finish(rec, int64(len(r.buf)-from))
}

// addControl encodes a record about the log itself.
func (r *request) addControl(kind recordKind, c control) {
	r.reserve(recordHeaderBytes + controlBytes + recordAlign)
	rec := r.begin(kind, nil)
	from := len(r.buf)
	r.buf = c.append(r.buf)
	r.sum(from)
	r.finish(rec, int64(len(r.buf)-from))
}

func (r *request) begin(kind recordKind, rep *replica) *pendingRecord {
	r.recs = append(r.recs, pendingRecord{kind: kind, rep: rep, iovFrom: len(r.iov)})
	r.start, r.crc = len(r.buf), 0
	r.buf = append(r.buf, make([]byte, recordHeaderBytes)...)
	return &r.recs[len(r.recs)-1]
}

// sum adds buf[from:] to the body's checksum.
func (r *request) sum(from int) { r.crc = crc32.Update(r.crc, castagnoli, r.buf[from:]) }

// cut moves what was encoded since the last cut into iov.
func (r *request) cut() {
	if r.start < len(r.buf) {
		r.iov = append(r.iov, r.buf[r.start:len(r.buf):len(r.buf)])
		r.start = len(r.buf)
	}
}

func (r *request) finish(rec *pendingRecord, length int64) {
	rec.size = paddedSize(length)
	for range rec.size - recordHeaderBytes - length {
		r.buf = append(r.buf, 0)
	}
	r.cut()
	rec.header = recordHeader{length: uint32(length), bodyCRC: r.crc, kind: rec.kind}
	rec.iovTo = len(r.iov)
	r.bytes += rec.size
}
