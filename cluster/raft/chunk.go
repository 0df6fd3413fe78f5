package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// A chunk frame carries a piece of a snapshot on LaneSnapshot. Numbers are
// unsigned varints:
//
//	| version 2 | deployment id, 8 bytes big endian | stream | shard | to | from | index | term | on-disk index | chunk |
//	| flags 1 | total | [first: membership] | data … |
//
//	stream  the sender's number for this snapshot, unique over its restarts
//	chunk   counts from 0 without a gap
//	flags   bit 0: first, bit 1: last, bit 2: abandoned, nothing follows
//	total   about how many bytes will come in all, 0 if unknown
//	data    a block in Dragonboat's snapshot format, with its checksum; none in a last or abandoned one
//
// A membership:
//
//	| change id | n | (replica | length | node name) × n voters | n | the same × n non-voters | n | removed replica × n |
//
// An answer frame goes the other way on LaneUrgent:
//
//	| version 3 | deployment id, 8 bytes big endian | stream | chunks taken | flags 1 | held … |
//
//	flags  bit 0: the stream is refused, more of it is pointless
//	held   in the answer to the first chunk: what the receiver has already,
//	       in the words of its state machine
const (
	chunkVersion  = 2
	answerVersion = 3

	chunkFirst   = 1
	chunkLast    = 2
	chunkAbandon = 4

	answerRefused = 1

	// blockBytes is the payload of one chunk from Dragonboat's writer. A checksum follows it, and
	// in the first chunk a header precedes it.
	blockBytes          = 2 << 20
	blockChecksumBytes  = 4
	snapshotHeaderBytes = 1024
	maxChunkBytes       = snapshotHeaderBytes + blockBytes + blockChecksumBytes

	// maxMembers bounds the lists in a membership.
	maxMembers = 1 << 16
)

// chunk is a decoded chunk frame.
type chunk struct {
	stream, shard, to, from  uint64
	index, term, onDiskIndex uint64
	id                       uint64
	flags                    byte
	total                    uint64
	members                  pb.Membership // of the first chunk
	data                     []byte
}

func (c *chunk) first() bool   { return c.flags&chunkFirst != 0 }
func (c *chunk) last() bool    { return c.flags&chunkLast != 0 }
func (c *chunk) abandon() bool { return c.flags&chunkAbandon != 0 }

func appendFrameHeader(dst []byte, version byte, deployment uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, version), deployment)
}

// frame encodes a chunk; the frame refers to its data.
func (c *chunk) frame(deployment uint64) Frame {
	head := appendFrameHeader(make([]byte, 0, 256), chunkVersion, deployment)
	for _, v := range [...]uint64{c.stream, c.shard, c.to, c.from, c.index, c.term, c.onDiskIndex, c.id} {
		head = binary.AppendUvarint(head, v)
	}
	head = binary.AppendUvarint(append(head, c.flags), c.total)
	if c.first() {
		head = appendMembership(head, &c.members)
	}
	f := Frame{Lane: LaneSnapshot, Bufs: [][]byte{head}}
	if len(c.data) > 0 {
		f.Bufs = append(f.Bufs, c.data)
	}
	return f
}

func appendMembership(dst []byte, m *pb.Membership) []byte {
	dst = binary.AppendUvarint(dst, m.ConfigChangeId)
	for _, list := range [...]map[uint64]string{m.Addresses, m.NonVotings} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, id := range slices.Sorted(maps.Keys(list)) {
			dst = binary.AppendUvarint(dst, id)
			dst = binary.AppendUvarint(dst, uint64(len(list[id])))
			dst = append(dst, list[id]...)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(m.Removed)))
	for _, id := range slices.Sorted(maps.Keys(m.Removed)) {
		dst = binary.AppendUvarint(dst, id)
	}
	return dst
}

// decodeChunk parses the body of a chunk frame and runs the checks that need no other state. The
// chunk's data aliases body.
func decodeChunk(body []byte) (*chunk, error) {
	r := reader{rest: body}
	c := &chunk{}
	for _, v := range [...]*uint64{&c.stream, &c.shard, &c.to, &c.from, &c.index, &c.term, &c.onDiskIndex, &c.id} {
		*v = r.uvarint()
		r.bad = r.bad || *v >= numberLimit
	}
	c.flags, c.total = r.byte(), r.uvarint()
	r.bad = r.bad || c.total >= numberLimit
	if c.first() && !r.bad {
		c.members = r.membership()
	}
	c.data = r.rest
	if r.bad || c.flags&^(chunkFirst|chunkLast|chunkAbandon) != 0 {
		return nil, fmt.Errorf("%w: snapshot chunk", errFrame)
	}
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("%w: chunk %d of the snapshot of shard %d at index %d: %w", ErrViolation, c.id, c.shard, c.index, err)
	}
	return c, nil
}

