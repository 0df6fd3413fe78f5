package membership

import "chronik/cluster/metafsm"

// removeAbsent takes a voter that is to leave, and whose node is away, out of Raft before its
// successor votes. It counts in every majority: of three voters and the successor of a dead one,
// three must answer. But no sooner than that: it may come back, and make a majority if another one dies.
func (f *facts) removeAbsent() step {
	if len(f.members.Voters)%2 == 1 && f.promote().kind == nothing {
		return step{}
	}
	for _, r := range f.shard.Replicas {
		b := f.image.Broker(r.NodeID)
		if r.Role == metafsm.Leaving && r.ReplicaID != f.self && f.votes(r.ReplicaID) && (b == nil || b.Fenced) && !f.progress[r.ReplicaID].Active && f.canSpare(r.ReplicaID) {
			return step{kind: removeRaft, replica: r.ReplicaID}
		}
	}
	return step{}
}
