package groupfsm

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"chronik/cluster/assignor"
)

// topicsStale reports whether the metadata has changed since the group's hash was checked. A new
// leader first waits for TopicsKnown, because older metadata would revoke the partitions of new topics.
func (c *Coordinator) topicsStale(d *draft) bool {
	return c.known && d.version != c.topics.Version()+1
}

// targetDue reports whether the target is outdated and the assignment interval has passed.
func (d *draft) targetDue(s *Settings, nowMs int64) bool {
	return d.epoch.Epoch > d.target.Epoch && (d.assignedMs == 0 || nowMs-d.assignedMs >= s.AssignmentInterval.Milliseconds())
}

// advance raises the group epoch if members or topics have changed, and computes a target if one is due.
func (c *Coordinator) advance(g *group, s *Settings, changed bool, nowMs int64) {
	d := g.consumer
	if !changed && !c.topicsStale(d) && !d.targetDue(s, nowMs) {
		return
	}
	if topics := c.raiseEpoch(g, s, changed, nowMs); d.targetDue(s, nowMs) {
		c.computeTarget(g, chooseAssignor(d.votes, s), topics, nowMs)
	}
}

// raiseEpoch raises the group epoch if changed is set or the hash differs. It returns the subscribed
// topics that exist.
func (c *Coordinator) raiseEpoch(g *group, s *Settings, changed bool, nowMs int64) map[string]assignor.Topic {
	d := g.consumer
	topics, hash := c.subscribedTopics(d, s)
	if !changed && hash == d.epoch.MetadataHash {
		return topics
	}
	if !changed {
		c.noteGroup(g, ReasonTopicsChanged, "", nowMs)
	}
	d.epoch = &groupEpochValue{Epoch: d.epoch.Epoch + 1, MetadataHash: hash}
	g.stage(consumerRecord(g.id, "", d.epoch))
	if len(d.members) == 0 { // nobody would ask for the target. The retention of offsets starts at its timestamp
		g.putTargetEpoch(d.epoch.Epoch, c.stampMs(nowMs))
	}
	return topics
}

func (g *group) putTargetEpoch(epoch int32, stampMs int64) {
	g.consumer.target = &targetEpochValue{Epoch: epoch, TimestampMs: stampMs}
	g.stage(consumerRecord(g.id, "", g.consumer.target))
}

// subscribedTopics returns the subscribed topics that exist, and a hash of the input of an assignment
// apart from the members: these topics and the assignor.
func (c *Coordinator) subscribedTopics(d *draft, s *Settings) (map[string]assignor.Topic, int64) {
	if d.version = 0; c.known {
		d.version = c.topics.Version() + 1
	}
	names := slices.Collect(maps.Keys(d.topics))
	for _, e := range d.regexes {
		names = append(names, e.Topics...)
	}
	topics := make(map[string]assignor.Topic, len(names))
	input := []byte(chooseAssignor(d.votes, s))
	for _, name := range sortedSet(names) {
		if id, partitions, ok := c.topics.Topic(name); ok {
			topics[name] = assignor.Topic{ID: id, Partitions: partitions}
			input = binary.BigEndian.AppendUint32(append(input, id[:]...), uint32(partitions))
		}
	}
	h := fnv.New64a()
	_, _ = h.Write(input)
	return topics, int64(h.Sum64())
}

// chooseAssignor returns the configured assignor that most members name. The earlier one wins a tie.
func chooseAssignor(votes counts, s *Settings) string {
	best := assignor.Uniform
	for i, name := range s.Assignors {
		if i == 0 || votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// computeTarget computes the target for the group epoch and writes it for the members whose part has
// changed.
func (c *Coordinator) computeTarget(g *group, name string, topics map[string]assignor.Topic, nowMs int64) {
	d := g.consumer
	members := d.sorted()
	input := make([]assignor.Member, len(members))
	for i, m := range members {
		input[i] = assignor.Member{ID: m.id, InstanceID: m.meta.InstanceID, Target: m.target.Partitions}
		for _, names := range [...][]string{m.meta.Topics, d.matches(m.meta.Regex)} {
			for _, name := range names {
				if t, ok := topics[name]; ok {
					input[i].Topics = append(input[i].Topics, t.ID)
				}
			}
		}
	}
	for i, target := range assignor.Assign(name, slices.Collect(maps.Values(topics)), input) {
		if m := members[i]; m.target == noTarget || !maps.EqualFunc(target, m.target.Partitions, slices.Equal) {
			g.putTarget(m, &targetValue{Partitions: target})
		}
	}
	g.putTargetEpoch(d.epoch.Epoch, c.stampMs(nowMs))
	d.assignedMs = nowMs
	g.batch.rebalances++
}
