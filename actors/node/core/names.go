package core

import (
	"cmp"
	"net"
	"strconv"

	"chronik/cluster/metafsm"
)

// People call a node by the name that they have given it, or by the address of its first
// listener. The logical name in Raft's memberships is another thing: it belongs to the data
// directory.

// LabelOf returns what people call a node.
func LabelOf(n *metafsm.Broker) string {
	if n.Label == "" && len(n.Listeners) > 0 {
		return HostPort(n.Listeners[0])
	}
	return n.Label
}

// Called returns what people call this node.
func (n *Node) Called() string { return cmp.Or(n.Label, HostPort(n.Listeners[0])) }

// HostPort returns a listener's address.
func HostPort(l metafsm.Listener) string { return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))) }
