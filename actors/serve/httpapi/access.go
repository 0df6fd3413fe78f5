package httpapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// Access authenticates and authorizes requests. It does not apply to [Public] routes, which load
// balancers must reach without credentials or TLS.
type Access struct {
	// TLS is required for all but public routes; nil disables TLS.
	TLS *tls.Config
	// User authenticates a request; nil disables authentication and authorization.
	// [ErrLogin] results in status 401, any other error in 503.
	User func(r *http.Request) (string, error)
	// Open reports whether requests currently need neither credentials nor permissions. It may be nil.
	Open func() bool
	// Anonymous is the user of a request without credentials. If it is empty, they are required.
	Anonymous string
	// Allowed reports whether a user has DESCRIBE on the cluster, or ALTER if alter is set. If it
	// is nil, no authenticated user has either.
	Allowed func(user string, r *http.Request, alter bool) bool
	// Hidden returns the names that an authorized user must not see. It may be nil.
	Hidden func(user string, r *http.Request) Hidden
	// Permissions returns the permissions of an authorized user. If it is nil, the user has no others.
	Permissions func(user string, r *http.Request) Permissions
	// CertificateRejected receives each TLS handshake that fails for its client certificate. It
	// may be nil.
	CertificateRejected func(from net.Addr, err error)
	// Track registers a connection with a verified client certificate. It calls evict if the
	// certificate is no longer accepted, until stop is called. It may be nil.
	Track func(chains [][]*x509.Certificate, evict func(error)) (stop func())
	// Done receives each rejected request and each request to an audited route, with its status
	// and, if the route declares it, the part of the body that was read. It may be nil.
	Done func(r *http.Request, user string, status int, body string)
}

// ErrLogin rejects a request without valid credentials. It does not reveal whether the user exists.
var ErrLogin = errors.New("authentication is required: send a valid user name and password, or a client certificate")

// protect enforces the permission, body limit and auditing that a route declares.
func (a *Access) protect(rt *Route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*conn); ok {
			r.TLS = c.state()
		}
		user, rejected := a.authorize(r, rt.Permission)
		if rejected != nil {
			if rejected.status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Basic realm="chronik", charset="UTF-8"`)
			}
			a.done(r, user, rejected.status, "")
			writeError(w, rejected)
			return
		}
		r = a.hide(r, user, rt.Permission)
		r.Body = http.MaxBytesReader(w, r.Body, rt.BodyBytesMax)
		if rt.Audit == AuditRejections {
			rt.serve(w, r)
			return
		}
		var body strings.Builder
		if rt.Audit == AuditBody {
			r.Body = struct {
				io.Reader
				io.Closer
			}{io.TeeReader(r.Body, &body), r.Body}
		}
		result := &outcome{ResponseWriter: w, status: http.StatusOK}
		rt.serve(result, r)
		a.done(r.WithContext(context.WithValue(r.Context(), handledKey{}, true)), user, result.status, body.String())
	})
}

// authorize returns the user of a request, and a rejection unless the user has the permission.
func (a *Access) authorize(r *http.Request, needed Permission) (string, *Error) {
	operation := "DESCRIBE"
	switch needed {
	case Public:
		return "", nil
	case Describe:
	case Alter:
		operation = "ALTER"
	default:
		return "", &Error{status: http.StatusForbidden, Message: "this route declares no permission and is disabled: report this as a bug"}
	}
	if a.TLS != nil && r.TLS == nil {
		return "", &Error{status: http.StatusForbidden, Message: "this admin API accepts only encrypted requests: use https, or --tls"}
	}
	if a.isOpen() {
		return "", nil
	}
	if a.Anonymous != "" && r.Header.Get("Authorization") == "" && a.Allowed != nil && a.Allowed(a.Anonymous, r, needed == Alter) {
		return a.Anonymous, nil
	}
	user, err := a.User(r)
	switch {
	case errors.Is(err, ErrLogin):
		return user, &Error{status: http.StatusUnauthorized, Message: err.Error()}
	case err != nil:
		return user, &Error{status: http.StatusServiceUnavailable, Message: err.Error()}
	case a.Allowed == nil || !a.Allowed(user, r, needed == Alter):
		return user, &Error{status: http.StatusForbidden, Message: fmt.Sprintf(
			"user %s is not authorized: this needs %s on the cluster, which `chronik acl add` grants", user, operation)}
	}
	return user, nil
}

func (a *Access) isOpen() bool { return a.User == nil || a.Open != nil && a.Open() }

type handledKey struct{}

// Handled reports whether a request that [Access.Done] receives has reached its handler. If not,
// it had no effect, whatever its status.
func Handled(r *http.Request) bool { return r.Context().Value(handledKey{}) != nil }

func (a *Access) done(r *http.Request, user string, status int, body string) {
	if a.Done != nil {
		a.Done(r, user, status, body)
	}
}

// outcome records the status of a response.
type outcome struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (o *outcome) WriteHeader(status int) {
	o.status = status
	o.ResponseWriter.WriteHeader(status)
}

// connKey is the context key of a request's connection.
type connKey struct{}

func withConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, nc)
}
