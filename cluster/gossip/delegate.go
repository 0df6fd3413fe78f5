package gossip

import "github.com/hashicorp/memberlist"

// delegate is what memberlist calls, mostly with its node lock held: copy,
// decide from the table, hand over, return. Calling memberlist from here, as
// with Members, would deadlock.
type delegate struct{ *table }

// NodeMeta returns our facts; setSelf has checked their length.
func (d delegate) NodeMeta(int) []byte { return d.self.Load().meta }

// NotifyMsg ignores user messages: nothing of ours travels that way.
func (delegate) NotifyMsg([]byte) {}

// GetBroadcasts has nothing to add.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState adds nothing to a full exchange.
func (delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState ignores what a later version may add.
func (delegate) MergeRemoteState([]byte, bool) {}

// NotifyAlive rejects nodes of other clusters, whichever peer relays them.
func (d delegate) NotifyAlive(peer *memberlist.Node) error { return d.admit(peer) }

// NotifyMerge rejects the state exchange of a join with another cluster.
func (d delegate) NotifyMerge(peers []*memberlist.Node) error { return d.merge(peers) }

// NotifyJoin hands over a node that is there.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.alive(n) }

// NotifyUpdate hands over a node with new facts.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.alive(n) }

// NotifyLeave hands over a node that is gone.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.dead(n.Name) }

// NotifyConflict hears of a second address under a name.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) { d.conflict(existing, other) }
