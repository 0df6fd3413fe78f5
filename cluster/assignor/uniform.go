package assignor

import (
	"cmp"
	"slices"
)

// Balancing stops after passesMin passes or after stepsMax steps, whichever is later. A pass takes
// one step per subscription and partition. Equal subscriptions need at most three passes. If the
// limit is reached, the result is complete but less even, and the next assignment continues from it.
const (
	passesMin = 16
	stepsMax  = 1 << 20
)

// A pass moves partitions from members above a pivot to members below it. The pivot derives from
// the mean load of a topic's subscribers. A later kind of pass runs only when the earlier ones move
// nothing, which keeps the number of moves minimal if all subscriptions are equal.
type pass int

const (
	aroundCeiling pass = iota
	aroundFloor
	noPivot // any move between members whose loads differ by two or more
	balanced
)

// balancer is the state of the uniform assignor. A member's load is its number of partitions.
type balancer struct {
	loads []int32
	queue loadQueue
}

// assignUniformly keeps the present targets, gives each other partition to its least loaded
// subscriber, and then moves partitions until none has a subscriber with two fewer than its owner.
func (g *group) assignUniformly(members []Member) {
	b := balancer{loads: g.keepTargets(members)}
	var topics []*topic
	steps := 0
	for i := range g.topics {
		if t := &g.topics[i]; len(t.owners) > 0 {
			topics = append(topics, t)
			steps += len(t.subscribers) + len(t.owners)
		}
	}
	if len(topics) == 0 {
		return
	}
	// Topics with few subscribers leave little choice, so they go first.
	slices.SortStableFunc(topics, func(a, b *topic) int { return cmp.Compare(len(a.subscribers), len(b.subscribers)) })
	for _, t := range topics {
		b.fill(t)
	}
	kind := aroundCeiling
	for range max(passesMin, stepsMax/(steps+len(members))) {
		if kind == balanced || slices.Max(b.loads)-slices.Min(b.loads) <= 1 {
			return
		}
		next := kind + 1
		for _, t := range topics {
			if b.level(t, kind) {
				next = aroundCeiling
			}
		}
		kind = next
	}
}

// keepTargets gives members the valid part of their present targets and returns their loads.
func (g *group) keepTargets(members []Member) []int32 {
	loads := make([]int32, len(members))
	for rank, i := range g.order {
		for id, partitions := range members[i].Target {
			t := g.byID[id]
			if t == nil {
				continue
			}
			if _, subscribed := slices.BinarySearch(t.subscribers, int32(rank)); !subscribed {
				continue
			}
			for _, p := range partitions {
				if p >= 0 && int(p) < len(t.owners) && t.owners[p] == unowned {
					t.owners[p] = int32(rank)
					loads[rank]++
				}
			}
		}
	}
	return loads
}

// fill assigns the partitions of t that have no owner.
func (b *balancer) fill(t *topic) {
	if !slices.Contains(t.owners, unowned) {
		return
	}
	b.queue.reset(t.subscribers, b.loads)
	for p, owner := range t.owners {
		if owner == unowned {
			b.give(t, p)
		}
	}
}

// level runs one pass over t and reports whether it moved a partition.
func (b *balancer) level(t *topic, kind pass) (moved bool) {
	sum := 0
	for _, member := range t.subscribers {
		sum += int(b.loads[member])
	}
	if kind == aroundCeiling {
		sum += len(t.subscribers) - 1
	}
	pivot := int32(sum / len(t.subscribers))
	b.queue.reset(t.subscribers, b.loads)
	for p, owner := range slices.Backward(t.owners) {
		from, to := b.loads[owner], b.loads[b.queue.first()]
		if from-to >= 2 && (kind == noPivot || from > pivot && to < pivot) {
			b.loads[owner]--
			b.give(t, p)
			moved = true
		}
	}
	return moved
}

// give assigns partition p of t to the first member in the queue.
func (b *balancer) give(t *topic, p int) {
	member := b.queue.first()
	t.owners[p] = member
	b.loads[member]++
	b.queue[0] = queueEntry(member, b.loads)
	b.queue.sink(0)
}

// loadQueue is a min-heap of members, by load and then by rank. A member that loses a partition
// keeps its position until the next reset.
type loadQueue []uint64

func queueEntry(member int32, loads []int32) uint64 {
	return uint64(loads[member])<<32 | uint64(member)
}

func (q *loadQueue) reset(members, loads []int32) {
	*q = (*q)[:0]
	for _, member := range members {
		*q = append(*q, queueEntry(member, loads))
	}
	for i := len(*q)/2 - 1; i >= 0; i-- {
		q.sink(i)
	}
}

func (q *loadQueue) first() int32 { return int32((*q)[0]) }

func (q *loadQueue) sink(i int) {
	for h := *q; ; {
		child := 2*i + 1
		if child+1 < len(h) && h[child+1] < h[child] {
			child++
		}
		if child >= len(h) || h[i] <= h[child] {
			return
		}
		h[i], h[child] = h[child], h[i]
		i = child
	}
}
