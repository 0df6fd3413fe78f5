package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/cluster/assignor"
	"chronik/cluster/groupfsm"
	"chronik/cluster/replica"
	"chronik/protocol/batch"
)

// subscribersWithin is the time after the last fault within which the group must be stable. A dead or
// stuck member may have to time out first, and then its static successor's first attempt.
const subscribersWithin = 2*(subscriberSession+subscriberRebalance) + 10*subscriberHeartbeat

// subscribers checks what the members of a group are told against each other and against the group's
// log. It takes each batch from the first replica that applies it, before compaction.
type subscribers struct {
	w       *world
	live    []*subscriber // nil between two processes
	closing bool

	topicIDs map[string][16]byte
	logIDs   []uint64 // of the group's partition in each shard that has hosted it
	state    *groupfsm.State
	members  map[string]bool // of the consumer group in the log; empty while the group is classic
	// owners has the partitions that members consume, unless the log shows that they were removed.
	owners  map[groupfsm.TopicPartition]*subscriber
	commits []*subscriberCommit // by committed offset
	acked   map[groupfsm.TopicPartition]*subscriberCommit
}

// subscriberCommit is an attempt to commit an offset. Each one has an offset of its own.
type subscriberCommit struct {
	by       *subscriber
	tp       groupfsm.TopicPartition
	offset   int64
	position int64 // in the log; -1 if it is not there
	rejected bool
}

func newSubscribers(w *world) *subscribers {
	return &subscribers{
		w: w, topicIDs: map[string][16]byte{}, state: groupfsm.NewState(), members: map[string]bool{},
		owners: map[groupfsm.TopicPartition]*subscriber{}, acked: map[groupfsm.TopicPartition]*subscriberCommit{},
	}
}

// applied is called after a replica has applied entries.
func (g *subscribers) applied(p *peer) {
	if g.w.weather.subscribers.members == 0 {
		return
	}
	d, ok := p.sm.(*replica.Data)
	if !ok {
		return
	}
	for _, n := range g.w.nodes {
		if !n.up || n.Image.Load() == nil {
			continue
		}
		if t := n.Image.Load().Topic(handlers.OffsetsTopic); t != nil {
			if id := t.Partitions[groupfsm.PartitionFor(subscriberGroup, offsetsPartitions)].ID; !slices.Contains(g.logIDs, id) {
				g.logIDs = append(g.logIDs, id)
			}
		}
	}
	for _, id := range g.logIDs {
		if l := d.Log(id); l != nil {
			_ = eachBatch(l.View(), g.state.NextOffset(), g.replay) // if this replica is corrupt, the next one supplies it
		}
	}
}

// replay checks the state after a batch (R25).
func (g *subscribers) replay(b batch.Batch) error {
	defer g.state.Advance(b.NextOffset())
	if b.IsTransactional() { // of another group
		return nil
	}
	before, wasConsumer := g.state.Metadata(subscriberGroup), len(g.members) > 0
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		if err := g.state.Replay(r.Offset, groupfsm.NoProducer, r.Key, r.Value); err != nil {
			g.w.failf("%s: %v", handlers.OffsetsTopic, err)
		}
		g.note(r)
	}
	if err := g.state.CheckConsumerGroups(); err != nil {
		g.w.failf("%s, after offset %d: %v", handlers.OffsetsTopic, b.NextOffset()-1, err)
	}
	classic := g.state.Metadata(subscriberGroup)
	switch {
	case classic != nil && len(g.members) > 0:
		g.w.failf("%s, after offset %d: the group is of both types", handlers.OffsetsTopic, b.NextOffset()-1)
	case classic != nil && wasConsumer:
		g.w.happens("group downgraded", nil, "")
		g.checkDowngrade(classic.Members)
	case before != nil && len(before.Members) > 0 && classic == nil && len(g.members) == 0:
		g.w.failf("%s, after offset %d: the classic group was deleted with its members", handlers.OffsetsTopic, b.NextOffset()-1)
	case before != nil && len(before.Members) > 0 && len(g.members) > 0:
		g.w.happens("group upgraded", nil, "")
	case classic != nil && classic != before:
		// The log does not record what a cooperative member has yet to revoke, so an upgrade cannot know.
		for _, m := range classic.Members {
			assigned := g.decodeAssignment(m.Assignment)
			maps.DeleteFunc(g.owners, func(tp groupfsm.TopicPartition, r *subscriber) bool {
				return r.id == m.MemberID && !slices.Contains(assigned, tp)
			})
		}
	}
	maps.DeleteFunc(g.owners, func(_ groupfsm.TopicPartition, r *subscriber) bool { return !g.has(r.id) })
	return nil
}

