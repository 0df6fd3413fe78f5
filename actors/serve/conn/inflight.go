package conn

import (
	"net"
	"time"

	"chronik/protocol"
)

// Unanswered is a connection's oldest request without a response.
type Unanswered struct {
	API      protocol.APIKey
	Since    time.Time // when it arrived, or when its predecessor was answered
	ClientID string
	Client   net.Addr
}

// InFlight returns the budget that the server's requests have claimed, and the requests that have
// been waiting since before the given time.
func (s *Server) InFlight(before time.Time) (claimed int64, late []Unanswered) {
	s.mu.Lock()
	defer s.mu.Unlock()
	claimed = s.lent.Load()
	for _, conns := range []map[*Conn]struct{}{s.conns, s.leaving} {
		for c := range conns {
			now := c.outbox.snapshot()
			claimed += now.claimed + c.reading.Load()
			if now.waits && now.first.Since.Before(before) {
				now.first.Client = c.RemoteAddr()
				late = append(late, now.first)
			}
		}
	}
	return claimed, late
}
