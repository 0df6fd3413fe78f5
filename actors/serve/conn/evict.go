package conn

import (
	"slices"
	"time"
)

// spares are idle connections that may be evicted. Scanning many connections delays new clients, so
// one scan collects several.
type spares struct {
	idle []spare // the longest idle one last
	next time.Time
}

type spare struct {
	conn  *Conn
	since time.Time
}

const (
	// sparesMax is how many connections one scan collects.
	sparesMax = 64
	// lookShare limits unsuccessful scans to this fraction of the time.
	lookShare = 10
	// lookPauseMax bounds how long clients are rejected although a connection could be evicted.
	lookPauseMax = 100 * time.Millisecond
)

// replaceIdle frees a slot if the server is full. It closes the connections of disconnected
// clients, or else the longest idle one, whose client reconnects when it needs to. Only Serve calls
// it.
func (s *Server) replaceIdle() {
	if !s.isFull() {
		return
	}
	c := s.spares.take(s)
	if now := time.Now(); c == nil && !now.Before(s.spares.next) {
		if !s.findSpares(now) { // all are in use, and an immediate rescan would find the same
			s.spares.next = time.Now().Add(min(lookShare*time.Since(now), lookPauseMax))
		}
		if s.isFull() {
			c = s.spares.take(s)
		}
	}
	if c != nil {
		s.metrics.crowdedOut.Inc()
		c.lost(errReplaced)
	}
}

func (s *Server) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) >= s.opts.ConnsMax
}

// take returns the connection that has been idle for the longest time, nil if none is known.
func (p *spares) take(s *Server) *Conn {
	for len(p.idle) > 0 {
		last := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		s.mu.Lock()
		_, open := s.conns[last.conn]
		s.mu.Unlock()
		if idle, since := last.conn.idle(); open && idle && since.Equal(last.since) {
			return last.conn
		}
	}
	return nil
}

// findSpares scans all connections. It closes those whose client has disconnected and records the
// longest idle ones. It returns false if it found neither.
func (s *Server) findSpares(now time.Time) (some bool) {
	s.mu.Lock()
	all := make([]*Conn, 0, len(s.conns))
	for c := range s.conns {
		all = append(all, c)
	}
	s.mu.Unlock()
	found := s.spares.idle[:0]
	for _, c := range all {
		idle, since := c.idle()
		switch {
		case !idle && c.disconnected():
			c.lost(errGone)
			some = true
		case idle && now.Sub(since) > s.opts.SpareIdle:
			found = append(found, spare{c, since})
		}
	}
	slices.SortFunc(found, func(a, b spare) int { return b.since.Compare(a.since) })
	s.spares.idle = slices.Clone(found[max(0, len(found)-sparesMax):])
	return some || len(found) > 0
}
