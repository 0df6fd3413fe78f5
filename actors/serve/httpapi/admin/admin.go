// Package admin provides the routes of the admin API: probes, metrics, cluster status and
// changes, fault injection, profiles and the status page. The table is in routes.go, the JSON
// types are in protocol/adminapi, and package httpapi serves them.
package admin

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/health/why"
	"chronik/protocol/adminapi"
)

// Options are the functions of the node that the routes call. An [adminapi.Refusal] results in
// status 409, and any other error in 503.
type Options struct {
	// Ready returns why the node is not ready, or nothing if it serves Kafka clients and has
	// caught up.
	Ready func() []string
	// Serving returns why the node does not serve Kafka clients, or nothing if it does.
	Serving func() []string
	// Degraded returns what does not work although the node serves clients. It may be nil.
	Degraded func() []string
	// Health returns the problems of the process.
	Health   func() []string
	Gatherer prometheus.Gatherer
	// Cluster describes the cluster.
	Cluster func(ctx context.Context) (*adminapi.Cluster, error)
	// Change takes the next steps of a cluster change.
	Change func(ctx context.Context, c adminapi.Change) (*adminapi.Progress, error)
	// CanStop checks whether a node can be stopped.
	CanStop func(ctx context.Context, q adminapi.StopQuery) (*adminapi.StopCheck, error)
	// Invite creates an invitation with the given lifetime.
	Invite func(life time.Duration) (*adminapi.Invitation, error)
	// Rotation returns the progress of all nodes in replacing the bundle.
	Rotation func(ctx context.Context) (*adminapi.Rotation, error)
	// Policies shows and changes the access policy.
	Policies Policies
	// Chaos returns the fault injector, or why it is unavailable. If Chaos is nil, fault
	// injection is disabled.
	Chaos func() (Chaos, error)
	// Diagnosis returns the findings for the node and the shards that it leads.
	Diagnosis func() (*adminapi.Diagnosis, error)
	// PeerDiagnosis requests the diagnosis of another node over the peer link.
	PeerDiagnosis func(ctx context.Context, node int32) (*adminapi.Diagnosis, error)
	// Overview returns the status, findings and load of the whole cluster.
	Overview func(ctx context.Context) (*adminapi.Overview, error)
	// Group returns what its coordinator knows about a consumer group. GroupFacts adds the facts of
	// all other nodes.
	Group, GroupFacts func(ctx context.Context, group string) (*why.Facts, error)
	// Topics lists the topics.
	Topics func(ctx context.Context) ([]adminapi.Topic, error)
	// Compare compares the next range of a partition's replicas.
	Compare func(ctx context.Context, q adminapi.CompareQuery) (*adminapi.Comparison, error)
}

// Policies shows and changes the access policy.
type Policies interface {
	Policy() (*adminapi.AccessPolicy, error)
	ChangePolicy(ctx context.Context, c *adminapi.PolicyChange) (*adminapi.AccessPolicy, error)
}

// api holds the handlers.
type api struct{ opts Options }
