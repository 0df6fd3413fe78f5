// Package admin serves the node's HTTP endpoints: readiness, health, metrics,
// the state of the cluster, and changes of its nodes and leaders.
package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Options configure a [Server].
type Options struct {
	// Ready returns why the node is not ready, empty if it serves Kafka clients
	// and has caught up.
	Ready func() []string
	// Serving returns why the node does not serve Kafka clients, empty if it does.
	Serving func() []string
	// Degraded returns what does not work although the node serves clients;
	// nil means nothing ever.
	Degraded func() []string
	// Health returns what is wrong with the process, empty if nothing is.
	Health   func() []string
	Gatherer prometheus.Gatherer
	// Cluster describes the cluster. An error is answered with status 503.
	Cluster func(ctx context.Context) (*Cluster, error)
	// Change takes the next steps of a change.
	Change func(ctx context.Context, c Change) (*Progress, error)
	// CanStop checks whether a node can be stopped. An error is answered with status
	// 503, a [Refusal] with 409.
	CanStop func(ctx context.Context, q StopQuery) (*StopCheck, error)
	// Invite makes an invitation that holds for so long.
	Invite func(life time.Duration) (*Invitation, error)
	// Chaos returns what breaks the node on purpose, or why that cannot be;
	// nil: it is not allowed.
	Chaos func() (Chaos, error)
	// Diagnosis says what is wrong with the node and the shards that it leads. An
	// error is answered with status 503.
	Diagnosis func() (*Diagnosis, error)
	// Overview shows the cluster at a glance. An error is answered with status 503.
	Overview func(ctx context.Context) (*Overview, error)
	// Topics lists the topics.
	Topics func(ctx context.Context) ([]Topic, error)
	// Compare compares the replicas of a partition, as far as that goes in one
	// request.
	Compare func(ctx context.Context, q CompareQuery) (*Comparison, error)
	// Names are the host names under which the node is asked, besides those that only it
	// can have; see isOwnName. Requests under others are answered with status 403.
	Names []string
	// Access says who may ask what. The zero value lets everybody do everything.
	Access Access
	// ConnsMax is the largest number of open connections. Default 512.
	ConnsMax int
}

// Server serves the admin endpoints.
type Server struct {
	http *http.Server
	ln   net.Listener
}

// New creates a server for an open listener.
//
//	GET /ready    200 if the node serves and has caught up, 503 with the reasons
//	              if not; "degraded" names what does not work meanwhile
//	GET /serving  the same without the catch-up: 200 if Kafka clients are served
//	GET /health   200 if the process works, 503 with what is wrong if not
//	GET /metrics  Prometheus text format
//	GET /api/v1/cluster           the cluster as JSON, see Cluster
//	GET /api/v1/cluster/can-stop  whether a node can be stopped, see StopQuery
//	                              and StopCheck
//	GET /api/v1/doctor            what the node finds wrong as JSON, see Diagnosis
//	GET /api/v1/overview          all of it at a glance as JSON, see Overview
//	GET /                         the same as a page for people
//	GET /debug/pprof/             profiles of the process, see net/http/pprof
//	GET /api/v1/topics            the topics as JSON, see Topic
//	GET /api/v1/compare           the replicas of a partition compared, see
//	                              CompareQuery and Comparison
//	POST /api/v1/cluster/ACTION   a Change as JSON, answered by Progress
//	POST /api/v1/invitations      an Invite as JSON, answered by an Invitation
//	GET /api/v1/chaos             injected faults as JSON, see chaos.Status
//	POST /api/v1/chaos/faults     a chaos.Request as JSON, answered by a chaos.Fault
//	DELETE /api/v1/chaos/faults[/ID]   end one fault or all, answered by Cleared
//
// A node that does not let itself be broken answers those of chaos with 403.
//
// Apart from the first three, requests may need credentials, see Access. A refused one is answered
// with 401 or 403.
//
// The API answers errors with {"error": "a sentence"}. Changes need the content
// type application/json, which keeps web pages from asking for them. Pages that take the
// node's address for their own name are told from it by that name.
func New(opts Options, ln net.Listener) *Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ready", state("ready", opts.Ready, opts.Degraded))
	mux.HandleFunc("GET /serving", state("serving", opts.Serving, opts.Degraded))
	mux.HandleFunc("GET /health", state("healthy", opts.Health, nil))
	mux.Handle("GET /metrics", promhttp.HandlerFor(opts.Gatherer, promhttp.HandlerOpts{}))
	a := api{opts}
	mux.HandleFunc("GET /api/v1/cluster", a.cluster)
	mux.HandleFunc("GET /api/v1/cluster/can-stop", a.canStop)
	mux.HandleFunc("GET /api/v1/doctor", a.doctor)
	mux.HandleFunc("GET /api/v1/overview", a.overview)
	mux.HandleFunc("GET /{$}", a.page)
	profiles(mux)
	mux.HandleFunc("GET /api/v1/topics", a.topics)
	mux.HandleFunc("GET /api/v1/compare", a.compare)
	mux.HandleFunc("POST /api/v1/cluster/{action}", a.change)
	mux.HandleFunc("POST /api/v1/invitations", a.invite)
	a.chaosRoutes(mux)
	return &Server{ln: limit(ln, cmp.Or(opts.ConnsMax, defaultConnsMax), opts.Access.TLS), http: &http.Server{
		Handler: guarded(opts.Access.checked(mux), opts.Names), ConnContext: withConn, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
	}}
}

// Serve serves until Close.
func (s *Server) Serve() error {
	if err := s.http.Serve(s.ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close ends the server; requests under way have until ctx ends.
func (s *Server) Close(ctx context.Context) error { return s.http.Shutdown(ctx) }

// state answers {"ready": true} or {"ready": false, "reasons": [...]}.
func state(name string, problems, degraded func() []string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		reasons := problems()
		body := map[string]any{name: len(reasons) == 0}
		if degraded != nil {
			if details := degraded(); len(details) > 0 {
				body["degraded"] = details
			}
		}
		w.Header().Set("Content-Type", "application/json")
		if len(reasons) > 0 {
			body["reasons"] = reasons
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		json.NewEncoder(w).Encode(body) //nolint:errcheck // the client went away
	}
}
