package replica

import (
	"encoding/binary"
	"fmt"
)

// sessions records which proposals of each process were applied. A proposal with an unknown outcome
// can then be repeated under the same id and takes effect once (Raft thesis 6.3). It is replicated
// state: the same entries give the same results on every replica.
type sessions struct {
	byOrigin map[uint64]*session
}

const (
	// sessionWindow is how far a process's oldest unresolved proposal may lag its newest. Older
	// ones count as applied.
	sessionWindow = 128
	// maxSessions bounds the number of tracked processes. The one that has been idle longest is
	// assumed to have exited and is evicted.
	maxSessions = 256
)

// session tracks one process. Bit i of applied is set if proposal last-i was applied.
type session struct {
	last    uint64
	applied [sessionWindow / 64]uint64
	index   uint64 // of the entry that changed it last
}

func newSessions() *sessions { return &sessions{byOrigin: make(map[uint64]*session)} }

// first records that the entry at index applies proposal id of origin. It returns false if the
// proposal was applied before.
func (s *sessions) first(origin, id, index uint64) bool {
	x := s.byOrigin[origin]
	if x == nil {
		s.makeRoom()
		x = &session{last: id}
		s.byOrigin[origin] = x
	}
	if id > x.last {
		x.shift(id - x.last)
		x.last = id
	}
	age := x.last - id
	if age >= sessionWindow || x.applied[age/64]>>(age%64)&1 == 1 {
		return false
	}
	x.applied[age/64] |= 1 << (age % 64)
	x.index = index
	return true
}

func (x *session) shift(n uint64) {
	for ; n >= 64; n -= 64 {
		x.applied[1], x.applied[0] = x.applied[0], 0
		if x.applied == [2]uint64{} {
			return
		}
	}
	x.applied[1] = x.applied[1]<<n | x.applied[0]>>(64-n)
	x.applied[0] <<= n
}

func (s *sessions) makeRoom() {
	if len(s.byOrigin) < maxSessions {
		return
	}
	var oldest uint64
	for origin, x := range s.byOrigin {
		// Entries have distinct indexes, so map order does not affect the result.
		if o := s.byOrigin[oldest]; o == nil || x.index < o.index {
			oldest = origin
		}
	}
	delete(s.byOrigin, oldest)
}

// sessionBytes is the size of one encoded session:
//
//	0            8            16            24            32            40
//	+------------+------------+-------------+-------------+-------------+
//	| origin u64 | last u64   | applied u64 | applied u64 | index u64   |
//	+------------+------------+-------------+-------------+-------------+
//
// The record is a version byte, 1, and the sessions one after the other in any
// order. Integers are little-endian.
const sessionBytes = 40

const sessionsVersion = 1

func (s *sessions) encode() []byte {
	dst := append(make([]byte, 0, 1+len(s.byOrigin)*sessionBytes), sessionsVersion)
	for origin, x := range s.byOrigin {
		for _, v := range []uint64{origin, x.last, x.applied[0], x.applied[1], x.index} {
			dst = binary.LittleEndian.AppendUint64(dst, v)
		}
	}
	return dst
}

func decodeSessions(b []byte) (*sessions, error) {
	s := newSessions()
	if len(b) == 0 || b[0] != sessionsVersion || (len(b)-1)%sessionBytes != 0 || len(b) > 1+maxSessions*sessionBytes {
		return nil, fmt.Errorf("proposal sessions record of %d bytes is malformed or not version %d", len(b), sessionsVersion)
	}
	for b = b[1:]; len(b) > 0; b = b[sessionBytes:] {
		u64 := func(at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }
		s.byOrigin[u64(0)] = &session{last: u64(8), applied: [2]uint64{u64(16), u64(24)}, index: u64(32)}
	}
	return s, nil
}
