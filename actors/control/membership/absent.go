package membership

import (
	"slices"

	"chronik/cluster/metafsm"
)

// Raft changes one member at a time, so the replacement of an unreachable voter passes through an
// even number of voters. Which order is safe depends on whether that voter can return.
//
//   - If it can, the successor is promoted first. Should another voter fail between the two steps,
//     the return of either one restores the quorum. After a removal only two voters would be left,
//     and the shard would need both.
//   - If its node has rejoined as a new member, it is removed first. It never votes again, and a
//     promotion would make the quorum depend on the very node that has just lost its state.

// removeAbsent removes a leaving voter whose node is unreachable, as soon as that costs no quorum
// that the shard could otherwise regain.
func (f *facts) removeAbsent() step {
	for _, r := range f.shard.Replicas {
		if !f.isAbsent(r) || !f.canSpare(r.ReplicaID) {
			continue
		}
		// With an even number of voters, every quorum is still one after the removal.
		if len(f.members.Voters)%2 == 0 || f.isSuperseded(r.NodeID) && f.note().kind == nothing && f.promote().kind == promote {
			return step{kind: removeRaft, replica: r.ReplicaID}
		}
	}
	return step{}
}

// isAbsent reports whether a replica is a leaving voter on a node that is unreachable.
func (f *facts) isAbsent(r metafsm.Replica) bool {
	b := f.image.Broker(r.NodeID)
	return r.Role == metafsm.Leaving && r.ReplicaID != f.self && f.votes(r.ReplicaID) && (b == nil || b.Fenced) && !f.progress[r.ReplicaID].Active
}

// isSuperseded reports whether a node cannot return: a newer member has its name or, if it has no
// name, its client address.
func (f *facts) isSuperseded(node int32) bool {
	old := f.image.Broker(node)
	return old == nil || slices.ContainsFunc(f.image.Brokers(), func(b *metafsm.Broker) bool {
		if old.Label != "" {
			return b.ID > old.ID && b.Label == old.Label
		}
		return b.ID > old.ID && len(old.Listeners) > 0 && len(b.Listeners) > 0 && b.Listeners[0] == old.Listeners[0]
	})
}
