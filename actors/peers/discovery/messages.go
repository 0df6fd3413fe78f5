package discovery

import (
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
)

// What gossip reports. Seq orders them; the runtime may deliver late.
type (
	// NodeSeen is a node that is there now and was not before.
	NodeSeen struct {
		Seq    uint64
		Member gossip.Member
	}
	// NodeChanged is a node with new facts.
	NodeChanged struct {
		Seq    uint64
		Member gossip.Member
	}
	// NodeGone is a node that is not there any more.
	NodeGone struct {
		Seq     uint64
		Member  gossip.Member
		Foreign bool
	}
	peerRefused  struct{ gossip.Refused }
	nameConflict struct{ gossip.Conflict }
)

// Requests from the node's owner.
type (
	setIdentity struct {
		clusterID string
		nodeID    int32
	}
	setHealth struct{ health gossip.Health }
	forget    struct{ name string }
)

// Timers and the ends of jobs.
type (
	joinDue  struct{}
	saveDue  struct{}
	joinDone struct {
		reached int
		err     error
	}
	saveDone struct{ err error }
)

// MessageClass implements runtime.Classed.
func (*joinDone) MessageClass() runtime.Class { return runtime.Reliable }

// MessageClass implements runtime.Classed.
func (*saveDone) MessageClass() runtime.Class { return runtime.Reliable }
