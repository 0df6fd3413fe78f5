package metafsm

import (
	"cmp"
	"slices"
	"strings"
)

// BrokerChange is a broker that differs; Before is nil for a new one, After
// for one that is gone.
type BrokerChange struct{ Before, After *Broker }

// ShardChange is a shard that differs in anything, its partitions included.
type ShardChange struct{ Before, After *Shard }

// TopicChange is a topic that differs. A topic that was deleted and created
// again under its name is two changes, told apart by their ids.
type TopicChange struct{ Before, After *Topic }

// PartitionChange is a partition id whose shard or epoch base differs. A new id
// has the zero Partition in Before, one that is gone has it in After.
type PartitionChange struct {
	ID            uint64
	Before, After Partition
}

// Changes is what differs between two images, each list in the order of its
// ids, topics by name and then id.
type Changes struct {
	Brokers    []BrokerChange
	Shards     []ShardChange
	Topics     []TopicChange
	Partitions []PartitionChange
	Features   bool // features or level differ
	Moves      bool // the list of moves differs
}

// Diff returns what differs between two images of one machine. Its cost follows
// the differences, not the size of the images, apart from one pass over the
// brokers and shards. Safe for concurrent use.
func Diff(before, after *Image) Changes {
	c := Changes{
		Features: before.level != after.level || !slices.Equal(before.features, after.features),
		Moves:    !slices.Equal(before.moves, after.moves),
	}
	mergeSorted(before.brokers, after.brokers, func(b *Broker) int64 { return int64(b.ID) }, func(b, a *Broker) {
		c.Brokers = append(c.Brokers, BrokerChange{b, a})
	})
	mergeSorted(before.shards, after.shards, func(s *Shard) int64 { return int64(s.ID) }, func(b, a *Shard) { //nolint:gosec // below maxCounter
		c.Shards = append(c.Shards, ShardChange{b, a})
	})
	trieCompare(before.topics.byID.root, after.topics.byID.root, 0, func(_ TopicID, b, a **Topic) {
		c.addTopic(deref(b), deref(a))
	})
	slices.SortFunc(c.Topics, func(x, y TopicChange) int {
		tx, ty := cmp.Or(x.After, x.Before), cmp.Or(y.After, y.Before)
		return cmp.Or(strings.Compare(tx.Name, ty.Name), slices.Compare(tx.ID[:], ty.ID[:]))
	})
	slices.SortFunc(c.Partitions, func(x, y PartitionChange) int { return cmp.Compare(x.ID, y.ID) })
	return c
}

func deref[T any](p **T) *T {
	if p == nil {
		return nil
	}
	return *p
}

func (c *Changes) addTopic(before, after *Topic) {
	if before == after {
		return
	}
	c.Topics = append(c.Topics, TopicChange{before, after})
	var bs, as []Partition
	if before != nil {
		bs = before.Partitions
	}
	if after != nil {
		as = after.Partitions
	}
	for at := range max(len(bs), len(as)) {
		var b, a Partition
		if at < len(bs) {
			b = bs[at]
		}
		if at < len(as) {
			a = as[at]
		}
		switch {
		case b == a:
		case b.ID == a.ID || b.ID == 0 || a.ID == 0:
			c.Partitions = append(c.Partitions, PartitionChange{ID: max(b.ID, a.ID), Before: b, After: a})
		default: // moved: one id went and another came
			c.Partitions = append(c.Partitions, PartitionChange{ID: b.ID, Before: b}, PartitionChange{ID: a.ID, After: a})
		}
	}
}

// mergeSorted calls fn for each key whose pointers differ between two slices
// sorted by key.
func mergeSorted[T any](before, after []*T, key func(*T) int64, fn func(b, a *T)) {
	for len(before) > 0 || len(after) > 0 {
		switch {
		case len(after) == 0 || (len(before) > 0 && key(before[0]) < key(after[0])):
			fn(before[0], nil)
			before = before[1:]
		case len(before) == 0 || key(after[0]) < key(before[0]):
			fn(nil, after[0])
			after = after[1:]
		default:
			if before[0] != after[0] {
				fn(before[0], after[0])
			}
			before, after = before[1:], after[1:]
		}
	}
}
