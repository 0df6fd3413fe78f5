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
	"chronik/wal/partlog"
)

// Self is what a node registers with its cluster.
type Self struct {
	Name      string // internal name in Raft memberships; stored in the data directory
	Label     string // configured name, if any
	BootEpoch uint64 // increases with every start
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

// SetMembership adopts the membership recorded in the data directory.
func (i *Identity) SetMembership(id *datadir.Identity) {
	i.id.Store(id.NodeID)
	i.Place.Store(id.Place())
}

// ID returns the node's broker id, or 0 before it has one. It is assigned before the node hosts
// anything.
func (i *Identity) ID() int32 { return i.id.Load() }

// ClusterID returns the cluster id, or "" if the node belongs to no cluster.
func (i *Identity) ClusterID() string {
	if place := i.Place.Load(); place != nil {
		return place.ClusterID
	}
	return ""
}

// MetaReplica returns the id of the node's metadata replica. The node must belong to a cluster.
func (i *Identity) MetaReplica() uint64 { return i.Place.Load().MetaReplica }

// DisplayName is [LabelOf] for this node.
func (i *Identity) DisplayName() string { return cmp.Or(i.Label, HostPort(i.Listeners[0])) }

// A node has two names. Operators see its configured name or its address. Raft memberships use the
// internal name, which belongs to the data directory.

// LabelOf returns a node's display name: its configured name, or else the address of its first
// listener.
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

// RecoveryAdvice explains how to recover from a permanent loss of quorum, as the end of a sentence.
func (i *Identity) RecoveryAdvice(dataDir string) string {
	self := fmt.Sprint(i.ID())
	if i.Label != "" {
		self += " (" + i.Label + ")"
	}
	return fmt.Sprintf("only if the missing nodes are permanently lost, stop node %s, run %s and start it again; acknowledged writes that never reached it are lost",
		self, recoverCommand(dataDir))
}

// recoverCommand returns the recovery command, quoted for a shell.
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

// OriginAt returns the origin of a chunk from a peer. Releases before feature level 3 send none;
// the peer's registration stands in for it.
func OriginAt(peer *metafsm.Broker, sent partlog.Origin) partlog.Origin {
	if sent.Node == "" {
		return partlog.Origin{Node: peer.Name, Boot: peer.BootEpoch}
	}
	return sent
}
