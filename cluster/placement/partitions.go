package placement

import (
	"cmp"
	"fmt"
	"slices"

	"chronik/cluster/metafsm"
)

// PartitionMove is a move that makes bytes or leaders more even.
type PartitionMove struct {
	Command metafsm.BeginMove
	Topic   string
	Index   int32
	From    uint64 // shard
	Bytes   int64
	// Tied means that the move is useful only together with the previous one.
	Tied bool
}

// String describes the move.
func (m PartitionMove) String() string {
	return fmt.Sprintf("partition %d of %s moves from shard %d to shard %d (%d bytes)", m.Index, m.Topic, m.From, m.Command.To, m.Bytes)
}

const (
	// evenShare is how far off the mean a live node may be.
	evenShare = 0.1
	// evenBytes is a difference that is worth no move.
	evenBytes = 1 << 20
)

// EvenPartitions returns moves after which no live node is more than a tenth off the mean
// in the bytes that it stores or is to lead, or in the number of partitions of either
// kind that it is to lead, as far as whole partitions allow it. Partitions
// move to shards of their kind and factor whose members are alive, and never from a shard
// that survives the loss of a rack to one that does not; those that
// move already count where they go and stay on their way. sizes are in bytes, by
// partition id; what is not in it is left alone. Of the moves that serve, the
// ones that help most come first.
func EvenPartitions(i *metafsm.Image, sizes map[uint64]int64, p Params) []PartitionMove {
	b := newPartitionBalance(i, sizes, p)
	var out []PartitionMove
	for !b.even() { // each round lowers the sum of squares, so it ends
		if m, ok := b.best(); ok {
			out = append(out, b.move(m))
			continue
		}
		t, ok := b.bestTrade()
		if !ok {
			break
		}
		out = append(out, b.carryOut(t)...)
	}
	return out
}

// sized is a partition that may move.
type sized struct {
	topic *metafsm.Topic
	part  metafsm.Partition
	bytes int64
}

// loaded is a shard with its bytes.
type loaded struct {
	*slot
	bytes int64
	parts []sized // by size, then id
}

type partitionBalance struct {
	shards []*loaded
	nodes  []int32                           // live ones
	stored map[int32]int64                   // bytes of all replicas, by node
	leads  map[int32]int64                   // bytes of shards that prefer the node
	count  [metafsm.Data + 1]map[int32]int64 // partitions of shards that prefer the node, by kind
	one    [metafsm.Data + 1]float64         // bytes that one partition too many is as bad as, by kind
}

func newPartitionBalance(i *metafsm.Image, sizes map[uint64]int64, p Params) *partitionBalance {
	pl := NewPlanner(i, p)
	b := &partitionBalance{stored: make(map[int32]int64), leads: make(map[int32]int64)}
	for kind := range b.count {
		b.count[kind] = make(map[int32]int64)
	}
	for _, n := range pl.layout.nodes {
		b.nodes = append(b.nodes, n.id)
		b.stored[n.id], b.leads[n.id] = 0, 0
	}
	shards := make(map[uint64]*loaded)
	for _, s := range pl.shards {
		if len(s.nodes) == 0 {
			continue
		}
		l := &loaded{slot: s}
		b.add(l, 0, 0) // who leads an empty shard counts, too
		shards[s.id] = l
		b.shards = append(b.shards, l)
	}
	var held [metafsm.Data + 1]int64 // bytes by kind
	for _, t := range i.SortedTopics() {
		for _, part := range t.Partitions {
			bytes, known := sizes[part.ID]
			at := part.Shard
			m := i.Move(part.ID)
			if m != nil {
				at = m.To
			}
			s := shards[at]
			if !known || s == nil {
				continue
			}
			b.add(s, bytes, 1)
			held[s.kind] += bytes
			if m == nil {
				s.parts = append(s.parts, sized{topic: t, part: part, bytes: bytes})
			}
		}
	}
	for kind := range b.one {
		b.one[kind] = max(evenBytes, float64(held[kind])/float64(max(1, sum(b.count[kind]))))
	}
	for _, s := range b.shards {
		slices.SortFunc(s.parts, func(x, y sized) int { return cmp.Or(cmp.Compare(x.bytes, y.bytes), cmp.Compare(x.part.ID, y.part.ID)) })
	}
	return b
}

