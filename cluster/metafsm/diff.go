package metafsm

import (
	"cmp"
	"slices"
	"strings"
)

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

// Changes lists the differences between two images that matter to a node that hosts shards. Each
// list is sorted by ID; topics are sorted by name and then ID.
type Changes struct {
	Shards     []ShardChange
	Topics     []TopicChange
	Partitions []PartitionChange
	Moves      bool // the list of moves differs
}

// Diff returns what differs between two images of one machine. Its cost follows
// the differences, not the size of the images, apart from one pass over the
// shards. Safe for concurrent use.
func Diff(before, after *Image) Changes {
	c := Changes{Moves: !slices.Equal(before.moves, after.moves)}
	c.addShards(before.shards, after.shards)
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

// addShards compares two lists in the order of their ids.
func (c *Changes) addShards(before, after []*Shard) {
	for len(before) > 0 || len(after) > 0 {
		var s ShardChange
		switch {
		case len(after) == 0 || (len(before) > 0 && before[0].ID < after[0].ID):
			s.Before, before = before[0], before[1:]
		case len(before) == 0 || after[0].ID < before[0].ID:
			s.After, after = after[0], after[1:]
		default:
			s, before, after = ShardChange{before[0], after[0]}, before[1:], after[1:]
		}
		if s.Before != s.After {
			c.Shards = append(c.Shards, s)
		}
	}
}
