package groupfsm

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// partitionID names a partition by its topic's ID.
type partitionID struct {
	topic     [16]byte
	partition int32
}

func (a partitionID) compare(b partitionID) int {
	return cmp.Or(compareIDs(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

func compareIDs(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) }

// claims are the partitions that a client reports to own. nil means that it has not reported them.
type claims = []kmsg.ConsumerGroupHeartbeatRequestTopic

// owned yields the member's partitions, assigned or pending revocation, in no particular order.
func (v *currentValue) owned(yield func(partitionID) bool) {
	for _, set := range [...]ownedPartitions{v.Assigned, v.Revoking} {
		for topic, partitions := range set {
			for _, p := range partitions {
				if !yield(partitionID{topic, p.Partition}) {
					return
				}
			}
		}
	}
}

// find returns the epoch at which a partition was assigned.
func (o ownedPartitions) find(topic [16]byte, partition int32) (epoch int32, ok bool) {
	i, ok := slices.BinarySearchFunc(o[topic], partition, func(p ownedPartition, n int32) int { return cmp.Compare(p.Partition, n) })
	if !ok {
		return 0, false
	}
	return o[topic][i].Epoch, true
}

// add appends a partition. Out of order, it must be followed by sort.
func (o ownedPartitions) add(topic [16]byte, p ownedPartition) { o[topic] = append(o[topic], p) }

func (o ownedPartitions) sort() {
	for _, partitions := range o {
		slices.SortFunc(partitions, func(a, b ownedPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	}
}

func (o ownedPartitions) equal(other ownedPartitions) bool {
	return maps.EqualFunc(o, other, slices.Equal)
}

// numbers returns the partitions without their epochs.
func (o ownedPartitions) numbers() map[[16]byte][]int32 {
	out := make(map[[16]byte][]int32, len(o))
	for topic, partitions := range o {
		for _, p := range partitions {
			out[topic] = append(out[topic], p.Partition)
		}
	}
	return out
}

// overlap counts the claimed partitions that are in o, and those that are not.
func (o ownedPartitions) overlap(claimed claims) (inside, outside int) {
	for i := range claimed {
		for _, p := range claimed[i].Partitions {
			if _, ok := o.find(claimed[i].TopicID, p); ok {
				inside++
			} else {
				outside++
			}
		}
	}
	return inside, outside
}

// held reports whether the client may still own one of the partitions.
func (o ownedPartitions) held(claimed claims) bool {
	inside, _ := o.overlap(claimed)
	return inside > 0 || claimed == nil && len(o) > 0
}

// is reports whether the client claims exactly these partitions.
func (o ownedPartitions) is(claimed claims) bool {
	inside, outside := o.overlap(claimed)
	for _, partitions := range o {
		inside -= len(partitions)
	}
	return inside == 0 && outside == 0
}

// reconcile returns a member's next step towards its target, or nil if it cannot take one. The
// member first revokes what it has lost, at its old epoch. It then moves to the assignment epoch and
// gets the partitions that no other member owns (R25).
func (c *Coordinator) reconcile(d *draft, m *consumer, claimed claims, resubscribed bool) *currentValue {
	now := m.current
	if m.reconciled(d.target.Epoch) && !resubscribed || now.Revoking.held(claimed) {
		return nil
	}
	target := c.targetOf(d, m)
	next := &currentValue{Epoch: now.Epoch, PreviousEpoch: now.Epoch, Assigned: ownedPartitions{}}
	lost := ownedPartitions{}
	for topic, partitions := range now.Assigned {
		for _, p := range partitions {
			if _, keep := slices.BinarySearch(target[topic], p.Partition); keep {
				next.Assigned.add(topic, p)
			} else {
				lost.add(topic, p)
			}
		}
	}
	if lost.held(claimed) {
		next.State, next.Revoking = stateUnrevoked, lost
		return next
	}
	next.Epoch = d.target.Epoch
	for topic, partitions := range target {
		for _, p := range partitions {
			if owner := d.owners[partitionID{topic, p}]; owner != nil && owner != m {
				next.State = stateUnreleased
			} else if _, kept := now.Assigned.find(topic, p); !kept {
				next.Assigned.add(topic, ownedPartition{p, next.Epoch})
			}
		}
	}
	next.Assigned.sort()
	if next.Epoch == now.Epoch && next.State == now.State && next.Assigned.equal(now.Assigned) {
		return nil
	}
	return next
}

// targetOf returns a member's target. If that is outdated, it omits the topics that the member no
// longer subscribes to.
func (c *Coordinator) targetOf(d *draft, m *consumer) map[[16]byte][]int32 {
	if d.epoch.Epoch == d.target.Epoch {
		return m.target.Partitions
	}
	target := maps.Clone(m.target.Partitions)
	for id := range target {
		if name, ok := c.topics.Name(id); ok && !contains(m.meta.Topics, name) && !contains(d.matches(m.meta.Regex), name) {
			delete(target, id)
		}
	}
	return target
}

func contains(sorted []string, s string) bool {
	_, ok := slices.BinarySearch(sorted, s)
	return ok
}

// sortedSet returns the distinct strings in order, in a new slice.
func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }
