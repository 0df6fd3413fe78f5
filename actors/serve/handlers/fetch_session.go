package handlers

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/conn"
	"chronik/actors/serve/notes"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/protocol"
	"chronik/wal/partlog"
)

// Fetch sessions (KIP-227) let a consumer name its partitions once and then exchange only changes.
//
// A session belongs to its connection, so it needs no lock, cache or eviction. A client that
// reconnects receives FETCH_SESSION_ID_NOT_FOUND and starts a new session, which the protocol
// requires it to support.

// sessionsPerConn bounds the sessions of a connection. A further one replaces the oldest.
const sessionsPerConn = 4

// sessionIDs allocates session ids that are unique on this node.
type sessionIDs struct{ last atomic.Int32 }

func (s *sessionIDs) next() int32 {
	for {
		if id := s.last.Add(1) & 0x7fffffff; id != 0 {
			return id
		}
	}
}

// session is a set of partitions in the order in which they are read.
type session struct {
	id          int32 // 0: not kept, every fetch is full
	epoch       int32 // of the next incremental fetch
	byID        bool  // its topics are named by id
	incremental bool  // the current fetch returns only changes
	parts       []*sessionPartition
	free        []*sessionPartition
	index       map[partitionKey]*sessionPartition // only for kept sessions
	rotate      int                                // where the next fetch begins
	lastRead    *sessionPartition                  // the last partition with data in this fetch
	passedOver  *sessionPartition                  // the first whose next batch did not fit this fetch
}

type partitionKey struct {
	name  string
	id    metafsm.TopicID
	index int32
}

// sessionPartition is what a client requests of a partition, and what it was last sent.
type sessionPartition struct {
	name        []byte // aliases the request in a fetch without a session
	id          metafsm.TopicID
	index       int32
	maxBytes    int32
	leaderEpoch int32
	lastEpoch   int32
	offset      int64

	sentHigh, sentStart int64
	forgotten           bool

	handle *partition.Handle // of the read in progress, nil if it failed
	seen   int64             // high watermark that was read up to
}

func (p *sessionPartition) sameTopic(t *protocol.FetchTopicResponse) bool {
	return p.id == t.ID && bytes.Equal(p.name, t.Name)
}

func (p *sessionPartition) want(q *protocol.FetchPartition) {
	p.maxBytes, p.leaderEpoch, p.lastEpoch, p.offset = q.MaxBytes, q.CurrentLeaderEpoch, q.LastFetchedEpoch, q.FetchOffset
}

// connSessions are the sessions of one connection.
type connSessions struct{ list []*session }

// local is the handler's per-connection state.
type local struct {
	sessions connSessions
	topics   topicPermissions
	meter    *meter        // nil until the cluster has quotas
	reader   *notes.Reader // nil before the first note
}

func localOf(c *conn.Conn) *local {
	s, ok := c.Local.(*local)
	if !ok {
		s = new(local)
		c.Local = s
	}
	return s
}

func (s *connSessions) find(id int32) *session {
	for _, x := range s.list {
		if x.id == id {
			return x
		}
	}
	return nil
}

func (s *connSessions) remove(id int32) {
	for i, x := range s.list {
		if x.id == id {
			s.list = append(s.list[:i], s.list[i+1:]...)
			return
		}
	}
}

func (s *connSessions) add(x *session) {
	if len(s.list) == sessionsPerConn {
		s.list = append(s.list[:0], s.list[1:]...)
	}
	s.list = append(s.list, x)
}

// topicIDFrom is the version that names topics by id (KIP-516).
const topicIDFrom = 13

// Epochs of a fetch request that are not positions in a session.
const (
	epochNoSession  = -1
	epochNewSession = 0
)

// openSession returns the request's session, with the request's changes applied.
func (h *Handler) openSession(r *conn.Request, c *fetchCall) (*session, *kerr.Error) {
	q := &c.req
	all := &localOf(r.Conn).sessions
	switch {
	case q.SessionEpoch == epochNoSession || q.SessionEpoch == epochNewSession && q.SessionID == 0 && q.Version < 7:
		all.remove(q.SessionID)
		c.oneShot.clear()
		c.oneShot.fill(q)
		return &c.oneShot, nil
	case q.SessionEpoch == epochNewSession:
		all.remove(q.SessionID)
		s := &session{id: h.sessions.next(), epoch: 1, byID: q.Version >= topicIDFrom, index: make(map[partitionKey]*sessionPartition)}
		s.update(q)
		s.incremental = false
		all.add(s)
		return s, nil
	}
	s := all.find(q.SessionID)
	switch {
	case s == nil:
		return nil, kerr.FetchSessionIDNotFound
	case s.epoch != q.SessionEpoch:
		return nil, kerr.InvalidFetchSessionEpoch
	case s.byID != (q.Version >= topicIDFrom):
		return nil, kerr.FetchSessionTopicIDError
	}
	s.epoch++
	if s.epoch <= 0 {
		s.epoch = 1
	}
	s.incremental = true
	s.update(q)
	return s, nil
}

