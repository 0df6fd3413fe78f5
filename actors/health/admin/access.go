package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
)

// Access controls who may use the admin API. The probes /ready, /serving and /health are always
// open, also without TLS: they reveal nothing sensitive, and load balancers need them.
type Access struct {
	// TLS encrypts; nil: nothing is.
	TLS *tls.Config
	// User returns whose request it is; nil: everybody is let in, and may do everything.
	// [ErrLogin] asks for credentials, any other error says why nobody can log in now.
	User func(r *http.Request) (string, error)
	// Allowed tells if a user may look, or change something.
	Allowed func(user string, r *http.Request, change bool) bool
	// Done is told of each request that was refused or that changes something, with its
	// status and what was read of its body. nil: nobody is.
	Done func(r *http.Request, user string, status int, body string)
}

// ErrLogin is why a request without good credentials is refused. It does not tell whether the
// user exists.
var ErrLogin = errors.New("a user's name and password are needed here, or a certificate")

// isOpen reports whether a request is a probe, which needs no credentials.
func isOpen(r *http.Request) bool {
	return r.URL.Path == "/ready" || r.URL.Path == "/serving" || r.URL.Path == "/health"
}

// checked lets those requests pass that may.
func (a *Access) checked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, _ := r.Context().Value(connKey{}).(*conn)
		if c != nil {
			r.TLS = c.state()
		}
		change := r.Method != http.MethodGet && r.Method != http.MethodHead
		user := ""
		refuse := func(status int, reason string) {
			a.done(r, user, status, "")
			answer(w, status, failure{reason})
		}
		switch {
		case isOpen(r):
			next.ServeHTTP(w, r)
			return
		case a.TLS != nil && r.TLS == nil:
			refuse(http.StatusForbidden, "this address is encrypted: ask with https, or --tls")
			return
		case a.User != nil:
			var err error
			user, err = a.User(r)
			if errors.Is(err, ErrLogin) {
				w.Header().Set("WWW-Authenticate", `Basic realm="chronik", charset="UTF-8"`)
				refuse(http.StatusUnauthorized, err.Error())
				return
			}
			if err != nil {
				refuse(http.StatusServiceUnavailable, err.Error())
				return
			}
			if !a.Allowed(user, r, change) {
				operation := "DESCRIBE"
				if change {
					operation = "ALTER"
				}
				refuse(http.StatusForbidden, "user "+user+" may not: this needs "+operation+" on the cluster")
				return
			}
		}
		if !change {
			next.ServeHTTP(w, r)
			return
		}
		told := &outcome{ResponseWriter: w, status: http.StatusOK}
		var body strings.Builder
		r.Body = struct {
			io.Reader
			io.Closer
		}{io.TeeReader(io.LimitReader(r.Body, requestBytesMax+1), &body), r.Body}
		next.ServeHTTP(told, r)
		a.done(r, user, told.status, body.String())
	})
}

func (a *Access) done(r *http.Request, user string, status int, body string) {
	if a.Done != nil {
		a.Done(r, user, status, body)
	}
}

// outcome notes the status of an answer.
type outcome struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (o *outcome) WriteHeader(status int) {
	o.status = status
	o.ResponseWriter.WriteHeader(status)
}

// connKey is where a request's context has its connection.
type connKey struct{}

func withConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, nc)
}
