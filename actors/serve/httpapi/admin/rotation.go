package admin

import "net/http"

func (a api) rotation(w http.ResponseWriter, r *http.Request) {
	status, err := a.opts.Rotation(r.Context())
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, status)
}

// CloseConnections closes all open connections, with their requests in flight. Clients must
// connect and authenticate again.
func (s *Server) CloseConnections() {
	l := s.ln.(*limited)
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.open {
		c.Conn.Close() // its handler then removes it
	}
}
