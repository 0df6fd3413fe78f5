// Package coretest builds nodes that are not running, for unit tests of their components.
package coretest

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

// Peers is a fixed gossip view of peers that cannot be called.
type Peers struct {
	core.Peers
	Nodes     []discovery.Entry // by name
	Strangers []string
}

// View implements core.Peers.
func (p *Peers) View() *discovery.View { return &discovery.View{Nodes: p.Nodes} }

// Stranger implements core.Peers.
func (p *Peers) Stranger(name string) string {
	if slices.Contains(p.Strangers, name) {
		return "theirs"
	}
	return ""
}

// Ports returns ports with real clocks and goroutines and the given peers.
func Ports(peers *Peers) core.Ports {
	return core.Ports{
		Work: runtime.Goroutines{}, Peers: peers, Machine: runtime.RealClock(), Boot: func() (string, time.Duration) { return "", 0 },
		Random: func([]byte) {}, Metrics: prometheus.NewRegistry(), Ended: func(error) {},
	}
}

// Second makes n node 2 of a two-node cluster, with first in its gossip view.
func Second(t *testing.T, n *core.Node, first gossip.Node) {
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}}})
	n.Image.Store(m.Image())
	n.SetMembership(&datadir.Identity{ClusterID: "c", NodeID: 2, MetaReplica: 2})
	n.Peers = &Peers{Nodes: []discovery.Entry{{Node: first}}}
}
