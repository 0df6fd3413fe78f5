package link

import (
	"crypto/tls"
	"sync"
)

// authenticated is the set of open TLS connections.
type authenticated struct {
	mu   sync.Mutex
	open map[*socket]*tls.Conn
}

// track adds a TLS connection to the set. It closes one whose CA was dropped during its handshake.
func (n *Network) track(c *socket) {
	tc, ok := c.nc.(*tls.Conn)
	if !ok {
		return
	}
	a := &n.authenticated
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open == nil {
		a.open = make(map[*socket]*tls.Conn)
	}
	a.open[c] = tc
	n.closeIfUntrusted(c, tc)
}

func (n *Network) untrack(c *socket) {
	n.authenticated.mu.Lock()
	defer n.authenticated.mu.Unlock()
	delete(n.authenticated.open, c)
}

// CloseUntrusted closes the connections whose peer certificate [Options.TLS] no longer accepts.
// Nothing is sent over them after it returns. Peers with a valid certificate connect again.
func (n *Network) CloseUntrusted() {
	n.authenticated.mu.Lock()
	defer n.authenticated.mu.Unlock()
	for c, tc := range n.authenticated.open {
		n.closeIfUntrusted(c, tc)
	}
}

func (n *Network) closeIfUntrusted(c *socket, tc *tls.Conn) {
	if _, err := verify(tc.ConnectionState(), n.opts.TLS().RootCAs); err != nil {
		tc.NetConn().Close() // first, or closing waits for the peer to take a TLS alert
		c.close()
	}
}
