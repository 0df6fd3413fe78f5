// Package inspect gives package brokertest access to the unexported parts of a broker, so that
// the public API of package broker needs no test hooks.
package inspect

import (
	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/node"
	"chronik/actors/serve/conn"
)

// Parts are the parts of a broker that tests use.
type Parts struct {
	Node    *node.Node
	Budget  *conn.Budget // request memory
	Metrics prometheus.Gatherer
}

// Broker returns the parts of a *broker.Broker. Package broker sets it during initialization.
// The parameter is untyped because that package imports this one.
var Broker func(b any) Parts
