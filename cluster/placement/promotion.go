package placement

import "chronik/cluster/metafsm"

// AwaitsPromotion reports whether a non-voter becomes a voter once it has caught up. Other
// non-voters stay as they are: the metadata replicas beyond the wanted voters, for example.
func AwaitsPromotion(i *metafsm.Image, s *metafsm.Shard, r metafsm.Replica, p Params) bool {
	if b := i.Broker(r.NodeID); r.Role != metafsm.NonVoter || b == nil || b.Cordoned {
		return false
	}
	return s.Voters() < WantedVoters(i, s, p) || s.Voters() == 1 && s.Kind != metafsm.Meta
}