func sum(load map[int32]int64) (total int64) {
	for _, n := range load {
		total += n
	}
	return total
}

func (b *partitionBalance) add(s *loaded, bytes, partitions int64) {
	s.bytes += bytes
	for _, n := range s.nodes {
		b.stored[n] += bytes
	}
	b.leads[s.nodes[0]] += bytes
	b.count[s.kind][s.nodes[0]] += partitions
}

// even reports whether no live node has much more or less than the mean.
func (b *partitionBalance) even() bool {
	return b.within(b.stored, evenBytes) && b.within(b.leads, evenBytes) &&
		b.within(b.count[metafsm.Data], 1) && b.within(b.count[metafsm.Coordination], 1)
}

// within reports whether the live nodes in load are no further off their mean than they may
// be, and that is at least least.
func (b *partitionBalance) within(load map[int32]int64, least int64) bool {
	var nodes []int64
	total := int64(0)
	for _, id := range b.nodes {
		if n, ok := load[id]; ok {
			nodes = append(nodes, n)
			total += n
		}
	}
	mean := total / int64(max(1, len(nodes)))
	most := max(least, int64(evenShare*float64(mean)))
	return !slices.ContainsFunc(nodes, func(n int64) bool { return n > mean+most || n < mean-most })
}

// exchange is a move from one shard to another.
type exchange struct {
	from, to *loaded
	at       int // in from.parts
	gain     float64
}

// best returns the move that lowers the sum of the squares of what nodes store
// and lead, in bytes and partitions, and shards hold the most. A few bytes are
// never worth one.
func (b *partitionBalance) best() (best exchange, ok bool) {
	best.gain = evenBytes * evenBytes
	for _, from := range b.shards {
		for _, to := range b.shards {
			if from == to || len(from.parts) == 0 || to.kind != from.kind || to.factor != from.factor || !to.healthy || !b.live(to) ||
				to.exposed && !from.exposed {
				continue
			}
			if x := b.try(from, to); x.gain > best.gain {
				best, ok = x, true
			}
		}
	}
	return best, ok
}

func (b *partitionBalance) live(s *loaded) bool {
	return !slices.ContainsFunc(s.nodes, func(n int32) bool { return !slices.Contains(b.nodes, n) })
}

// try finds the partition that does most for a pair of shards: moving x bytes
// gains 2xd - kx², which is largest at d/k. If the number is what is uneven, that
// may be the smallest one.
func (b *partitionBalance) try(from, to *loaded) exchange {
	d, k := float64(from.bytes-to.bytes), 2.0
	for _, n := range from.nodes {
		if !slices.Contains(to.nodes, n) {
			d, k = d+float64(b.stored[n]), k+1
		}
	}
	for _, n := range to.nodes {
		if !slices.Contains(from.nodes, n) {
			d, k = d-float64(b.stored[n]), k+1
		}
	}
	number := 0.0
	if f, t := from.nodes[0], to.nodes[0]; f != t {
		d, k = d+float64(b.leads[f]-b.leads[t]), k+2
		number = b.one[from.kind] * b.one[from.kind] * float64(2*(b.count[from.kind][f]-b.count[from.kind][t])-2)
	}
	x := exchange{from: from, to: to}
	near, _ := slices.BinarySearchFunc(from.parts, d/k, func(p sized, want float64) int { return cmp.Compare(float64(p.bytes), want) })
	for _, at := range []int{near - 1, near, 0} {
		if at < 0 || at >= len(from.parts) {
			continue
		}
		size := float64(from.parts[at].bytes)
		if gain := 2*size*d - k*size*size + number; gain > x.gain {
			x.gain, x.at = gain, at
		}
	}
	return x
}

// move carries an exchange out. The partition does not move again.
func (b *partitionBalance) move(x exchange) PartitionMove {
	p := x.from.parts[x.at]
	x.from.parts = slices.Delete(x.from.parts, x.at, x.at+1)
	b.add(x.from, -p.bytes, -1)
	b.add(x.to, p.bytes, 1)
	return PartitionMove{
		Command: metafsm.BeginMove{Partition: p.part.ID, To: x.to.id, EpochBase: p.part.EpochBase},
		Topic:   p.topic.Name, Index: p.part.Index, From: x.from.id, Bytes: p.bytes,
	}
}