func (s *session) clear() {
	for _, p := range s.parts {
		*p = sessionPartition{}
	}
	s.free = append(s.free, s.parts...)
	clear(s.parts)
	s.parts = s.parts[:0]
}

// fill takes the partitions of a request without copying their names.
func (s *session) fill(q *protocol.FetchRequest) {
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			p := s.take()
			p.name, p.id, p.index = t.Name, t.ID, t.Partitions[j].Index
			p.want(&t.Partitions[j])
			s.parts = append(s.parts, p)
		}
	}
}

func (s *session) take() *sessionPartition {
	if n := len(s.free); n > 0 {
		p := s.free[n-1]
		s.free = s.free[:n-1]
		return p
	}
	return new(sessionPartition)
}

// update adds, changes and forgets partitions of a kept session.
func (s *session) update(q *protocol.FetchRequest) {
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			key := partitionKey{string(t.Name), t.ID, t.Partitions[j].Index}
			p := s.index[key]
			if p == nil {
				p = &sessionPartition{id: t.ID, index: key.index, sentHigh: -1, sentStart: -1}
				if t.Name != nil {
					p.name = []byte(key.name)
				}
				s.index[key] = p
				s.parts = append(s.parts, p)
			}
			p.want(&t.Partitions[j])
		}
	}
	if len(q.Forgotten) > 0 {
		s.forget(q.Forgotten)
	}
}

// forget removes partitions without changing where the next fetch starts. Clients forget a
// partition that they have just received until they have consumed its records.
func (s *session) forget(topics []protocol.ForgottenTopic) {
	for i := range topics {
		f := &topics[i]
		for _, index := range f.Partitions {
			key := partitionKey{string(f.Name), f.ID, index}
			if p := s.index[key]; p != nil {
				p.forgotten = true
				delete(s.index, key)
			}
		}
	}
	kept, next := s.parts[:0], s.rotate
	for i, p := range s.parts {
		switch {
		case !p.forgotten:
			kept = append(kept, p)
		case i < s.rotate:
			next--
		}
	}
	clear(s.parts[len(kept):])
	s.parts, s.rotate = kept, next
}

// order appends the partitions in read order. A kept session starts after the last partition that
// had data, so that the byte limit does not starve later ones. If a partition was skipped, it
// starts there instead: only the first partition may exceed the limits.
func (s *session) order(dst []*sessionPartition) []*sessionPartition {
	if s.rotate >= len(s.parts) {
		s.rotate = 0
	}
	s.lastRead, s.passedOver = nil, nil
	dst = append(dst, s.parts[s.rotate:]...)
	return append(dst, s.parts[:s.rotate]...)
}

// include reports whether a partition belongs in the response, and records what is sent.
func (s *session) include(p *sessionPartition, out *protocol.FetchPartitionResponse, read *partlog.Read) bool {
	if s.id == 0 {
		return true
	}
	switch {
	case read.Bytes > 0:
		s.lastRead = p
	case read.Cut && s.passedOver == nil:
		s.passedOver = p
	}
	changed := read.Bytes > 0 || out.ErrorCode != 0 || out.DivergingEpoch != nil || out.PreferredReadReplica >= 0 ||
		out.HighWatermark != p.sentHigh || out.LogStartOffset != p.sentStart
	p.sentHigh, p.sentStart = out.HighWatermark, out.LogStartOffset
	if out.ErrorCode != 0 {
		p.sentHigh = -1 // repeat it until the client reacts
	}
	return changed || !s.incremental
}

func (s *session) answered() {
	switch {
	case s.passedOver != nil:
		s.rotate = slices.Index(s.parts, s.passedOver)
	case s.lastRead != nil:
		s.rotate = slices.Index(s.parts, s.lastRead) + 1
	}
}
