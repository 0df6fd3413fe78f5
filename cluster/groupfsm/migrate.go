package groupfsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/assignor"
)

// A conversion is one batch, tombstones first, so no log shows a group of both types.

// upgrade converts a classic group, which may be empty, into a consumer group. The classic members stay
// in place until the batch has applied. instance is that of the member that asks to join.
func (c *Coordinator) upgrade(g *group, instance string, s *Settings, nowMs int64) *rejection {
	members, no := c.convertMembers(g, instance, s)
	if no != nil {
		return no
	}
	if c.state.Metadata(g.id) != nil {
		g.stage(groupTombstone(g.id))
	}
	d := newDraft(newConsumerState())
	g.consumer = d
	g.open().convert = func(int64) {
		for _, m := range g.members {
			c.replyJoinError(m, m.id, codeRebalanceInProgress)
			c.replySyncError(m, codeRebalanceInProgress)
		}
		g.resetClassic()
	}
	if len(members) == 0 {
		return nil
	}
	d.epoch = &groupEpochValue{Epoch: max(g.generation, 1)}
	c.noteGroup(g, ReasonMigration, "classic to consumer", nowMs)
	for _, from := range members {
		m := g.addConsumer(from.id, nowMs)
		m.joinedMs = max(from.joinedMs, c.sinceMs)
		g.putMember(m, from.meta)
		g.putTarget(m, from.target)
		c.putCurrent(g, m, from.current, nowMs)
		c.renew(g, m, s, nowMs)
	}
	g.putTargetEpoch(d.epoch.Epoch, 0)
	topics, hash := c.subscribedTopics(d, s)
	if d.epoch.MetadataHash = hash; g.state != Stable || !covers(members, topics) { // the assignments are outdated
		d.epoch.Epoch++
	}
	g.stage(consumerRecord(g.id, "", d.epoch))
	return nil
}

// covers reports whether the members' targets include every partition of the topics.
func covers(members []*consumer, topics map[string]assignor.Topic) bool {
	assigned := map[[16]byte]int{}
	for _, m := range members {
		for id, partitions := range m.target.Partitions {
			assigned[id] += len(partitions)
		}
	}
	for _, t := range topics {
		if assigned[t.ID] != int(t.Partitions) {
			return false
		}
	}
	return true
}

// resetClassic drops the group's classic members and deadlines.
func (g *group) resetClassic() {
	g.protocolType, g.protocol, g.leader, g.generation = consumerProtocolType, "", "", 0
	g.members, g.timers, g.resized = nil, phaseTimers{}, true
	clear(g.static)
	clear(g.pendingJoin)
	clear(g.pendingSync)
}

// convertMembers returns the records that a classic group's members would have in a consumer group.
func (c *Coordinator) convertMembers(g *group, instance string, s *Settings) ([]*consumer, *rejection) {
	cannot := func(why string) *rejection {
		return reject(codeGroupIDNotFound, "Classic group %s cannot be upgraded to a consumer group while it has members: %s.", g.id, why)
	}
	_, replaces := g.static[instance]
	switch {
	case len(g.members) == 0:
		return nil, nil
	case s.Migration != MigrateBidirectional && s.Migration != MigrateUpgrade:
		return nil, cannot("group.consumer.migration.policy is " + s.Migration.String())
	case g.protocolType != consumerProtocolType:
		return nil, cannot("they do not use the consumer embedded protocol")
	case len(g.members) > s.MaxSize:
		return nil, cannot("their number exceeds group.consumer.max.size")
	case len(g.members) == s.MaxSize && (!replaces || instance == ""):
		return nil, errGroupFull(g, s)
	}
	var out []*consumer
	taken := map[partitionID]bool{}
	for _, m := range g.members {
		if m.isNew { // it owns nothing and may not know its ID; it will join again
			continue
		}
		converted, problem := c.convertMember(m, max(g.generation, 1), taken)
		switch {
		case problem != "":
			return nil, cannot(problem)
		case converted == nil:
			return nil, reject(codeCoordinatorLoading, "The coordinator is loading the topics of group %s.", g.id)
		}
		out = append(out, converted)
	}
	// A cooperative member may still own partitions that its assignment lacks, until it joins again.
	for _, m := range out {
		sub, _ := m.meta.Classic.subscription()
		for _, t := range c.claimsOf(&sub) {
			for _, p := range t.Partitions {
				if id := (partitionID{t.TopicID, p}); !taken[id] {
					taken[id], m.current.State = true, stateUnrevoked
					m.current.Revoking.add(t.TopicID, ownedPartition{p, m.current.Epoch})
				}
			}
		}
		m.current.Revoking.sort()
	}
	return out, nil
}

