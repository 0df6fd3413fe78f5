package core

import (
	"maps"
	"slices"
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
)

// SetLinked records that a peer has connected or disconnected.
func (n *Network) SetLinked(peer string, up bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.up[peer] = up
	if up {
		delete(n.lost, peer)
	} else {
		n.lost[peer] = n.work.Now()
	}
}

// IsLinked reports whether a peer is connected.
func (n *Network) IsLinked(peer string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.up[peer]
}

// Linked returns the connected peers, sorted.
func (n *Network) Linked() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.up)), func(peer string) bool { return !n.up[peer] })
}

// Unreached returns the nodes that are not connected, except those that have never started.
func (n *Replication) Unreached() (out []*metafsm.Broker) {
	for _, b := range n.Image.Load().Brokers() {
		if b.ID != n.ID() && b.BootEpoch != 0 && !n.IsLinked(b.Name) {
			out = append(out, b)
		}
	}
	return out
}

// SendLinks sends a controller the state of each link, with the peer's boot epoch from gossip. The
// controller ignores duplicates.
func (n *Node) SendLinks(ref *runtime.Ref) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.Peers.View()
	for _, peer := range slices.Sorted(maps.Keys(n.up)) {
		e, _ := v.Find(peer)
		ref.Send(controller.PeerChanged{Name: peer, BootEpoch: e.BootEpoch, Up: n.up[peer]})
	}
	ref.Send(controller.PeerChanged{Name: n.Name, BootEpoch: n.BootEpoch, Up: true})
}

// Heard processes a peer's heartbeat.
func (n *Node) Heard(peer string, payload []byte) {
	if _, err := n.Leaders.Heard(payload, n.Work.Now()); err != nil {
		n.Logger.Warn().Err(err).Str("peer", peer).Str("node_name", PeerName(n.Image.Load(), peer)).Msg("invalid heartbeat ignored")
	}
}

// settlingWindow is how long a new leader is expected after a shard loses one. It keeps a shard
// without a quorum from delaying responses indefinitely.
const settlingWindow = 1500 * time.Millisecond

// Settling reports whether a shard has just lost its leader: the local replica has no leader, or
// the link to the leader was lost.
func (n *Node) Settling(shardID uint64, leader int32) bool {
	if !n.Shards.IsReady(shardID) {
		if at, lost := n.Shards.LostSince(shardID); lost && n.System.Elapsed()-at < settlingWindow {
			return true
		}
	}
	node := n.Image.Load().Broker(leader)
	if node == nil || leader == n.ID() {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	lost, ok := n.lost[node.Name]
	return ok && n.Since(lost) < settlingWindow
}

// IsStopping reports whether a node has announced its shutdown. The local node also counts as
// stopping during startup, so that it takes over no leadership.
func (n *Node) IsStopping(node int32) bool {
	if node == n.ID() {
		return !n.Ready.Load()
	}
	other := n.Image.Load().Broker(node)
	if other == nil {
		return false
	}
	e, _ := n.Peers.View().Find(other.Name)
	return e.Health == gossip.HealthStopping
}
