package groupfsm

import (
	"maps"
	"slices"
)

// consumer is a member of a consumer group as the leader keeps it. It may use either protocol.
type consumer struct {
	memberRecords

	id      string
	written uint64 // the draft's round in which its records last changed
	session alarm
	// rebalance is the deadline for confirming a revocation or, for a classic member, for its next
	// JoinGroup or SyncGroup.
	rebalance                  alarm
	joinedMs, heardMs, sinceMs int64
	repeatMs                   int64 // when to repeat its unacknowledged assignment, or 0
}

// draft is a consumer group as the leader keeps it: the logged state plus the records that are staged
// or in flight, with indexes and deadlines. The put methods change it and stage the record in one
// step. A failed append discards it.
type draft struct {
	epoch   *groupEpochValue
	target  *targetEpochValue
	members map[string]*consumer
	regexes map[string]*expression

	owners     map[partitionID]*consumer
	static     map[string]*consumer // by instance ID
	topics     counts               // members by subscribed topic name
	regexUsers counts
	votes      counts // members by the assignor that they name
	classics   int
	bytes      int64 // see Coordinator.Size

	round   uint64      // counts the batches that have applied, from 1
	removed []*consumer // in this round

	version    uint64 // Topics.Version + 1 at the last comparison with the group's hash
	assignedMs int64  // when this leader last computed a target
	assign     alarm
	// expiryMs is the earliest end of an overdue member's session as of scannedMs, or 0.
	expiryMs, scannedMs int64
}

// counts has no entry for the empty string or a count of 0.
type counts map[string]int

func (c counts) add(key string, n int) {
	if c[key] += n; c[key] == 0 || key == "" {
		delete(c, key)
	}
}

func newDraft(logged *consumerState) *draft {
	d := &draft{
		epoch: logged.epoch, target: logged.target, members: map[string]*consumer{}, regexes: map[string]*expression{},
		owners: map[partitionID]*consumer{}, static: map[string]*consumer{},
		topics: counts{}, regexUsers: counts{}, votes: counts{}, round: 1,
	}
	for _, id := range slices.Sorted(maps.Keys(logged.members)) {
		m := &consumer{id: id, memberRecords: logged.members[id]}
		d.members[id] = m
		d.index(m, 1)
		for p := range m.current.owned {
			d.owners[p] = m
		}
	}
	for text, v := range logged.regexes {
		d.regexes[text] = &expression{regexValue: v}
		d.bytes += stringsSize(v.Topics)
	}
	return d
}

// index adds a member's metadata to the indexes (n = 1) or removes it (n = -1).
func (d *draft) index(m *consumer, n int) {
	for _, topic := range m.meta.Topics {
		d.topics.add(topic, n)
	}
	d.regexUsers.add(m.meta.Regex, n)
	d.votes.add(m.meta.Assignor, n)
	d.bytes += int64(n) * m.meta.size(m.id)
	if m.classic() {
		d.classics += n
	}
	if n < 0 {
		delete(d.static, m.meta.InstanceID)
	} else if m.meta.InstanceID != "" {
		d.static[m.meta.InstanceID] = m
	}
}

// sorted returns the members by ID.
func (d *draft) sorted() []*consumer {
	out := make([]*consumer, 0, len(d.members))
	for _, id := range slices.Sorted(maps.Keys(d.members)) {
		out = append(out, d.members[id])
	}
	return out
}

// find returns a member and, if instance is set, checks that the member is that instance's latest.
func (d *draft) find(id, instance string) (*consumer, int16) {
	m := d.members[id]
	if instance != "" {
		if m = d.static[instance]; m != nil && m.id != id {
			return nil, codeFencedInstanceID
		}
	}
	if m == nil {
		return nil, codeUnknownMemberID
	}
	return m, codeNone
}

// full reports whether the size limit excludes a member.
func (d *draft) full(id, instance string, s *Settings) bool {
	return len(d.members) >= s.MaxSize && d.members[id] == nil && d.static[instance] == nil
}

// addConsumer adds a member without records. The caller must put its metadata and assignment.
func (g *group) addConsumer(id string, nowMs int64) *consumer {
	m := &consumer{id: id, memberRecords: noRecords, joinedMs: nowMs, heardMs: nowMs, sinceMs: nowMs}
	g.consumer.members[id] = m
	return m
}

func (g *group) putMember(m *consumer, v *memberValue) {
	d := g.consumer
	if v.Assignor != m.meta.Assignor {
		d.version = 0 // the hash includes the group's assignor
	}
	d.index(m, -1)
	m.meta, m.written, g.resized = v, d.round, true
	d.index(m, 1)
	g.stage(consumerRecord(g.id, m.id, v))
}