func (r *reader) membership() pb.Membership {
	m := pb.Membership{ConfigChangeId: r.uvarint()}
	for _, list := range [...]*map[uint64]string{&m.Addresses, &m.NonVotings} {
		n := r.count(2)
		*list = make(map[uint64]string, n)
		for range n {
			id := r.uvarint()
			size := r.uvarint()
			if r.bad || size > uint64(len(r.rest)) {
				r.bad = true
				return m
			}
			(*list)[id] = string(r.rest[:size])
			r.rest = r.rest[size:]
		}
		r.bad = r.bad || len(*list) != n
	}
	n := r.count(1)
	m.Removed = make(map[uint64]bool, n)
	for range n {
		m.Removed[r.uvarint()] = true
	}
	r.bad = r.bad || len(m.Removed) != n
	return m
}

// count reads the length of a list whose elements take at least size bytes.
func (r *reader) count(size int) int {
	n := r.uvarint()
	if r.bad || n > maxMembers || n > uint64(len(r.rest)/size) {
		r.bad = true
		return 0
	}
	return int(n)
}

// check rejects chunks that a correct sender never writes and that would make Dragonboat panic,
// immediately or later through its log.
func (c *chunk) check() error {
	switch {
	case c.stream == 0 || c.shard == 0 || c.to == 0 || c.from == 0 || c.to == c.from:
		return fmt.Errorf("stream %d from replica %d to %d", c.stream, c.from, c.to)
	case c.abandon():
		if c.flags != chunkAbandon || len(c.data) > 0 {
			return fmt.Errorf("abandoned with %d bytes, flags %d", len(c.data), c.flags)
		}
		return nil
	case c.index == 0 || c.term == 0 || c.onDiskIndex > c.index:
		return fmt.Errorf("of term %d, on-disk index %d", c.term, c.onDiskIndex)
	case c.first() != (c.id == 0) || c.last() && c.first():
		return fmt.Errorf("with flags %d", c.flags)
	case c.last() != (len(c.data) == 0) || len(c.data) > maxChunkBytes:
		return fmt.Errorf("with flags %d and %d bytes", c.flags, len(c.data))
	}
	if c.first() {
		if err := c.checkMembers(); err != nil {
			return err
		}
		_, err := streamID(c.data)
		return err
	}
	return nil
}

func (c *chunk) checkMembers() error {
	m := &c.members
	if m.ConfigChangeId == 0 || m.ConfigChangeId >= numberLimit {
		return fmt.Errorf("membership of change %d", m.ConfigChangeId)
	}
	for _, list := range [...]map[uint64]string{m.Addresses, m.NonVotings} {
		for id, node := range list {
			if id == 0 || !validName(node) || m.Removed[id] {
				return fmt.Errorf("member %d at %q", id, node)
			}
		}
	}
	for id := range m.NonVotings {
		if _, twice := m.Addresses[id]; twice {
			return fmt.Errorf("duplicate member %d", id)
		}
	}
	_, voter := m.Addresses[c.to]
	if _, ok := m.NonVotings[c.to]; !ok && !voter {
		return fmt.Errorf("replica %d is not a member", c.to)
	}
	if _, ok := m.Addresses[c.from]; !ok {
		return fmt.Errorf("sender %d is not a voter", c.from)
	}
	return nil
}

// chunkOf converts a chunk from Dragonboat's stream writer. Only streams of on-disk state machines
// are supported: one file, named after its index.
func chunkOf(p *pb.Chunk, stream uint64) (*chunk, error) {
	c := &chunk{
		stream: stream, shard: p.ShardID, to: p.ReplicaID, from: p.From,
		index: p.Index, term: p.Term, onDiskIndex: p.OnDiskIndex, id: p.ChunkId, data: p.Data,
	}
	if p.ChunkCount == pb.LastChunkCount {
		c.flags |= chunkLast
	}
	if p.ChunkId == 0 {
		c.flags |= chunkFirst
		c.members = p.Membership
	}
	if p.HasFileInfo || p.Witness || p.Filepath != chunkFile(p.Index) || p.FileChunkId != p.ChunkId || len(p.Membership.Witnesses) > 0 {
		return nil, fmt.Errorf("raft: chunk %d of shard %d is not part of a stream", p.ChunkId, p.ShardID)
	}
	return c, c.check()
}

// chunkFile is the name that Dragonboat gives a snapshot's file.
func chunkFile(index uint64) string { return fmt.Sprintf("snapshot-%016X.gbsnap", index) }

// dragonboat converts the chunk back to Dragonboat's type.
func (c *chunk) dragonboat(deployment uint64) pb.Chunk {
	p := pb.Chunk{
		ShardID: c.shard, ReplicaID: c.to, From: c.from, ChunkId: c.id, FileChunkId: c.id,
		ChunkSize: uint64(len(c.data)), Data: c.data, Index: c.index, Term: c.term, OnDiskIndex: c.onDiskIndex,
		Membership: c.members, Filepath: chunkFile(c.index), DeploymentId: deployment, BinVer: raftio.TransportBinVersion,
	}
	if c.last() {
		p.ChunkCount, p.FileChunkCount = pb.LastChunkCount, pb.LastChunkCount
	}
	return p
}

