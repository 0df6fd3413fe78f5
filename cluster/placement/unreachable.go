package placement

import (
	"slices"

	"chronik/cluster/metafsm"
)

// ReplaceIdle returns the next command on the way to where no shard has a member on a node
// that is away for long if nothing is lost with it: a replica that does not vote yet, or one of
// a shard that carries nothing. What else is on such a node is worth waiting for, and its
// replacement a decision of the operator's. away tells of a node if it is. nil means
// that there is nothing to do, or no live node that can take the place.
func ReplaceIdle(i *metafsm.Image, away func(*metafsm.Broker) bool) metafsm.Command {
	if !MayGrow(i) {
		return nil
	}
	l := newLayout(i)
	for _, s := range i.Shards() {
		if !isSteady(s) {
			continue
		}
		for _, r := range s.Replicas {
			if b := i.Broker(r.NodeID); b == nil || !b.Fenced || !away(b) {
				continue
			}
			if cmd := l.replaceIdle(i, s, r); cmd != nil {
				return cmd
			}
		}
	}
	return nil
}

// isSteady tells if the cluster chooses a shard's members, and none of them leaves.
func isSteady(s *metafsm.Shard) bool {
	return s.Kind != metafsm.Meta && s.Factor == 0 && !slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role == metafsm.Leaving })
}

// Surplus returns the commands by which successors leave that nobody needs: their shards carry
// nothing, and the node that was away has returned in the middle of its replacement. A rebalance
// looks the same between its two commands, so they must have stood for a while.
func Surplus(i *metafsm.Image) (out []metafsm.SetReplicaRole) {
	if !MayGrow(i) {
		return nil
	}
	l := newLayout(i)
	for _, s := range i.Shards() {
		if r, ok := l.surplus(i, s); ok && isSteady(s) {
			out = append(out, metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: r.ReplicaID, Role: metafsm.Leaving})
		}
	}
	return out
}

func (l *layout) replaceIdle(i *metafsm.Image, s *metafsm.Shard, r metafsm.Replica) metafsm.Command {
	live := 0
	comes := false
	for _, m := range s.Replicas {
		switch {
		case l.node(m.NodeID) == nil:
		case m.Role == metafsm.Voter:
			live++
		default:
			comes = comes || l.mayGet(m.NodeID)
		}
	}
	next := l.next(s.Kind, stayingWithout(s, r.NodeID), taken(s), false)
	leave := &metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: r.ReplicaID, Role: metafsm.Leaving}
	switch {
	case live <= s.Voters()/2, r.Role == metafsm.Voter && !isUnused(i, s):
		return nil
	case r.Role == metafsm.NonVoter && next != nil, r.Role == metafsm.Voter && comes:
		return leave
	case r.Role == metafsm.Voter && next != nil:
		return &metafsm.AddReplica{Shard: s.ID, Node: next.id}
	}
	return nil
}

// isUnused tells if a shard carries nothing, and nothing is on its way to it.
func isUnused(i *metafsm.Image, s *metafsm.Shard) bool {
	return s.NumPartitions() == 0 && s.NumClosing() == 0 &&
		!slices.ContainsFunc(i.Moves(), func(m *metafsm.Move) bool { return m.To == s.ID })
}

// surplus returns a member that a shard without data has beyond those that vote and live.
func (l *layout) surplus(i *metafsm.Image, s *metafsm.Shard) (r metafsm.Replica, ok bool) {
	at := slices.IndexFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role == metafsm.NonVoter })
	if at < 0 || s.Voters() < int(effectiveFactor(s, l.registered)) || !isUnused(i, s) {
		return r, false
	}
	for _, r := range s.Replicas {
		if l.node(r.NodeID) == nil {
			return r, false
		}
	}
	return s.Replicas[at], true
}
