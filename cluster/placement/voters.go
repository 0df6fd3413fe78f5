package placement

import "chronik/cluster/metafsm"

// ReplaceVoter returns a command that marks a metadata voter as leaving because its node has been
// unreachable for too long, or nil. It requires a non-voter on a live node as the replacement, a
// live majority of voters, and no other leaving member. away reports whether a fenced node has been
// unreachable long enough. The shard's leader does the rest (see actors/control/membership).
func ReplaceVoter(i *metafsm.Image, away func(*metafsm.Broker) bool) *metafsm.SetReplicaRole {
	l := newLayout(i)
	for _, s := range i.Shards() {
		if s.Kind != metafsm.Meta {
			continue
		}
		live, successor := 0, false
		var gone *metafsm.SetReplicaRole
		for _, r := range s.Replicas {
			b := i.Broker(r.NodeID)
			switch {
			case r.Role == metafsm.Leaving || b == nil:
				return nil
			case r.Role == metafsm.NonVoter:
				successor = successor || l.mayGet(r.NodeID)
			case !b.Fenced:
				live++
			case gone == nil && away(b):
				gone = &metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: r.ReplicaID, Role: metafsm.Leaving}
			}
		}
		if successor && live > s.Voters()/2 {
			return gone
		}
	}
	return nil
}

// Releases reports whether a stopping node gives up its votes. That applies to two-node clusters:
// the other node would lose quorum, and there is no third node on which the replicas would be
// recreated.
func Releases(i *metafsm.Image) bool { return len(i.Brokers()) == 2 }
