package admin

import "net/http"

// Rotation is the progress of all nodes in replacing the cluster's bundle.
type Rotation struct {
	Nodes []RotationNode `json:"nodes"` // by id
	// FirstUser is false if the cluster had users before it got a bundle. The bundle's first user
	// does not exist then, and a rotation changes no password.
	FirstUser bool `json:"first_user"`
}

// PhaseUnknown is the phase of a node that did not respond.
const PhaseUnknown = "unknown"

// RotationNode is one node's part of a [Rotation]. Bundles are named by the fingerprint of their CA.
type RotationNode struct {
	ID     int32  `json:"id"`
	Label  string `json:"label"`
	Bundle string `json:"bundle"`
	Next   string `json:"next,omitempty"` // the bundle that replaces it
	// Phase is none, trust-both, use-new, drop-old or unknown.
	Phase string `json:"phase"`
	// Problem is why the node cannot proceed, or why its phase is unknown.
	Problem string `json:"problem,omitempty"`
	// NotRotated are the flags that name the operator's own certificates and keys.
	NotRotated []string `json:"not_rotated,omitempty"`
}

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
