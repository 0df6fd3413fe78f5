// Package assignor computes the target assignment of a consumer group (KIP-848) with Kafka's
// server-side strategies, uniform and range.
//
// The package is pure: a result depends on no clock, randomness, map order or input order.
package assignor

import (
	"bytes"
	"cmp"
	"slices"
)

// Topic is a topic that members may subscribe to.
type Topic struct {
	ID         [16]byte
	Partitions int32
}

// Assignment holds sorted partitions by topic ID. A topic without partitions has no entry.
type Assignment map[[16]byte][]int32

// Member is a member of the group.
type Member struct {
	// ID is unique in the group. InstanceID is empty unless the member is static.
	ID, InstanceID string
	// Topics is the subscription. Duplicates and unknown topics are ignored.
	Topics [][16]byte
	// Target is the present target. Partitions that no longer exist or are no longer subscribed
	// to are ignored.
	Target Assignment
}

// The names of the assignors.
const (
	Uniform = "uniform"
	Range   = "range"
)

// Names returns the names of all assignors, the default first.
func Names() []string { return []string{Uniform, Range} }

// Assign gives each partition of a subscribed topic to one subscriber. It returns the new targets
// by index in members, nil for a member without partitions. An unknown name selects the default
// assignor. The arguments are not modified, and the result shares no memory with them.
func Assign(name string, topics []Topic, members []Member) []Assignment {
	g := newGroup(topics, members)
	if name == Range {
		g.assignRanges()
	} else {
		g.assignUniformly(members)
	}
	return g.targets()
}

// group is the input in canonical order. It identifies a member by its rank in that order.
type group struct {
	order  []int // index in the input, by rank
	topics []topic
	byID   map[[16]byte]*topic
}

type topic struct {
	id          [16]byte
	subscribers []int32 // ascending
	owners      []int32 // by partition
}

const unowned = -1

func newGroup(topics []Topic, members []Member) *group {
	g := &group{order: make([]int, len(members)), byID: make(map[[16]byte]*topic, len(topics))}
	for i := range g.order {
		g.order[i] = i
	}
	slices.SortFunc(g.order, func(a, b int) int { return compareMembers(&members[a], &members[b]) })

	topics = slices.Clone(topics)
	slices.SortFunc(topics, func(a, b Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	g.topics = make([]topic, len(topics))
	for i, t := range topics {
		g.topics[i].id = t.ID
		g.byID[t.ID] = &g.topics[i]
	}
	for rank, i := range g.order {
		for _, id := range members[i].Topics {
			t := g.byID[id]
			if t != nil && (len(t.subscribers) == 0 || t.subscribers[len(t.subscribers)-1] != int32(rank)) {
				t.subscribers = append(t.subscribers, int32(rank))
			}
		}
	}
	for i := range g.topics {
		if t := &g.topics[i]; len(t.subscribers) > 0 {
			t.owners = slices.Repeat([]int32{unowned}, int(max(topics[i].Partitions, 0)))
		}
	}
	return g
}

// compareMembers puts static members first, by instance ID, so that a restart with a new member ID
// changes nothing.
func compareMembers(a, b *Member) int {
	if (a.InstanceID == "") != (b.InstanceID == "") {
		return cmp.Compare(b.InstanceID, a.InstanceID)
	}
	return cmp.Or(cmp.Compare(a.InstanceID, b.InstanceID), cmp.Compare(a.ID, b.ID))
}

// assignRanges splits each topic into contiguous ranges. Topics with the same subscribers and
// partition count are therefore split alike.
func (g *group) assignRanges() {
	for _, t := range g.topics {
		rest := t.owners
		for i, member := range t.subscribers {
			left := len(t.subscribers) - i
			n := (len(rest) + left - 1) / left
			for p := range n {
				rest[p] = member
			}
			rest = rest[n:]
		}
	}
}

func (g *group) targets() []Assignment {
	targets := make([]Assignment, len(g.order))
	for _, t := range g.topics {
		for p, member := range t.owners {
			i := g.order[member]
			if targets[i] == nil {
				targets[i] = Assignment{}
			}
			targets[i][t.id] = append(targets[i][t.id], int32(p))
		}
	}
	return targets
}
