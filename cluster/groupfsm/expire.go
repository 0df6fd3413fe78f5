package groupfsm

import (
	"slices"
	"time"
)

// keepEmptyConsumerGroup is how long an empty consumer group without offsets is kept. A member that
// returns after its session has ended can then rejoin; GROUP_ID_NOT_FOUND would stop it.
const keepEmptyConsumerGroup = 10 * time.Minute

// expiry returns a predicate that reports whether a group's commit for a partition has expired
// (KIP-211):
//
//   - A commit with its own retention (OffsetCommit v2-v4) uses that.
//   - For an empty group, retention starts when the last member left, or at the commit if that is
//     later. Such a commit comes from an operator or a client that assigns partitions itself. Kafka
//     ignores the commit time here.
//   - For a stable classic group of consumers, and for a consumer group (KIP-848) with members, it
//     starts at the commit, and only for topics that the group no longer subscribes to.
//   - For a simple group, it starts at the commit.
//   - A group in any other state keeps everything.
//
// A clock that was set forward by mistake must not expire a commit, so both the wall clock and the
// leadership's monotonic time must agree.
func (c *Coordinator) expiry(g *group, nowMs int64) func(TopicPartition) bool {
	simple := g.protocolType == ""
	stableConsumer := g.consumer != nil && g.state != Empty || g.state == Stable && g.protocolType == consumerProtocolType
	if !simple && g.state != Empty && !stableConsumer {
		return func(TopicPartition) bool { return false }
	}
	retentionMs := c.cfg.OffsetsRetention.Milliseconds()
	nowMs = min(nowMs, nowMs+c.day)
	subscribed := map[string]bool{}
	return func(tp TopicPartition) bool {
		o, _ := c.state.Offset(g.id, tp)
		since := o.CommitTimestampMs
		switch {
		case stableConsumer:
			reads, known := subscribed[tp.Topic]
			if !known {
				reads = g.subscribes(tp.Topic)
				subscribed[tp.Topic] = reads
			}
			if reads {
				return false
			}
		case !simple:
			since = max(since, g.stateMs)
		}
		if o.ExpireTimestampMs != noTimestamp {
			return nowMs >= o.ExpireTimestampMs
		}
		return nowMs-since >= retentionMs
	}
}

// NeedsCleanup reports whether [Coordinator.Cleanup] would write records for a group. It may be
// called at any time.
func (c *Coordinator) NeedsCleanup(groupID string, nowMs int64) bool {
	g := c.lookup(groupID, nowMs)
	if g == nil || g.inFlight != nil {
		return false
	}
	return len(c.staleOffsets(g, nowMs)) > 0 || c.removable(g, nowMs)
}

// removable reports whether nothing but the group's own record is left.
func (c *Coordinator) removable(g *group, nowMs int64) bool {
	return c.abandoned(g, nowMs) && len(c.groupTombstones(g)) > 0 &&
		len(c.state.Offsets(g.id)) == 0 && len(c.state.pendingOffsets(g.id)) == 0
}

// abandoned reports whether a group has no members and expects none.
func (c *Coordinator) abandoned(g *group, nowMs int64) bool {
	keep := min(keepEmptyConsumerGroup, c.cfg.OffsetsRetention)
	return g.state == Empty && len(g.pendingJoin) == 0 && (g.consumer == nil || c.stampMs(nowMs)-g.stateMs >= keep.Milliseconds())
}

// staleOffsets returns the partitions whose commits have expired or belong to deleted topics. It leaves
// out those that an open transaction is about to commit.
func (c *Coordinator) staleOffsets(g *group, nowMs int64) []TopicPartition {
	expired := c.expiry(g, nowMs)
	return slices.DeleteFunc(c.state.Offsets(g.id), func(tp TopicPartition) bool {
		return c.state.Unstable(g.id, tp) || !expired(tp) && !c.isOutdated(g.id, tp)
	})
}

// isOutdated reports whether a committed offset belongs to a deleted topic, even if the name has
// been reused. The leader at the time of the deletion may not have removed it.
func (c *Coordinator) isOutdated(group string, tp TopicPartition) bool {
	o, _ := c.state.Offset(group, tp)
	id, _, ok := c.topics.Topic(tp.Topic)
	return c.known && (!ok || o.TopicID != noTopicID && o.TopicID != id)
}

// Cleanup removes a group's expired offsets and those of deleted topics, and the group itself if it
// is empty and nothing else is left. Only the leader calls it, while the group is not Busy;
// followers replay the tombstones (R5).
func (c *Coordinator) Cleanup(groupID string, nowMs int64) Effects {
	g := c.lookup(groupID, nowMs)
	if g == nil {
		return c.take()
	}
	c.removeOffsets(g, c.staleOffsets(g, nowMs), nowMs)
	return c.take()
}

// RemoveTopics removes a group's offsets for deleted topics. It keeps commits for a new topic of
// the same name. The group must not be Busy.
func (c *Coordinator) RemoveTopics(groupID string, topics []string, nowMs int64) Effects {
	g := c.lookup(groupID, nowMs)
	if g == nil {
		return c.take()
	}
	gone := slices.DeleteFunc(c.state.Offsets(groupID), func(tp TopicPartition) bool {
		return !slices.Contains(topics, tp.Topic) || c.isPresent(groupID, tp)
	})
	if len(gone) > 0 {
		c.removeOffsets(g, gone, nowMs)
	}
	return c.take()
}

// isPresent reports whether a committed offset is known to belong to an existing topic.
func (c *Coordinator) isPresent(group string, tp TopicPartition) bool {
	o, _ := c.state.Offset(group, tp)
	id, _, ok := c.topics.Topic(tp.Topic)
	return ok && id != noTopicID && id == o.TopicID
}

// removeOffsets writes tombstones, a bounded number per append.
func (c *Coordinator) removeOffsets(g *group, gone []TopicPartition, nowMs int64) {
	n := min(len(gone), maxTombstones)
	var records []Record
	for _, tp := range gone[:n] {
		records = append(records, offsetTombstone(g.id, tp))
	}
	last := n == len(c.state.Offsets(g.id)) && len(c.state.pendingOffsets(g.id)) == 0
	last = last && c.abandoned(g, nowMs)
	if last {
		records = append(records, c.groupTombstones(g)...)
	}
	if len(records) == 0 {
		return
	}
	c.append(g, &write{
		applied: func(nowMs int64) {
			switch {
			case n < len(gone):
				c.removeOffsets(g, gone[n:], nowMs)
			case last:
				g.deleted()
			}
		},
		failed: func(int16, int64) {}, // the next sweep tries again
	}, records...)
}
