// Package cluster_test tests clusters of in-process nodes: bootstrap, membership, leadership,
// reassignment, feature levels and the admin API.
package cluster_test

import (
	"testing"

	"chronik/actors/broker/brokertest"
)

func TestMain(m *testing.M) { brokertest.Main(m) }