func (g *group) putTarget(m *consumer, v *targetValue) {
	m.target = v
	g.stage(consumerRecord(g.id, m.id, v))
}

// putCurrent changes what a member owns, and starts or stops its rebalance timeout.
func (c *Coordinator) putCurrent(g *group, m *consumer, v *currentValue, nowMs int64) {
	d := g.consumer
	d.release(m)
	if v.State != m.current.State || v.State == stateUnrevoked || (v.Epoch == epochAway) != (m.current.Epoch == epochAway) {
		m.sinceMs = nowMs
	}
	m.current, m.written = v, d.round
	for p := range v.owned {
		d.owners[p] = m
	}
	g.stage(consumerRecord(g.id, m.id, v))
	if m.rebalance.stop(); v.State == stateUnrevoked {
		c.awaitMember(g, m, nowMs)
	}
}

func (d *draft) release(m *consumer) {
	for p := range m.current.owned {
		delete(d.owners, p)
	}
}

// dropConsumer removes a member and its records.
func (g *group) dropConsumer(m *consumer) {
	d := g.consumer
	d.release(m)
	d.index(m, -1)
	delete(d.members, m.id)
	d.removed, g.resized = append(d.removed, m), true
	for _, t := range []recordType{currentType, targetType, memberType} {
		g.stage(consumerTombstone(t, g.id, m.id))
	}
}

// tombstones deletes all records of the group, in the order that Kafka's loader expects.
func (d *draft) tombstones(group string) (out []Record) {
	ids := slices.Sorted(maps.Keys(d.members))
	each := func(t recordType, names ...string) {
		for _, name := range names {
			out = append(out, consumerTombstone(t, group, name))
		}
	}
	each(currentType, ids...)
	each(targetType, ids...)
	each(targetEpochType, "")
	each(memberType, ids...)
	each(regexType, slices.Sorted(maps.Keys(d.regexes))...)
	each(groupEpochType, "")
	return out
}

// loadDraft builds a consumer group from the log. Members keep the deadlines that they had in the
// previous draft, if there was one; otherwise their deadlines start now.
func (c *Coordinator) loadDraft(g *group, logged *consumerState, nowMs int64) {
	before := map[string]*consumer{}
	if old := g.consumer; old != nil {
		before = old.members
		for _, m := range old.removed { // their timers may have fired
			m.session, m.rebalance = alarm{}, alarm{}
			before[m.id] = m
		}
	}
	g.consumer, g.protocolType, g.state, g.resized = newDraft(logged), consumerProtocolType, logged.phase(), true
	if g.state == Empty && logged.target.TimestampMs > 0 {
		g.stateMs = logged.target.TimestampMs
	}
	s := c.settings(g.id)
	for _, m := range g.consumer.sorted() {
		m.joinedMs, m.heardMs, m.sinceMs = nowMs, nowMs, nowMs
		endMs := nowMs + m.sessionMs(s)
		if old := before[m.id]; old != nil {
			m.session, m.rebalance, m.joinedMs, m.heardMs, m.sinceMs = old.session, old.rebalance, old.joinedMs, old.heardMs, old.sinceMs
			m.repeatMs = old.repeatMs
			endMs = max(m.heardMs+m.sessionMs(s), nowMs+c.cfg.PersistRetry.Milliseconds())
		}
		c.arm(&m.session, endMs, Timer{Kind: TimerConsumerSession, Group: g.id, Member: m.id})
		if m.current.State == stateUnrevoked {
			c.awaitMember(g, m, nowMs)
		} else if !m.classic() {
			m.rebalance.stop()
		}
	}
}

// acceptDraft runs when the log has caught up with the draft.
func (c *Coordinator) acceptDraft(g *group, nowMs int64) {
	g.consumer.round++
	g.consumer.removed = nil
	phase := Empty
	if logged := c.state.consumerGroup(g.id); logged != nil {
		phase = logged.phase()
	}
	if phase != g.state {
		g.transition(phase, c.stampMs(nowMs))
	}
	if phase == Stable || phase == Empty {
		g.history.settled(c.wallMs(nowMs))
	}
}

// discardDraft returns to the logged state after a failed append.
func (c *Coordinator) discardDraft(g *group, nowMs int64) {
	if logged := c.state.consumerGroup(g.id); logged != nil {
		c.loadDraft(g, logged, nowMs)
		return
	}
	g.consumer, g.resized = nil, true // it is still a classic group, whose heartbeats the draft has served
	for _, m := range g.members {
		if !m.isNew {
			c.touch(g, m, nowMs)
		}
	}
}
