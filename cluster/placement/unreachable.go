package placement

import (
	"slices"

	"chronik/cluster/metafsm"
)

// ReplaceIdle returns the next command that moves an expendable replica off a node that has been
// unreachable for long: a non-voter, or a replica of an empty shard. Other replicas are worth
// waiting for, and replacing them is the operator's decision. away reports whether a fenced node
// has been unreachable long enough. The result is nil if there is nothing to do or no live node can
// take the replica.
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

// isSteady reports whether the cluster chooses a shard's members and none of them is leaving.
func isSteady(s *metafsm.Shard) bool {
	return s.Kind != metafsm.Meta && s.Factor == 0 && !slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role == metafsm.Leaving })
}

// Surplus returns commands that remove unneeded replacement replicas: their shards are empty, and
// the unreachable node returned during its replacement. A rebalance looks the same between its two
// commands, so the caller must wait until the result has persisted.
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

// isUnused reports whether a shard is empty and is not the target of a move.
func isUnused(i *metafsm.Image, s *metafsm.Shard) bool {
	return s.NumPartitions() == 0 && s.NumClosing() == 0 &&
		!slices.ContainsFunc(i.Moves(), func(m *metafsm.Move) bool { return m.To == s.ID })
}

// surplus returns an excess non-voter of an empty shard whose members are all live.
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
