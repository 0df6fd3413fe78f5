package placement

import "math"

// trade swaps one large partition for several small ones. Between a node that leads many small
// partitions and one that leads few large ones, every single move worsens the balance of either
// bytes or counts.
type trade struct {
	large, small *loaded // the shards that have them
	number       int     // of the small ones, which are the first in small.parts
}

// tradeMost limits the partitions of one trade, because they must all move concurrently.
const tradeMost = 8

// bestTrade returns the trade that lowers the sum of squares the most.
func (b *partitionBalance) bestTrade() (best trade, ok bool) {
	gain := float64(evenBytes * evenBytes)
	for _, small := range b.shards {
		for _, large := range b.shards {
			count := b.count[small.kind]
			if small.kind != large.kind || small.factor != large.factor || count[small.nodes[0]]-count[large.nodes[0]] < 2 ||
				len(large.parts) == 0 || small.exposed != large.exposed || !small.healthy || !large.healthy || !b.live(small) || !b.live(large) {
				continue
			}
			if n, g := b.tryTrade(small, large); g > gain {
				best, gain, ok = trade{large: large, small: small, number: n}, g, true
			}
		}
	}
	return best, ok
}

// tryTrade finds the best number of small partitions to swap for the other shard's largest one.
func (b *partitionBalance) tryTrade(small, large *loaded) (number int, gain float64) {
	before := b.squares(small, large)
	shift := func(bytes, partitions int64) {
		b.add(small, bytes, partitions)
		b.add(large, -bytes, -partitions)
	}
	bytes, partitions := large.parts[len(large.parts)-1].bytes, int64(1)
	shift(bytes, partitions)
	gain = math.Inf(-1)
	for n, p := range small.parts[:min(len(small.parts), tradeMost-1)] {
		shift(-p.bytes, -1)
		bytes, partitions = bytes-p.bytes, partitions-1
		if g := before - b.squares(small, large); g > gain {
			number, gain = n+1, g
		}
	}
	shift(-bytes, -partitions)
	return number, gain
}

// squares is the part of the sum of squares that moves between two shards change.
func (b *partitionBalance) squares(x, y *loaded) float64 {
	square := func(n int64) float64 { return float64(n) * float64(n) }
	sum := square(x.bytes) + square(y.bytes)
	for _, id := range b.nodes {
		sum += square(b.stored[id]) + square(b.leads[id]) + b.one[x.kind]*b.one[x.kind]*square(b.count[x.kind][id])
	}
	return sum
}

// carryOut returns the moves of a trade.
func (b *partitionBalance) carryOut(t trade) []PartitionMove {
	out := []PartitionMove{b.move(exchange{from: t.large, to: t.small, at: len(t.large.parts) - 1})}
	for range t.number {
		m := b.move(exchange{from: t.small, to: t.large})
		m.Tied = true
		out = append(out, m)
	}
	return out
}
