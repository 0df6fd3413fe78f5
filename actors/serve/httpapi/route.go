package httpapi

import (
	"net/http"
	"slices"
	"strings"
)

// Route is one endpoint. The server and the generated reference both read it.
type Route struct {
	Method string
	Path   string // a pattern of [http.ServeMux]
	// Summary is one line for the reference. Description adds details and may be empty.
	Summary, Description string
	// Params are the wildcards of Path and the query parameters.
	Params     []Param
	Permission Permission
	// BodyBytesMax limits the request body. Zero allows none.
	BodyBytesMax int64
	Audit        Auditing
	// NoStore forbids caching of the response, because it holds a secret.
	NoStore bool
	// Available rejects an authorized request before its body is read. It may be nil.
	Available func() error
	// Handler serves the request and carries the request and response types.
	Handler Handler
	// Errors describes the error statuses that are specific to the route.
	Errors map[int]string
}

// Param is a parameter in the path or the query. The handler parses it.
type Param struct {
	Name        string
	Type        string // string, integer or boolean
	Description string
	Required    bool // always true for a wildcard of the path
	// Values restricts a wildcard of the path. Any other value gets status 404.
	Values []string
}

// Permission is what a caller needs for a route. The zero value rejects every caller.
type Permission uint8

const (
	// Public routes need neither credentials nor TLS.
	Public Permission = iota + 1
	// Describe routes need DESCRIBE on the cluster.
	Describe
	// Alter routes need ALTER on the cluster.
	Alter
)

// Auditing is what [Access.Done] receives of a route. Rejected requests are always reported.
type Auditing uint8

const (
	// AuditRejections reports nothing else. It is for routes that change nothing.
	AuditRejections Auditing = iota
	// AuditRequest reports each request without its body, which may hold secrets.
	AuditRequest
	// AuditBody reports each request with its body.
	AuditBody
)

// InPath reports whether a parameter is a wildcard of the route's path.
func (rt *Route) InPath(p Param) bool { return strings.Contains(rt.Path, "{"+p.Name+"}") }

// serve handles an authorized request.
func (rt *Route) serve(w http.ResponseWriter, r *http.Request) {
	for _, p := range rt.Params {
		if value := r.PathValue(p.Name); p.Values != nil && rt.InPath(p) && !slices.Contains(p.Values, value) {
			writeError(w, Errorf(http.StatusNotFound, "there is no %s %q: use one of %s", p.Name, value, strings.Join(p.Values, ", ")))
			return
		}
	}
	if rt.Available != nil {
		if err := rt.Available(); err != nil {
			writeError(w, err)
			return
		}
	}
	if rt.NoStore {
		w.Header().Set("Cache-Control", "no-store")
	}
	rt.Handler.Serve(w, r)
}