// A first chunk's data begins with Dragonboat's header, an empty session
// table, and the preamble with which [onDisk.SaveSnapshot] begins:
//
//	 0               1024         1040      1048      1056      1064     1064+n
//	+---------------+------------+---------+---------+---------+--------+---------------------+
//	| header        | 4096, 0    | magic   | stream  | n       | 0 …    | the state machine's |
//	+---------------+------------+---------+---------+---------+--------+---------------------+
//
// The numbers are 64 bits, little-endian. The n bytes of padding fill the first
// chunk, so that it goes before the rest is written: what the receiver answers
// to it may change the rest.
const (
	preambleMagic = "CHRNSTRM"
	preambleBytes = 24
)

var emptySessions = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, 4096), 0)

func appendPreamble(dst []byte, stream uint64, padding int) []byte {
	dst = binary.LittleEndian.AppendUint64(append(dst, preambleMagic...), stream)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(padding))
	return append(dst, make([]byte, padding)...)
}

// skipPreamble reads up to where the state machine's part begins.
func skipPreamble(r io.Reader) error {
	var b [preambleBytes]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return fmt.Errorf("preamble: %w", err)
	}
	padding := binary.LittleEndian.Uint64(b[16:])
	if string(b[:len(preambleMagic)]) != preambleMagic || padding > blockBytes {
		return errors.New("it has no preamble")
	}
	if _, err := io.CopyN(io.Discard, r, int64(padding)); err != nil {
		return fmt.Errorf("padding: %w", err)
	}
	return nil
}

// streamID returns the stream number from the preamble of a first chunk. It validates everything
// before the preamble, because Dragonboat panics on an invalid header.
func streamID(data []byte) (uint64, error) {
	if len(data) < snapshotHeaderBytes+len(emptySessions)+preambleBytes {
		return 0, fmt.Errorf("first block of %d bytes", len(data))
	}
	if err := checkSnapshotHeader(data[:snapshotHeaderBytes]); err != nil {
		return 0, err
	}
	rest, ok := bytes.CutPrefix(data[snapshotHeaderBytes:], emptySessions)
	if !ok {
		return 0, fmt.Errorf("client sessions in a snapshot")
	}
	if rest, ok = bytes.CutPrefix(rest, []byte(preambleMagic)); !ok {
		return 0, fmt.Errorf("snapshot without a preamble")
	}
	return binary.LittleEndian.Uint64(rest), nil
}

// checkSnapshotHeader accepts the one kind of header that Dragonboat's stream
// writer makes:
//
//	 0        8            8+n   12+n   1024
//	+--------+------------+-----+------+
//	| n u64  | protobuf   | crc |  0   |
//	+--------+------------+-----+------+
func checkSnapshotHeader(b []byte) error {
	n := binary.LittleEndian.Uint64(b)
	if n > uint64(len(b)-12) {
		return fmt.Errorf("snapshot header of %d bytes", n)
	}
	raw, sum := b[8:8+n], b[8+n:12+n]
	if crc32.ChecksumIEEE(raw) != binary.BigEndian.Uint32(sum) {
		return fmt.Errorf("snapshot header with a wrong checksum")
	}
	var h pb.SnapshotHeader
	if err := h.Unmarshal(raw); err != nil {
		return fmt.Errorf("snapshot header: %w", err)
	}
	if h.Version != 2 || h.ChecksumType != pb.CRC32IEEE || h.CompressionType != pb.NoCompression {
		return fmt.Errorf("snapshot of version %d, checksum type %d, compression %d", h.Version, h.ChecksumType, h.CompressionType)
	}
	return nil
}

// answer is a decoded answer frame.
type answer struct {
	stream, taken uint64
	refused       bool
	held          []byte
}

func (a answer) frame(deployment uint64) Frame {
	b := appendFrameHeader(make([]byte, 0, 32), answerVersion, deployment)
	b = binary.AppendUvarint(binary.AppendUvarint(b, a.stream), a.taken)
	flags := byte(0)
	if a.refused {
		flags = answerRefused
	}
	return Frame{Lane: LaneUrgent, Bufs: [][]byte{append(append(b, flags), a.held...)}}
}

func decodeAnswer(body []byte) (answer, error) {
	r := reader{rest: body}
	a := answer{stream: r.uvarint(), taken: r.uvarint()}
	flags := r.byte()
	a.refused = flags&answerRefused != 0
	if len(r.rest) > 0 {
		a.held = r.rest
	}
	if r.bad || flags&^answerRefused != 0 || a.stream == 0 {
		return answer{}, fmt.Errorf("%w: snapshot answer", errFrame)
	}
	return a, nil
}
