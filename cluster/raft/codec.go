package raft

import (
	"encoding/binary"
	"errors"
	"fmt"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal"
)

// A frame of Raft messages; chunk.go has the other kinds:
//
//	| version 1 | deployment id, 8 bytes big endian | message | message | …
//
// A message; every number behind the flags is an unsigned varint:
//
//	| type 1 | flags 1 | shard | to | from | term | log term | log index | commit | hint | hint high | n | entry × n |
//
//	flags  bit 0: reject; the others are 0
//
// An entry. Its index is not sent: entries of a Replicate follow on the
// message's log index without a gap, those of a Propose have none yet.
//
//	| type 1 | term | key | client | series | responded to | length | command |
//
// If responded to brings a checksum along (wal.SumCommand), a frame whose command does
// not match it is refused.
const (
	frameVersion     = 1
	frameHeaderBytes = 9
	flagReject       = 1
	// minEntryBytes and minMessageBytes are the sizes of the shortest encodings. They bound the
	// memory that a count in a frame can make the decoder allocate.
	minEntryBytes   = 7
	minMessageBytes = 12
	// frameTargetBytes is the size at which a frame is flushed; a longer Replicate is split. It
	// bounds the memory that one retained entry pins at the receiver, and keeps frames small
	// relative to a lane's window.
	frameTargetBytes = 1 << 20
	// frameMaxBytes limits a frame that holds more than one entry. Links accept little more than
	// the largest entry, so such an entry is sent alone.
	frameMaxBytes = 32 << 20
	// copyBelow is the command length below which copying is cheaper than a separate buffer in the
	// vectored write.
	copyBelow = 1 << 10
	// numberLimit bounds terms, indexes and ids, so that sums cannot overflow.
	numberLimit = 1 << 62
)

// errFrame marks frames that do not parse.
var errFrame = errors.New("raft: malformed frame")

// frameEncoder gathers messages for one lane into frames.
type frameEncoder struct {
	deployment uint64
	lane       Lane
	bufs       [][]byte
	head       []byte // append-only; bufs references its earlier parts
	cut        int    // head[cut:] is not in bufs yet
	bytes      int    // of bufs
}

func (e *frameEncoder) begin() {
	e.head = make([]byte, 0, 512)
	e.head = append(e.head, frameVersion)
	e.head = binary.BigEndian.AppendUint64(e.head, e.deployment)
	e.bufs, e.cut, e.bytes = nil, 0, 0
}

// size returns the bytes of the frame so far.
func (e *frameEncoder) size() int { return e.bytes + len(e.head) - e.cut }

// flush emits the frame under construction, if there is one.
func (e *frameEncoder) flush(emit func(Frame) bool) bool {
	if e.head == nil {
		return true
	}
	e.seal()
	f := Frame{Lane: e.lane, Bufs: e.bufs}
	e.head, e.bufs, e.cut, e.bytes = nil, nil, 0, 0
	return emit(f)
}

// seal moves head[cut:] into bufs. Bytes that bufs references are never written again, because head
// is only appended to.
func (e *frameEncoder) seal() {
	if e.cut == len(e.head) {
		return
	}
	b := e.head[e.cut:len(e.head):len(e.head)]
	e.bufs = append(e.bufs, b)
	e.bytes += len(b)
	e.cut = len(e.head)
}

// add encodes a message, in several parts if it is a long Replicate. It returns false if a frame
// was rejected, and then skips the rest of the message.
func (e *frameEncoder) add(m *pb.Message, emit func(Frame) bool) bool {
	part := *m
	for {
		n, bytes := fit(m.Entries)
		if e.size()+bytes > frameMaxBytes && !e.flush(emit) {
			return false
		}
		part.Entries = m.Entries[:n]
		if e.head == nil {
			e.begin()
		}
		e.message(&part)
		if e.size() >= frameTargetBytes && !e.flush(emit) {
			return false
		}
		if n == len(m.Entries) {
			return true
		}
		last := m.Entries[n-1]
		part.LogIndex, part.LogTerm = last.Index, last.Term
		m.Entries = m.Entries[n:]
	}
}

