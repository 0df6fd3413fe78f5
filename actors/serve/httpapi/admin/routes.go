package admin

import (
	"net/http"
	"net/http/pprof" //nolint:gosec // it is served only through the route table
)

// permission is what a caller needs for a route. The zero value rejects every caller.
type permission uint8

const (
	// public routes need neither credentials nor TLS.
	public permission = iota + 1
	// describe routes need DESCRIBE on the cluster.
	describe
	// alter routes need ALTER on the cluster.
	alter
)

// auditing is what [Access.Done] receives of a route. Rejected requests are always reported.
type auditing uint8

const (
	// auditRejections reports nothing else. It is for routes that change nothing.
	auditRejections auditing = iota
	// auditRequest reports each request without its body, which may hold secrets.
	auditRequest
	// auditBody reports each request with its body.
	auditBody
)

const (
	// noBody is the body limit of routes that read none.
	noBody = 0
	// requestBytesMax is the body limit of the other routes.
	requestBytesMax = 64 << 10
)

// route is one endpoint of the admin API.
type route struct {
	method       string
	path         string // a pattern of [http.ServeMux]
	permission   permission
	bodyBytesMax int64
	audit        auditing
	serve        http.HandlerFunc
}

// routes returns all endpoints. The server has no others.
func (a api) routes() []route {
	const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete
	return []route{
		// Probes return 200, or 503 with the reasons.
		{get, "/ready", public, noBody, auditRejections, state("ready", a.opts.Ready, a.opts.Degraded)},
		{get, "/serving", public, noBody, auditRejections, state("serving", a.opts.Serving, a.opts.Degraded)},
		{get, "/health", public, noBody, auditRejections, state("healthy", a.opts.Health, nil)},

		{get, "/{$}", describe, noBody, auditRejections, a.page},
		{get, "/metrics", describe, noBody, auditRejections, a.metrics},
		{get, "/api/v1/cluster", describe, noBody, auditRejections, a.cluster},
		{get, "/api/v1/cluster/can-stop", describe, noBody, auditRejections, a.canStop},
		{get, "/api/v1/doctor", describe, noBody, auditRejections, a.doctor},
		{get, "/api/v1/overview", describe, noBody, auditRejections, a.overview},
		{get, "/api/v1/topics", describe, noBody, auditRejections, a.topics},
		{get, "/api/v1/compare", describe, noBody, auditRejections, a.compare},
		{post, "/api/v1/cluster/{action}", alter, requestBytesMax, auditBody, a.change},
		{post, "/api/v1/invitations", alter, requestBytesMax, auditBody, a.invite},
		{get, "/api/v1/rotation", describe, noBody, auditRejections, a.rotation},
		{get, "/api/v1/policy", describe, noBody, auditRejections, a.policy},
		{post, "/api/v1/policy", alter, requestBytesMax, auditBody, a.changePolicy},

		// A node without --chaos responds to these with 403.
		{get, "/api/v1/chaos", describe, noBody, auditRejections, a.withChaos(chaosStatus)},
		{post, "/api/v1/chaos/faults", alter, requestBytesMax, auditBody, a.withChaos(injectFault)},
		{del, "/api/v1/chaos/faults", alter, noBody, auditRequest, a.withChaos(clearFaults)},
		{del, "/api/v1/chaos/faults/{id}", alter, noBody, auditRequest, a.withChaos(clearFault)},

		// Profiles expose the internals of the process and slow it down.
		{get, "/debug/pprof/", alter, noBody, auditRejections, pprof.Index},
		{get, "/debug/pprof/cmdline", alter, noBody, auditRejections, commandLine},
		{get, "/debug/pprof/profile", alter, noBody, auditRejections, pprof.Profile},
		{get, "/debug/pprof/trace", alter, noBody, auditRejections, pprof.Trace},
		{get, "/debug/pprof/symbol", alter, noBody, auditRejections, pprof.Symbol},
		{post, "/debug/pprof/symbol", alter, requestBytesMax, auditRejections, pprof.Symbol},
	}
}

// newHandler serves routes, each behind the checks that it declares.
func newHandler(routes []route, access *Access, names []string) http.Handler {
	mux := http.NewServeMux()
	for _, rt := range routes {
		mux.Handle(rt.method+" "+rt.path, guarded(access.protect(rt), names, rt.permission == public))
	}
	// The responses 404 and 405 are for authorized callers only.
	unknown := guarded(access.protect(route{permission: describe, serve: mux.ServeHTTP}), names, false)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern == "" {
			unknown.ServeHTTP(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}
