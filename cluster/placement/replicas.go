package placement

import (
	"fmt"
	"slices"

	"chronik/cluster/metafsm"
)

// Replacement has a node take the place of another one in a shard.
type Replacement struct {
	Shard    uint64
	From, To int32 // broker ids
	// Spreads is set if the shard is spread better over the racks afterwards.
	Spreads bool
	// Commands must be proposed in order. The old member stays until the new one votes (see package
	// actors/control/membership). If only the first command is applied, the next plan continues
	// from there.
	Commands []metafsm.Command
}

// Describe explains the change to an operator, with the node names from image.
func (r Replacement) Describe(image *metafsm.Image) string {
	s := fmt.Sprintf("shard %d: broker %s gets the replica of broker %s", r.Shard, image.NodeNames(r.To), image.NodeNames(r.From))
	if r.Spreads {
		s += " to spread the shard over the racks"
	}
	return s
}

// EvenReplicas returns the next replacements of a rebalance, at most one for each shard. They
// first spread every shard over the racks. Then, kind by kind and as far as that spread allows,
// they even out the replica counts until no live node has two more than another. No replacement
// concerns a preferred leader, or a shard with a missing or leaving member. A shard that was made
// for a requested replica set or factor changes only for the sake of racks.
func EvenReplicas(i *metafsm.Image) []Replacement {
	var out []Replacement
	for _, kind := range []metafsm.ShardKind{metafsm.Coordination, metafsm.Data} {
		e := &evenReplicas{layout: newLayout(i), count: make(map[int32]int), racked: Racks(i) > 1}
		var whole []*metafsm.Shard
		for _, s := range i.Shards() {
			if s.Kind != kind {
				continue
			}
			for _, n := range stayingNodes(s) {
				e.count[n]++
			}
			if e.whole(s) {
				whole = append(whole, s)
			}
		}
		for _, s := range whole {
			at := slices.IndexFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role == metafsm.NonVoter })
			targets := e.outsiders(s)
			if at >= 0 { // an interrupted replacement
				targets = []int32{s.Replicas[at].NodeID}
			}
			old, to, ok := e.best(s, targets)
			switch {
			case ok && (e.spreads(s, old.NodeID, to) || at >= 0 && s.Factor == 0):
				out = append(out, e.replace(s, old, to))
			case at < 0 && s.Factor == 0:
				e.shards = append(e.shards, s)
			}
		}
		for r, ok := e.next(); ok; r, ok = e.next() {
			out = append(out, r)
		}
	}
	return out
}

type evenReplicas struct {
	layout *layout
	shards []*metafsm.Shard // that may get another member
	count  map[int32]int    // replicas by node
	racked bool             // the cluster has several racks
}

// whole reports whether a shard has its voters, all members are live and none is leaving.
func (e *evenReplicas) whole(s *metafsm.Shard) bool {
	return s.Voters() == int(effectiveFactor(s, e.layout.registered)) && !slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool {
		return r.Role == metafsm.Leaving || e.layout.node(r.NodeID) == nil
	})
}

// next plans a replacement between the two nodes that differ the most. A shard gets
// one at a time.
func (e *evenReplicas) next() (Replacement, bool) {
	var (
		shard *metafsm.Shard
		old   metafsm.Replica
		to    int32
		most  = 1
	)
	for _, s := range e.shards {
		for _, r := range s.Replicas[1:] {
			for _, n := range e.layout.nodes {
				_, member := s.Replica(n.id)
				if d := e.count[r.NodeID] - e.count[n.id]; d > most && !member && !n.cordoned && e.crowding(s, r.NodeID, n.id) <= 0 {
					shard, old, to, most = s, r, n.id, d
				}
			}
		}
	}
	if shard == nil {
		return Replacement{}, false
	}
	e.shards = slices.DeleteFunc(e.shards, func(s *metafsm.Shard) bool { return s == shard })
	return e.replace(shard, old, to), true
}

// replace returns the replacement and counts it. The new member may be there
// already, if no more than its command got through.
func (e *evenReplicas) replace(s *metafsm.Shard, old metafsm.Replica, to int32) Replacement {
	r := Replacement{Shard: s.ID, From: old.NodeID, To: to, Spreads: e.spreads(s, old.NodeID, to)}
	if _, member := s.Replica(to); !member {
		r.Commands = append(r.Commands, &metafsm.AddReplica{Shard: s.ID, Node: to})
		e.count[to]++
	}
	r.Commands = append(r.Commands, &metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: old.ReplicaID, Role: metafsm.Leaving})
	e.count[old.NodeID]--
	return r
}

// outsiders returns the nodes that could get a replica of a shard.
func (e *evenReplicas) outsiders(s *metafsm.Shard) (ids []int32) {
	for _, n := range e.layout.nodes {
		if _, member := s.Replica(n.id); !member && !n.cordoned {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// best returns the voter and the target whose exchange spreads a shard best over the racks, and
// of those the pair whose replica counts differ the most. It keeps the preferred leader, and
// never makes the spread worse.
func (e *evenReplicas) best(s *metafsm.Shard, targets []int32) (old metafsm.Replica, to int32, ok bool) {
	var bestKey [2]int
	for _, r := range s.Replicas[1:] {
		for _, n := range targets {
			key := [2]int{e.crowding(s, r.NodeID, n), e.count[n] - e.count[r.NodeID]}
			if r.Role == metafsm.Voter && key[0] <= 0 && (!ok || slices.Compare(key[:], bestKey[:]) < 0) {
				old, to, bestKey, ok = r, n, key, true
			}
		}
	}
	return old, to, ok
}

// crowding returns how many more of a shard's other members share the rack of to than that of
// from. It is negative if the replacement spreads the shard better.
func (e *evenReplicas) crowding(s *metafsm.Shard, from, to int32) int {
	others := slices.DeleteFunc(stayingNodes(s), func(n int32) bool { return n == from || n == to })
	return rackMates(e.layout.image, to, others) - rackMates(e.layout.image, from, others)
}

// spreads reports whether a replacement is worth making for the sake of racks alone.
func (e *evenReplicas) spreads(s *metafsm.Shard, from, to int32) bool {
	return e.racked && e.crowding(s, from, to) < 0
}