// convertMember adds the member's assignment to taken. It returns neither a member nor a problem if
// this node may not know an assigned topic yet.
func (c *Coordinator) convertMember(m *member, epoch int32, taken map[partitionID]bool) (_ *consumer, problem string) {
	classic := newClassicValue(m.sessionMs, m.protocols)
	sub, readable := classic.subscription()
	var assignment kmsg.ConsumerMemberAssignment
	switch {
	case !readable || len(m.assignment) > 0 && assignment.ReadFrom(m.assignment) != nil:
		return nil, "a subscription or assignment is malformed"
	case len(assignment.UserData) > 0:
		return nil, "their assignor stores user data in assignments"
	}
	current := &currentValue{Epoch: epoch, PreviousEpoch: epoch, Assigned: ownedPartitions{}, Revoking: ownedPartitions{}}
	for _, t := range assignment.Topics {
		id, _, ok := c.topics.Topic(t.Topic)
		if !ok && !c.known {
			return nil, ""
		}
		for i := 0; ok && i < len(t.Partitions); i++ {
			p := partitionID{id, t.Partitions[i]}
			if taken[p] {
				return nil, "their assignor has assigned a partition twice"
			}
			taken[p] = true
			current.Assigned.add(id, ownedPartition{p.partition, epoch})
		}
	}
	current.Assigned.sort()
	meta := &memberValue{
		InstanceID: deref(m.instanceID), RackID: deref(sub.Rack), ClientID: m.clientID, ClientHost: m.clientHost,
		Topics: sortedSet(sub.Topics), RebalanceTimeoutMs: m.rebalanceMs, Classic: classic,
	}
	return &consumer{id: m.id, joinedMs: m.joinedMs, memberRecords: memberRecords{meta, &targetValue{current.Assigned.numbers()}, current}}, ""
}

// downgrade converts a consumer group into a classic group if only classic members are left and the
// settings allow it. gone has just left, or heir has replaced it. The group then rebalances, unless
// heir has taken over in a stable group.
func (c *Coordinator) downgrade(g *group, gone, heir *consumer, s *Settings, nowMs int64) bool {
	d := g.consumer
	if d.classics == 0 || d.classics < len(d.members) || d.classics > c.cfg.MaxGroupSize ||
		s.Migration != MigrateBidirectional && s.Migration != MigrateDowngrade {
		return false
	}
	members, leader := d.sorted(), heir
	if leader == nil {
		leader = members[0]
	}
	protocol, ok := d.commonProtocol(leader.meta.Classic, nil)
	if !ok {
		return false
	}
	classic := newGroup(g.id, c.stampMs(nowMs))
	classic.protocol, classic.leader = protocol, leader.id
	for _, m := range members {
		classic.add(c.classicMember(m), consumerProtocolType)
		classic.generation = max(classic.generation, m.current.Epoch)
	}
	stable := heir != nil && c.known && !c.topicsStale(d) && d.epoch.Epoch == d.target.Epoch &&
		!slices.ContainsFunc(members, func(m *consumer) bool { return !m.reconciled(d.target.Epoch) })
	meta := classic.snapshotMetadata(currentAssignment)
	if !stable { // the departed member makes the next coordinator rebalance too
		none := kmsg.NewConsumerMemberMetadata()
		meta.Members = append(meta.Members, Member{MemberID: gone.id, SessionTimeoutMs: goneSessionMs, Subscription: none.AppendTo(nil)})
	}
	c.noteGroup(g, ReasonMigration, "consumer to classic", nowMs)
	g.stage(append(d.tombstones(g.id), groupRecord(g.id, meta))...)
	g.batch.convert = func(nowMs int64) {
		g.consumer, g.members, g.static, g.resized = nil, classic.members, classic.static, true
		g.protocol, g.leader, g.generation = classic.protocol, classic.leader, classic.generation
		g.transition(Stable, classic.stateMs)
		for _, m := range g.members {
			c.touch(g, m, nowMs)
		}
		if stable {
			g.history.settled(c.wallMs(nowMs))
			return
		}
		g.protocol = "" // members were told different ones, which a SyncGroup in flight may name
		c.prepareRebalance(g, nowMs)
	}
	return true
}

// classicMember converts a member for a downgrade. Its assignment is all that it owns: if the group is
// upgraded before it has rebalanced, no other member may get what this one has yet to revoke (R25).
func (c *Coordinator) classicMember(from *consumer) *member {
	owned := ownedPartitions{}
	for p := range from.current.owned {
		owned.add(p.topic, ownedPartition{Partition: p.partition})
	}
	owned.sort()
	m := &member{
		id: from.id, clientID: from.meta.ClientID, clientHost: from.meta.ClientHost, joinedMs: from.joinedMs,
		rebalanceMs: from.meta.RebalanceTimeoutMs, sessionMs: from.meta.Classic.SessionTimeoutMs,
		assignment: c.classicAssignment(from, owned, Call{}), instanceID: optional(from.meta.InstanceID), oldEpoch: from.current.Epoch,
	}
	for _, p := range from.meta.Classic.Protocols {
		m.protocols = append(m.protocols, protocol{p.Name, p.Metadata})
	}
	return m
}

// joinEmptyConsumerGroup deletes a consumer group without members, and then lets the request begin a
// classic group. The offsets stay.
func (c *Coordinator) joinEmptyConsumerGroup(g *group, call Call, r *kmsg.JoinGroupRequest) {
	p := parked{token: call.Token, version: r.Version}
	switch {
	case r.MemberID != "":
		c.joinError(p, r.MemberID, codeUnknownMemberID)
	case r.ProtocolType == "" || len(r.Protocols) == 0:
		c.joinError(p, "", codeInconsistentProtocol)
	default:
		c.append(g, &write{
			applied: func(nowMs int64) {
				g.deleted()
				call.NowMs = nowMs
				c.joinGroup(call, r)
			},
			failed: func(code int16, _ int64) { c.joinError(p, "", retriableWriteError(code)) },
		}, g.consumer.tombstones(g.id)...)
	}
}
