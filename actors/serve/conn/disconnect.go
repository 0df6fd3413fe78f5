package conn

// CloseAll closes all connections. The server continues to accept new ones.
func (s *Server) CloseAll(reason error) {
	s.closeWhere(reason, func(*Conn) bool { return true })
}

// CloseUser closes the connections of a SASL user, and those that have not finished
// authenticating: their exchange may have begun with the user's former password.
func (s *Server) CloseUser(user string, reason error) {
	s.closeWhere(reason, func(c *Conn) bool {
		a := c.admitted.Load()
		return s.opts.Login && (a == nil || a.user == user)
	})
}

func (s *Server) closeWhere(reason error, match func(*Conn) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if match(c) {
			c.Fail(reason)
		}
	}
}
