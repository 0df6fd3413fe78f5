package core

import (
	"maps"
	"slices"
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/runtime"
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

// IsLinked tells if a peer is reached.
func (n *Network) IsLinked(peer string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.up[peer]
}

// Linked returns the peers that are reached, in order.
func (n *Network) Linked() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.up)), func(peer string) bool { return !n.up[peer] })
}

// Unreached returns the nodes to which this one has no link, but for those that have yet to
// start for the first time.
func (n *Node) Unreached() (out []*metafsm.Broker) {
	for _, b := range n.Image.Load().Brokers() {
		if b.ID != n.ID() && b.BootEpoch != 0 && !n.IsLinked(b.Name) {
			out = append(out, b)
		}
	}
	return out
}

// tellPeers sends a controller which processes are reached: links know that
// somebody answers, gossip knows who it is. It ignores what it knows.
func (n *Node) tellPeers(ref *runtime.Ref) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.Peers.View()
	for _, peer := range slices.Sorted(maps.Keys(n.up)) {
		e, _ := v.Find(peer)
		ref.Send(controller.PeerChanged{Name: peer, BootEpoch: e.BootEpoch, Up: n.up[peer]})
	}
	ref.Send(controller.PeerChanged{Name: n.Name, BootEpoch: n.BootEpoch, Up: true})
}

// Heard takes a peer's heartbeat.
func (n *Node) Heard(peer string, payload []byte) {
	if _, err := n.Leaders.Heard(payload, n.Work.Now()); err != nil {
		n.Logger.Warn().Err(err).Str("peer", peer).Str("node_name", PeerName(n.Image.Load(), peer)).Msg("invalid heartbeat ignored")
	}
}

// settlingWindow is how long after the loss of its leader a shard is expected to
// have a new one soon. A shard without a majority must not slow down answers
// for ever.
const settlingWindow = 1500 * time.Millisecond

// Settling tells if a shard has lost its leader a moment ago: the replica here follows
// nobody, or a node that the link has lost.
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
