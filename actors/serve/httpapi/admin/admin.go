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

	"chronik/protocol/adminapi"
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
	Cluster func(ctx context.Context) (*adminapi.Cluster, error)
	// Change takes the next steps of a change.
	Change func(ctx context.Context, c adminapi.Change) (*adminapi.Progress, error)
	// CanStop checks whether a node can be stopped. An error is answered with status
	// 503, a [adminapi.Refusal] with 409.
	CanStop func(ctx context.Context, q adminapi.StopQuery) (*adminapi.StopCheck, error)
	// Invite creates an invitation with the given lifetime.
	Invite func(life time.Duration) (*adminapi.Invitation, error)
	// Rotation returns the progress of all nodes in replacing the bundle.
	Rotation func(ctx context.Context) (*adminapi.Rotation, error)
	// Policies shows and changes the access policy.
	Policies Policies
	// Chaos returns the fault injector, or why it is unavailable. If Chaos is nil,
	// fault injection is disabled.
	Chaos func() (Chaos, error)
	// Diagnosis says what is wrong with the node and the shards that it leads. An
	// error is answered with status 503.
	Diagnosis func() (*adminapi.Diagnosis, error)
	// Overview shows the cluster at a glance. An error is answered with status 503.
	Overview func(ctx context.Context) (*adminapi.Overview, error)
	// Topics lists the topics.
	Topics func(ctx context.Context) ([]adminapi.Topic, error)
	// Compare compares the replicas of a partition, as far as that goes in one
	// request.
	Compare func(ctx context.Context, q adminapi.CompareQuery) (*adminapi.Comparison, error)
	// Names are the host names under which the node is asked, besides those that only it
	// can have; see isOwnName. Requests under others are answered with status 403.
	Names []string
	// Access authenticates and authorizes requests. The zero value allows all of them.
	Access Access
	// ConnsMax is the largest number of open connections. Default 512.
	ConnsMax int
}

// Server serves the admin endpoints.
type Server struct {
	http *http.Server
	ln   net.Listener
}

// New creates a server for an open listener. The table in routes.go lists its endpoints.
//
// Errors are returned as {"error": "a sentence"}. Changes require the content type
// application/json, so that other web sites cannot submit them from a browser.
func New(opts Options, ln net.Listener) *Server {
	return &Server{ln: limit(ln, cmp.Or(opts.ConnsMax, defaultConnsMax), &opts.Access), http: &http.Server{
		Handler:     newHandler(api{opts}.routes(), &opts.Access, opts.Names),
		ConnContext: withConn, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
	}}
}

// Serve serves until Close.
func (s *Server) Serve() error {
	if err := s.http.Serve(s.ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close shuts the server down. Requests in flight may finish until ctx is done.
func (s *Server) Close(ctx context.Context) error { return s.http.Shutdown(ctx) }

// state answers {"ready": true} or {"ready": false, "reasons": [...]}.
func state(name string, problems, degraded func() []string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		hidden := hiddenFrom(r)
		reasons := hidden.texts(problems())
		body := map[string]any{name: len(reasons) == 0}
		if degraded != nil {
			if details := degraded(); len(details) > 0 {
				body["degraded"] = hidden.texts(details)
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
