package placement

import (
	"fmt"

	"chronik/cluster/metafsm"
)

// Preference is a change of a shard's preferred leader.
type Preference struct {
	Command  metafsm.PreferReplica
	From, To int32 // broker ids
}

// Describe explains the change to an operator, with the node names from image.
func (p Preference) Describe(image *metafsm.Image) string {
	return fmt.Sprintf("shard %d: broker %s becomes the preferred leader instead of broker %s", p.Command.Shard, image.NodeNames(p.To), image.NodeNames(p.From))
}

// EvenLeaders returns the fewest changes of preferred leaders that balance each kind of shard.
// Afterwards no live node is the preferred leader of two more shards than another node that could
// take one. A shard whose preferred leader is unreachable keeps it, so that leadership returns to
// that node.
func EvenLeaders(i *metafsm.Image) []Preference {
	var out []Preference
	for _, kind := range []metafsm.ShardKind{metafsm.Coordination, metafsm.Data} {
		b := &balance{layout: newLayout(i), first: make(map[uint64]int32)}
		for _, s := range i.Shards() {
			if s.Kind == kind && b.layout.node(s.Replicas[0].NodeID) != nil {
				b.shards = append(b.shards, s)
				b.first[s.ID] = s.Replicas[0].NodeID
			}
		}
		for more := true; more; more = b.improve() {
			continue // each round lowers the sum of squares, so the loop terminates
		}
		for _, s := range b.shards {
			if to := b.first[s.ID]; to != s.Replicas[0].NodeID {
				r, _ := s.Replica(to)
				out = append(out, Preference{
					Command: metafsm.PreferReplica{Shard: s.ID, ReplicaID: r.ReplicaID}, From: s.Replicas[0].NodeID, To: to,
				})
			}
		}
	}
	return out
}

type balance struct {
	layout *layout
	shards []*metafsm.Shard
	first  map[uint64]int32 // current preferred leader, by shard
}

// hop is the search step that reached a node: moving a shard's preference to it from another node.
type hop struct {
	shard *metafsm.Shard
	from  int32
}

// improve moves one preference from a node to another that has at least two fewer, through
// intermediate nodes if necessary, and reports whether it could.
func (b *balance) improve() bool {
	count := make(map[int32]int)
	for _, n := range b.first {
		count[n]++
	}
	for _, from := range b.layout.nodes {
		came := map[int32]hop{from.id: {}}
		for queue := []int32{from.id}; len(queue) > 0; queue = queue[1:] {
			at := queue[0]
			if count[from.id]-count[at] >= 2 {
				for at != from.id {
					h := came[at]
					b.first[h.shard.ID] = at
					at = h.from
				}
				return true
			}
			for _, s := range b.shards {
				if b.first[s.ID] != at {
					continue
				}
				for _, r := range s.Replicas {
					if _, known := came[r.NodeID]; !known && r.Role == metafsm.Voter && b.layout.mayGet(r.NodeID) {
						came[r.NodeID] = hop{s, at}
						queue = append(queue, r.NodeID)
					}
				}
			}
		}
	}
	return false
}
