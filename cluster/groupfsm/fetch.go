package groupfsm

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetched is the result for one partition of an OffsetFetch.
type fetched struct {
	offset   int64
	epoch    int32
	metadata string
	code     int16
}

// committed reads one committed offset. It returns -1 without an error if there is none, or if it
// belongs to an earlier topic of the same name. With stable, it rejects an offset that a
// transaction is about to change (KIP-447).
func (c *Coordinator) committed(group string, t resolved, partition int32, stable bool) fetched {
	tp := TopicPartition{t.name, partition}
	if stable && c.state.Unstable(group, tp) {
		return fetched{offset: noOffset, epoch: noEpoch, code: codeUnstableOffsetCommit}
	}
	o, ok := c.state.Offset(group, tp)
	if ok && o.TopicID != noTopicID && o.TopicID != t.id {
		ok, c.doubt = false, c.doubt || !t.byID && !c.known
	}
	if !ok {
		return fetched{offset: noOffset, epoch: noEpoch}
	}
	return fetched{offset: o.Offset, epoch: o.LeaderEpoch, metadata: o.Metadata}
}

// offsetFetch handles OffsetFetch v1-v10. Classic groups ignore the member ID and epoch of v9. The
// caller first confirms that this node still leads (R7).
func (c *Coordinator) offsetFetch(call Call, r *kmsg.OffsetFetchRequest) {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Version = r.Version
	stable := r.Version >= 7 && r.RequireStable
	c.doubt = false
	if r.Version < 8 {
		resp.Topics = c.fetchTopics(r, stable)
	}
	for i := range r.Groups {
		resp.Groups = append(resp.Groups, c.fetchGroup(&r.Groups[i], r.Version, stable))
	}
	if c.doubt {
		c.reply(call.Token, ErrorResponse(r, codeCoordinatorLoading))
		return
	}
	c.reply(call.Token, resp)
}

// named returns the current topic of a name. An unknown topic has no ID.
func (c *Coordinator) named(name string) resolved {
	id, _, _ := c.topics.Topic(name)
	return resolved{name: name, id: id}
}

// fetchTopics answers the one group of v1-v7. Null topics mean all of them
// from v2 on.
func (c *Coordinator) fetchTopics(r *kmsg.OffsetFetchRequest, stable bool) []kmsg.OffsetFetchResponseTopic {
	asked := r.Topics
	if asked == nil && r.Version >= 2 {
		for _, t := range c.allTopics(r.Group) {
			qt := kmsg.NewOffsetFetchRequestTopic()
			qt.Topic, qt.Partitions = t.name, t.partitions
			asked = append(asked, qt)
		}
	}
	out := make([]kmsg.OffsetFetchResponseTopic, 0, len(asked))
	for i := range asked {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = asked[i].Topic
		topic := c.named(t.Topic)
		for _, partition := range asked[i].Partitions {
			f := c.committed(r.Group, topic, partition, stable)
			p := kmsg.NewOffsetFetchResponseTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch = partition, f.offset, f.epoch
			p.Metadata, p.ErrorCode = new(f.metadata), f.code
			t.Partitions = append(t.Partitions, p)
		}
		out = append(out, t)
	}
	return out
}

func (c *Coordinator) fetchGroup(q *kmsg.OffsetFetchRequestGroup, version int16, stable bool) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group = q.Group
	if out.ErrorCode = c.admitFetch(q, version); out.ErrorCode != codeNone {
		return out
	}
	byID := version >= topicIDFetchVersion
	if q.Topics == nil {
		for _, at := range c.allTopics(q.Group) {
			t := c.named(at.name)
			if byID && t.id == noTopicID { // deleted, so the response cannot name it by ID
				continue
			}
			out.Topics = append(out.Topics, c.fetchTopic(q.Group, t, codeNone, at.partitions, stable))
		}
		return out
	}
	for i := range q.Topics {
		qt := &q.Topics[i]
		t, code := c.named(qt.Topic), codeNone
		if byID {
			name, ok := c.topics.Name(qt.TopicID)
			t = resolved{name: name, id: qt.TopicID, byID: true}
			if !ok {
				code = codeUnknownTopicID
			}
		}
		out.Topics = append(out.Topics, c.fetchTopic(q.Group, t, code, qt.Partitions, stable))
	}
	return out
}

func (c *Coordinator) fetchTopic(group string, t resolved, code int16, partitions []int32, stable bool) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.NewOffsetFetchResponseGroupTopic()
	out.Topic, out.TopicID = t.name, t.id
	for _, partition := range partitions {
		f := fetched{offset: noOffset, epoch: noEpoch, code: code}
		if code == codeNone {
			f = c.committed(group, t, partition, stable)
		}
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch = partition, f.offset, f.epoch
		p.Metadata, p.ErrorCode = new(f.metadata), f.code
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

type topicPartitions struct {
	name       string
	partitions []int32
}

// allTopics groups a group's committed offsets by topic, sorted.
func (c *Coordinator) allTopics(group string) []topicPartitions {
	var out []topicPartitions
	for _, tp := range c.state.Offsets(group) {
		if len(out) == 0 || out[len(out)-1].name != tp.Topic {
			out = append(out, topicPartitions{name: tp.Topic})
		}
		last := &out[len(out)-1]
		last.partitions = append(last.partitions, tp.Partition)
	}
	return out
}