// checkDowngrade checks that a downgraded group assigns all partitions, unless it has to rebalance:
// its record then lists the departed member, without topics.
func (g *subscribers) checkDowngrade(members []groupfsm.Member) {
	var topics []string
	var assigned []groupfsm.TopicPartition
	for _, m := range members {
		var sub kmsg.ConsumerMemberMetadata
		if sub.ReadFrom(m.Subscription) == nil && len(sub.Topics) == 0 {
			return
		}
		topics, assigned = append(topics, sub.Topics...), append(assigned, g.decodeAssignment(m.Assignment)...)
	}
	for _, topic := range topics {
		for p := range int32(topicPartitions) {
			if tp := (groupfsm.TopicPartition{Topic: topic, Partition: p}); !slices.Contains(assigned, tp) {
				g.w.failf("the group was downgraded without a rebalance, although %v has no owner", tp)
			}
		}
	}
}

// note follows the members and commits of the group.
func (g *subscribers) note(r batch.Record) {
	const offsetKey, memberKey = 1, 5
	key := kbin.Reader{Src: r.Key}
	switch kind := key.Int16(); {
	case key.String() != subscriberGroup:
	case kind == memberKey && r.Value == nil:
		delete(g.members, key.String())
	case kind == memberKey:
		g.members[key.String()] = true
	case kind == offsetKey && r.Value != nil:
		o, _ := g.state.Offset(subscriberGroup, groupfsm.TopicPartition{Topic: key.String(), Partition: key.Int32()})
		c := g.commits[o.Offset]
		c.position = r.Offset
		if owner := g.owners[c.tp]; owner != nil && owner != c.by {
			g.w.failf("%v committed an offset of %v, which %v owns", c.by, c.tp, owner)
		}
		g.checkRejected(c)
	}
}

// has reports whether the log has a member.
func (g *subscribers) has(id string) bool {
	classic := g.state.Metadata(subscriberGroup)
	return g.members[id] || classic != nil && slices.ContainsFunc(classic.Members, func(m groupfsm.Member) bool { return m.MemberID == id })
}

func (g *subscribers) size() int {
	if classic := g.state.Metadata(subscriberGroup); classic != nil {
		return len(classic.Members)
	}
	return len(g.members)
}

// claim checks that no other member consumes a partition that r was assigned (R25).
func (g *subscribers) claim(r *subscriber, tp groupfsm.TopicPartition) {
	if !g.has(r.id) {
		return
	}
	if other := g.owners[tp]; other != nil && other != r {
		g.w.failf("%v was assigned %v, which %v still owns", r, tp, other)
	}
	g.owners[tp] = r
}

func (g *subscribers) release(r *subscriber, tp groupfsm.TopicPartition) {
	if g.owners[tp] == r {
		delete(g.owners, tp)
	}
}

// topicName returns the name of a topic that was assigned by its ID, even if it has been deleted.
func (g *subscribers) topicName(id [16]byte) string {
	name := g.w.clients.admin.names[id]
	if name == "" {
		g.w.failf("topic %x was assigned but never created", id)
	}
	g.topicIDs[name] = id
	return name
}

