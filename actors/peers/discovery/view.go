package discovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"chronik/cluster/gossip"
)

// State is a node's liveness.
type State uint8

// The states of a node.
const (
	// Alive: gossip sees it.
	Alive State = iota
	// Gone: it stopped answering. It may be behind a partition.
	Gone
	// Left: it announced its shutdown.
	Left
	// Remembered: known from the peers file and not seen since the start.
	Remembered
	states
)

// String returns the state in lower case.
func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Gone:
		return "gone"
	case Left:
		return "left"
	case Remembered:
		return "remembered"
	default:
		return fmt.Sprintf("state(%d)", uint8(s))
	}
}

// Entry is one node of a [View].
type Entry struct {
	gossip.Node
	GossipAddr string // host:port
	State      State
	LastSeen   time.Time // time of its last event, which can be long ago even if it is Alive
	Self       bool
}

// View is an immutable snapshot of the cluster's nodes.
type View struct {
	Version uint64  // rises with each view of this process
	Nodes   []Entry // by name; this node is among them
	// hidden are the Raft addresses of nodes that are left out, by name, as long as this
	// node has no cluster.
	hidden map[string]string
}

// Find returns the node of that name.
func (v *View) Find(name string) (Entry, bool) {
	i, ok := slices.BinarySearchFunc(v.Nodes, name, func(e Entry, n string) int { return strings.Compare(e.Name, n) })
	if !ok {
		return Entry{}, false
	}
	return v.Nodes[i], true
}

// Alive returns the number of live nodes, including this one.
func (v *View) Alive() int {
	n := 0
	for i := range v.Nodes {
		if v.Nodes[i].State == Alive {
			n++
		}
	}
	return n
}

// Self returns this node.
func (v *View) Self() Entry {
	i := slices.IndexFunc(v.Nodes, func(e Entry) bool { return e.Self })
	return v.Nodes[i]
}
