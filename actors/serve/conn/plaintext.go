package conn

// IsPlaintext reports whether the connection's listener has neither TLS nor SASL.
func (c *Conn) IsPlaintext() bool { return c.srv.opts.TLS == nil && !c.srv.opts.Login }