// fit returns the number of entries for one message and the size of their commands. It takes
// entries until frameTargetBytes is reached, and at least one.
func fit(entries []pb.Entry) (n, bytes int) {
	for n < len(entries) && bytes < frameTargetBytes {
		size := len(entries[n].Cmd)
		if n > 0 && bytes+size > frameMaxBytes {
			break
		}
		bytes += size
		n++
	}
	return n, bytes
}

func (e *frameEncoder) message(m *pb.Message) {
	flags := byte(0)
	if m.Reject {
		flags = flagReject
	}
	e.head = append(e.head, byte(m.Type), flags)
	for _, v := range [...]uint64{
		m.ShardID, m.To, m.From, m.Term, m.LogTerm, m.LogIndex, m.Commit, m.Hint, m.HintHigh, uint64(len(m.Entries)),
	} {
		e.head = binary.AppendUvarint(e.head, v)
	}
	for i := range m.Entries {
		e.entry(&m.Entries[i])
	}
}

func (e *frameEncoder) entry(n *pb.Entry) {
	e.head = append(e.head, byte(n.Type))
	for _, v := range [...]uint64{n.Term, n.Key, n.ClientID, n.SeriesID, n.RespondedTo, uint64(len(n.Cmd))} {
		e.head = binary.AppendUvarint(e.head, v)
	}
	if len(n.Cmd) < copyBelow {
		e.head = append(e.head, n.Cmd...)
		return
	}
	e.seal()
	e.bufs = append(e.bufs, n.Cmd)
	e.bytes += len(n.Cmd)
}

// splitFrame checks the header that all frames have.
func splitFrame(frame []byte, deployment uint64) (version byte, body []byte, err error) {
	if len(frame) < frameHeaderBytes || frame[0] < frameVersion || frame[0] > answerVersion {
		return 0, nil, fmt.Errorf("%w: %d bytes, no header of a known version", errFrame, len(frame))
	}
	if id := binary.BigEndian.Uint64(frame[1:]); id != deployment {
		return 0, nil, fmt.Errorf("raft: frame has deployment id %d, this node has %d", id, deployment)
	}
	return frame[0], frame[frameHeaderBytes:], nil
}

// decodeMessages parses the body of a message frame. The returned commands alias body.
func decodeMessages(body []byte) ([]pb.Message, error) {
	r := reader{rest: body}
	var out []pb.Message
	for len(r.rest) > 0 {
		m := r.message()
		if r.bad {
			return nil, fmt.Errorf("%w: message %d, %d bytes before the end", errFrame, len(out), len(r.rest))
		}
		out = append(out, m)
	}
	return out, nil
}

// reader consumes values from the front of a frame. The first missing value sets bad.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) byte() byte {
	if len(r.rest) == 0 {
		r.bad = true
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) message() pb.Message {
	if len(r.rest) < minMessageBytes {
		r.bad = true
		return pb.Message{}
	}
	m := pb.Message{Type: pb.MessageType(r.byte())}
	flags := r.byte()
	m.Reject = flags&flagReject != 0
	r.bad = r.bad || flags&^flagReject != 0
	for _, v := range [...]*uint64{
		&m.ShardID, &m.To, &m.From, &m.Term, &m.LogTerm, &m.LogIndex, &m.Commit, &m.Hint, &m.HintHigh,
	} {
		*v = r.uvarint()
	}
	n := r.uvarint()
	if r.bad || n > uint64(len(r.rest)/minEntryBytes) || m.LogIndex >= numberLimit {
		r.bad = true
		return m
	}
	if n == 0 {
		return m
	}
	m.Entries = make([]pb.Entry, n)
	for i := range m.Entries {
		e := &m.Entries[i]
		r.entry(e)
		if m.Type == pb.Replicate {
			e.Index = m.LogIndex + 1 + uint64(i)
		}
	}
	return m
}

func (r *reader) entry(e *pb.Entry) {
	e.Type = pb.EntryType(r.byte())
	for _, v := range [...]*uint64{&e.Term, &e.Key, &e.ClientID, &e.SeriesID, &e.RespondedTo} {
		*v = r.uvarint()
	}
	n := r.uvarint()
	if r.bad || n > uint64(len(r.rest)) {
		r.bad = true
		return
	}
	if n > 0 {
		e.Cmd = r.rest[:n:n]
	}
	r.rest = r.rest[n:]
	r.bad = !wal.IsIntact(e)
}
