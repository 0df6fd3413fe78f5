package core

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"chronik/actors/control/formation"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
)

// Self is what a node tells its cluster of itself.
type Self struct {
	Name      string // in Raft's memberships; it belongs to the data directory
	Label     string // what people have called it, if anything
	BootEpoch uint64 // the number of its start
	Listeners []metafsm.Listener
	Rack      string
	MaxLevel  uint32
}

// Identity is the node's name and its membership in a cluster.
type Identity struct {
	Self
	// Place is nil until the membership is durable. Peers must not learn of it earlier.
	Place atomic.Pointer[formation.Membership]
	id    atomic.Int32
}

// SetMembership has the node be what its data directory says.
func (i *Identity) SetMembership(id *datadir.Identity) {
	i.id.Store(id.NodeID)
	i.Place.Store(id.Place())
}

// ID returns the node's broker id, which it has before it hosts anything; 0 until then.
func (i *Identity) ID() int32 { return i.id.Load() }

// ClusterID returns the id of its cluster, empty if it is in none.
func (i *Identity) ClusterID() string {
	if place := i.Place.Load(); place != nil {
		return place.ClusterID
	}
	return ""
}

// MetaReplica returns the id of its replica of the metadata. It is in a cluster.
func (i *Identity) MetaReplica() uint64 { return i.Place.Load().MetaReplica }

// DisplayName returns what people call this node.
func (i *Identity) DisplayName() string { return cmp.Or(i.Label, HostPort(i.Listeners[0])) }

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

// PeerName is [metafsm.Image.NodeName] for an internal name. It returns that name if image, which may be nil, does
// not have the node.
func PeerName(image *metafsm.Image, name string) string {
	if image == nil || image.BrokerByName(name) == nil {
		return name
	}
	return image.NodeName(image.BrokerByName(name).ID)
}

// HostPort returns a listener's address.
func HostPort(l metafsm.Listener) string { return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))) }

// RecoveryAdvice says how to go on after the loss of a majority, as the end of a sentence.
func (i *Identity) RecoveryAdvice(dataDir string) string {
	self := fmt.Sprint(i.ID())
	if i.Label != "" {
		self += " (" + i.Label + ")"
	}
	return fmt.Sprintf("only if the missing nodes are permanently lost, stop node %s, run %s and start it again; acknowledged writes that never reached it are lost",
		self, recoverCommand(dataDir))
}

// recoverCommand returns the command line as a shell takes it.
func recoverCommand(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if strings.ContainsFunc(dir, func(r rune) bool { return !strings.ContainsRune(plainRunes, r) }) {
		dir = "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
	}
	return "chronik doctor recover-shard --all --data-dir " + dir
}

// plainRunes need no quotes.
const plainRunes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+,:=@"
