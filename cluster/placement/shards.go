package placement

import (
	"cmp"
	"slices"

	"chronik/cluster/metafsm"
)

// Params configure placement. A zero field means its default.
type Params struct {
	// DataShardsPerNode is how many data shards each live node should lead.
	// More shards use more cores, fewer make bigger commits. Default 4.
	DataShardsPerNode int
	// CoordinationShards is how many shards carry the internal topics, at most
	// one for each live node. Default 4.
	CoordinationShards int
	// MetaVoters is the maximum number of voters of the metadata shard; all other nodes have a
	// non-voting replica. Default 5.
	MetaVoters int
	// MaxShards limits the shards that requests can create by asking for replica sets that no shard
	// has. Default 1024.
	MaxShards int
}

// EnsureDefaults replaces zero fields by their defaults.
func (p *Params) EnsureDefaults() {
	p.DataShardsPerNode = cmp.Or(p.DataShardsPerNode, 4)
	p.CoordinationShards = cmp.Or(p.CoordinationShards, 4)
	p.MetaVoters = cmp.Or(p.MetaVoters, 5)
	p.MaxShards = cmp.Or(p.MaxShards, 1024)
}

// MissingShards returns the shards to create so that each node can lead its share (R18). A fenced
// node counts only if it already has replicas; a new node that was fenced before it got any gets
// its share when it returns, because other nodes would get it now. A new shard is led by the node
// with the fewest leaderships, so a new node is a member of the shards created for it. Shards with
// a fixed factor were created on request and do not count. Propose the commands in order.
func MissingShards(i *metafsm.Image, p Params) []metafsm.CreateShard {
	p.EnsureDefaults()
	l := newLayout(i)
	var out []metafsm.CreateShard
	for _, kind := range []metafsm.ShardKind{metafsm.Coordination, metafsm.Data} {
		out = append(out, l.missing(i, p, kind, i.NextShardID()+uint64(len(out)))...)
	}
	return out
}

// missing returns the shards of one kind to create, with ids from firstID.
func (l *layout) missing(i *metafsm.Image, p Params, kind metafsm.ShardKind, firstID uint64) []metafsm.CreateShard {
	if l.usable() == 0 {
		return nil
	}
	nodes := 0
	for _, b := range i.Brokers() {
		if !b.Cordoned && (!b.Fenced || hasShare(i, b.ID)) {
			nodes++
		}
	}
	want := min(p.CoordinationShards, nodes)
	if kind == metafsm.Data {
		want = p.DataShardsPerNode * nodes
	}
	for _, s := range i.Shards() {
		if s.Kind == kind && s.Factor == 0 {
			want--
		}
	}
	var out []metafsm.CreateShard
	for range max(0, want) {
		nodes := l.pick(kind, int(metafsm.TargetFactor(l.registered)), nil)
		out = append(out, metafsm.CreateShard{ID: firstID + uint64(len(out)), ShardKind: kind, Nodes: nodes})
	}
	return out
}

// hasShare reports whether a node has a replica of a shard that carries clients' data.
func hasShare(i *metafsm.Image, node int32) bool {
	return slices.ContainsFunc(i.Shards(), func(s *metafsm.Shard) bool {
		return s.Kind != metafsm.Meta && slices.Contains(stayingNodes(s), node)
	})
}

// MissingReplicas returns the replicas to add so that every shard reaches its factor, or the target
// factor if it follows that (R19). The metadata shard needs a replica on every live node. Members
// on fenced nodes count, because replacing them is a separate decision.
func MissingReplicas(i *metafsm.Image) []metafsm.AddReplica {
	l := newLayout(i)
	var out []metafsm.AddReplica
	for _, s := range i.Shards() {
		want := len(l.nodes)
		if s.Kind != metafsm.Meta {
			want = int(effectiveFactor(s, l.registered))
		}
		members := stayingNodes(s)
		if s.Kind == metafsm.Meta {
			members = slices.DeleteFunc(members, func(n int32) bool { return l.node(n) == nil })
		}
		for len(members) < want {
			n := l.next(s.Kind, members, taken(s), false)
			if n == nil {
				break
			}
			n.replicas++
			members = append(members, n.id)
			out = append(out, metafsm.AddReplica{Shard: s.ID, Node: n.id})
		}
	}
	return out
}

// SpareShards returns the empty shards that were created on request, for a replica set or factor
// that no other shard had (R18).
func SpareShards(i *metafsm.Image) []uint64 {
	var out []uint64
	for _, s := range i.Shards() {
		coming := slices.ContainsFunc(i.Moves(), func(m *metafsm.Move) bool { return m.To == s.ID })
		if s.Kind != metafsm.Meta && s.Factor != 0 && s.NumPartitions() == 0 && s.NumClosing() == 0 && !coming {
			out = append(out, s.ID)
		}
	}
	return out
}

// MayGrow reports whether enough nodes are usable to create shards and replicas. With too many
// fenced or cordoned nodes, new shards would be under-replicated.
func MayGrow(i *metafsm.Image) bool {
	return newLayout(i).usable() >= int(metafsm.TargetFactor(len(i.Brokers())))
}

// ReplacementComing reports whether a leaving member of a shard will be replaced: by a non-voter on
// a live node, or by one that is about to be added.
func ReplacementComing(i *metafsm.Image, s *metafsm.Shard) bool {
	for _, r := range s.Replicas {
		if b := i.Broker(r.NodeID); r.Role == metafsm.NonVoter && b != nil && !b.Fenced && !b.Cordoned {
			return true
		}
	}
	return MayGrow(i) && slices.ContainsFunc(MissingReplicas(i), func(r metafsm.AddReplica) bool { return r.Shard == s.ID })
}