// tryCommit returns the offset for a new commit.
func (g *subscribers) tryCommit(r *subscriber, tp groupfsm.TopicPartition) int64 {
	c := &subscriberCommit{by: r, tp: tp, offset: int64(len(g.commits)), position: -1}
	g.commits = append(g.commits, c)
	return c.offset
}

// answered checks the response to a commit against the log.
func (g *subscribers) answered(offset int64, code int16) {
	switch c := g.commits[offset]; code {
	case 0:
		g.w.counts["commit of a member"]++
		if c.position < 0 {
			g.w.failf("the commit %d of %v was acknowledged, but is not in the log", offset, c.by)
		}
		if last := g.acked[c.tp]; last == nil || last.position < c.position {
			g.acked[c.tp] = c
		}
	case kerr.StaleMemberEpoch.Code, kerr.IllegalGeneration.Code, kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code, kerr.RebalanceInProgress.Code:
		c.rejected = true
		g.checkRejected(c)
	case kerr.UnknownServerError.Code:
		c.by.fatal("OffsetCommit", code)
	}
}

func (g *subscribers) checkRejected(c *subscriberCommit) {
	if c.rejected && c.position >= 0 {
		g.w.failf("the commit %d of %v was rejected, but is in the log", c.offset, c.by)
	}
}

// fetched checks an offset that was requested after floor had been acknowledged.
func (g *subscribers) fetched(tp groupfsm.TopicPartition, floor *subscriberCommit, offset int64) {
	switch {
	case offset >= 0 && (g.commits[offset].tp != tp || g.commits[offset].position < 0):
		g.w.failf("%v has the committed offset %d, which is not in the log", tp, offset)
	case floor != nil && (offset < 0 || g.commits[offset].position < floor.position):
		g.w.failf("%v has the committed offset %d, although %d was acknowledged later", tp, offset, floor.offset)
	}
}

// settle checks that the group becomes stable, and empty once its members have left.
func (g *subscribers) settle() bool {
	if g.live == nil {
		return true
	}
	w := g.w
	if !w.soon("the group is stable", subscribersWithin, func() bool { return g.unstable() == "" }) {
		return false
	}
	w.counts["group stable"]++
	g.closing = true
	return w.soon("the group is empty", subscribersWithin, func() bool {
		return g.size() == 0 && !slices.ContainsFunc(g.live, func(r *subscriber) bool { return r != nil })
	})
}

// unstable returns why the group is not stable, or "".
func (g *subscribers) unstable() string {
	if g.live == nil || g.closing {
		return ""
	}
	image := g.w.image()
	if image == nil || slices.Contains(g.live, nil) || g.size() != len(g.live) {
		return fmt.Sprintf("the log has %d members for %v", g.size(), g.live)
	}
	var loads []int
	for _, r := range g.live {
		if r.full || !g.has(r.id) {
			return fmt.Sprintf("%v has not joined", r)
		}
		for _, tp := range r.owned {
			if image.Topic(tp.Topic) == nil || !r.subscribes(tp.Topic) || g.owners[tp] != r || !r.classic && !slices.Contains(r.assigned, tp) {
				return fmt.Sprintf("%v still consumes %v", r, tp)
			}
		}
		loads = append(loads, len(r.owned))
	}
	for _, t := range image.SortedTopics() {
		for p := range t.Partitions {
			tp := groupfsm.TopicPartition{Topic: t.Name, Partition: int32(p)}
			if g.owners[tp] == nil && slices.ContainsFunc(g.live, func(r *subscriber) bool { return r.subscribes(t.Name) }) {
				return fmt.Sprintf("%v has no owner among %v", tp, g.live)
			}
		}
	}
	if plan := g.w.weather.subscribers; plan.equal && plan.assignor == assignor.Uniform && slices.Max(loads)-slices.Min(loads) > 1 {
		return fmt.Sprintf("the members own %v partitions", loads)
	}
	return ""
}

func (r *subscriber) subscribes(topic string) bool {
	return slices.Contains(r.topics, topic) || r.regex != "" && strings.HasPrefix(topic, strings.TrimSuffix(briefTopics, ".*"))
}
