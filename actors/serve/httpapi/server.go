// Package httpapi is the node's HTTP server. It serves a table of routes and enforces what each
// [Route] declares: permission, body limit and auditing. It also limits open connections and
// rejects requests from other web sites. Subpackages such as admin provide the routes.
package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
)

// Options configure a [Server].
type Options struct {
	// Routes are the only endpoints of the server.
	Routes []Route
	// Names are the public host names of the node. Requests for any other public name get status
	// 403; see isOwnName.
	Names []string
	// Access authenticates and authorizes requests. The zero value allows all of them.
	Access Access
	// ConnsMax is the maximum number of open connections. Default 512.
	ConnsMax int
}

// Server serves routes on a listener.
type Server struct {
	http *http.Server
	ln   *limited
}

// New creates a server for an open listener.
func New(opts Options, ln net.Listener) *Server {
	return &Server{ln: limit(ln, cmp.Or(opts.ConnsMax, defaultConnsMax), &opts.Access), http: &http.Server{
		Handler:     NewHandler(opts.Routes, &opts.Access, opts.Names),
		ConnContext: withConn, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
	}}
}

// NewHandler returns the handler of a [Server]: routes, each behind the checks that it declares.
func NewHandler(routes []Route, access *Access, names []string) http.Handler {
	mux := http.NewServeMux()
	for i := range routes {
		rt := &routes[i]
		mux.Handle(rt.Method+" "+rt.Path, guarded(access.protect(rt), names, rt.Permission == Public))
	}
	// The responses 404 and 405 are for authorized callers only.
	unknown := guarded(access.protect(&Route{Permission: Describe, Handler: Raw("", mux.ServeHTTP)}), names, false)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern == "" {
			unknown.ServeHTTP(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// Serve handles requests until Close is called.
func (s *Server) Serve() error {
	if err := s.http.Serve(s.ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close shuts the server down. Requests in flight may finish until ctx is done.
func (s *Server) Close(ctx context.Context) error { return s.http.Shutdown(ctx) }

// CloseConnections closes all open connections, with their requests in flight. Clients must
// connect and authenticate again.
func (s *Server) CloseConnections() {
	s.ln.mu.Lock()
	defer s.ln.mu.Unlock()
	for c := range s.ln.open {
		c.Conn.Close() // its handler then removes it
	}
}