// AbsentSuccessor returns a fenced node whose replica of a data or coordination shard is waiting
// for promotion, or 0.
func AbsentSuccessor(i *metafsm.Image, s *metafsm.Shard) int32 {
	for _, r := range s.Replicas {
		if b := i.Broker(r.NodeID); s.Kind != metafsm.Meta && r.Role == metafsm.NonVoter && b != nil && b.Fenced && !b.Cordoned {
			return b.ID
		}
	}
	return 0
}

// WantedVoters returns how many of a shard's members should vote: all for data
// and coordination shards, an odd number up to Params.MetaVoters for the
// metadata shard once there are three nodes, and fewer if only that survives the
// loss of a rack. The caller promotes a non-voter only when it has caught up (R16).
func WantedVoters(i *metafsm.Image, s *metafsm.Shard, p Params) int {
	p.EnsureDefaults()
	nodes := len(i.Brokers())
	if s.Kind != metafsm.Meta {
		return int(effectiveFactor(s, nodes))
	}
	wanted := rackSafeVoters(i, oddVoters(nodes, p))
	// Add votes only for live nodes. A fenced broker may be a previous incarnation of another, and
	// counting it would raise the number of live nodes that a quorum needs.
	live := 0
	for _, b := range i.Brokers() {
		if !b.Fenced {
			live++
		}
	}
	return min(wanted, oddVoters(max(live, s.Voters()), p))
}

func oddVoters(nodes int, p Params) int {
	n := max(1, min(nodes, p.MetaVoters))
	if n > 2 && n%2 == 0 {
		n--
	}
	return n
}

// effectiveFactor returns the number of replicas that a shard should have with this number of
// registered brokers. Fenced brokers count: a temporarily unreachable node must not lower the
// replication factor.
func effectiveFactor(s *metafsm.Shard, registered int) int16 {
	if s.Factor == 0 {
		return metafsm.TargetFactor(registered)
	}
	return s.Factor
}

// stayingNodes returns the nodes of the members that are not leaving, in the
// shard's order.
func stayingNodes(s *metafsm.Shard) []int32 {
	var out []int32
	for _, r := range s.Replicas {
		if r.Role != metafsm.Leaving {
			out = append(out, r.NodeID)
		}
	}
	return out
}

// stayingWithout returns stayingNodes without a node that is about to be replaced.
func stayingWithout(s *metafsm.Shard, node int32) []int32 {
	return slices.DeleteFunc(stayingNodes(s), func(n int32) bool { return n == node })
}

// taken returns the nodes on which the shard still has any member.
func taken(s *metafsm.Shard) []int32 {
	out := make([]int32, 0, len(s.Replicas))
	for _, r := range s.Replicas {
		out = append(out, r.NodeID)
	}
	return out
}

// layout counts the replicas and leaderships of each live node.
type layout struct {
	image      *metafsm.Image
	nodes      []*node // live ones, sorted by id
	registered int     // brokers, fenced ones included
}

type node struct {
	id       int32
	cordoned bool
	leads    [metafsm.Data + 1]int // shards it is the preferred leader of, by kind
	replicas int                   // of coordination and data shards
}

func newLayout(i *metafsm.Image) *layout {
	l := &layout{image: i, registered: len(i.Brokers())}
	for _, b := range i.Brokers() {
		if !b.Fenced {
			l.nodes = append(l.nodes, &node{id: b.ID, cordoned: b.Cordoned})
		}
	}
	for _, s := range i.Shards() {
		if s.Kind == metafsm.Meta {
			continue
		}
		for at, id := range stayingNodes(s) {
			if n := l.node(id); n != nil {
				n.replicas++
				if at == 0 {
					n.leads[s.Kind]++
				}
			}
		}
	}
	return l
}

// usable returns the number of live nodes that are not cordoned.
func (l *layout) usable() int {
	count := 0
	for _, n := range l.nodes {
		if !n.cordoned {
			count++
		}
	}
	return count
}

// mayGet reports whether a node is live and not cordoned.
func (l *layout) mayGet(id int32) bool {
	n := l.node(id)
	return n != nil && !n.cordoned
}

func (l *layout) node(id int32) *node {
	at, ok := slices.BinarySearchFunc(l.nodes, id, func(n *node, id int32) int { return cmp.Compare(n.id, id) })
	if !ok {
		return nil
	}
	return l.nodes[at]
}

// pick returns the nodes of a new shard, leader first, and adds them to the layout. Nodes in
// notFirst cannot be the leader; if no other node can, the result is empty.
func (l *layout) pick(kind metafsm.ShardKind, factor int, notFirst []int32) []int32 {
	var set []int32
	for len(set) < factor {
		excluded := set
		if len(set) == 0 {
			excluded = notFirst
		}
		n := l.next(kind, set, excluded, len(set) == 0)
		if n == nil {
			break
		}
		if len(set) == 0 {
			n.leads[kind]++
		}
		n.replicas++
		set = append(set, n.id)
	}
	return set
}

// next returns the live node for a new member, or nil. It is not excluded, and cordoned only
// for the metadata shard. It is in the rack with the fewest of the members that stay, and has
// the fewest preferred leaders (for the first member) or replicas.
func (l *layout) next(kind metafsm.ShardKind, members, excluded []int32, leader bool) *node {
	var best *node
	var bestKey [4]int
	for _, n := range l.nodes {
		if slices.Contains(excluded, n.id) || slices.Contains(members, n.id) || n.cordoned && kind != metafsm.Meta {
			continue
		}
		key := [4]int{rackMates(l.image, n.id, members), 0, n.replicas, int(n.id)}
		if leader {
			key[1] = n.leads[kind]
		}
		if best == nil || slices.Compare(key[:], bestKey[:]) < 0 {
			best, bestKey = n, key
		}
	}
	return best
}
