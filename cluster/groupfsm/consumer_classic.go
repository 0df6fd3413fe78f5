package groupfsm

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A consumer group serves classic members without a barrier: JoinGroup is their heartbeat, the
// generation is the member epoch, and SyncGroup returns what the coordinator has assigned.

// highestAssignmentVersion is the latest version of the assignment that SyncGroup embeds.
const highestAssignmentVersion = 3

// subscription decodes the subscription in a classic member's preferred protocol.
func (v *classicValue) subscription() (sub kmsg.ConsumerMemberMetadata, ok bool) {
	ok = len(v.Protocols) > 0 && sub.ReadFrom(v.Protocols[0].Metadata) == nil && sub.Version >= 0
	return sub, ok
}

func newClassicValue(sessionMs int32, protocols []protocol) *classicValue {
	v := &classicValue{SessionTimeoutMs: sessionMs}
	for _, p := range protocols {
		v.Protocols = append(v.Protocols, classicProtocol{p.name, p.metadata})
	}
	return v
}

func (v *classicValue) supports(name string) bool {
	return slices.ContainsFunc(v.Protocols, func(p classicProtocol) bool { return p.Name == name })
}

// commonProtocol returns the first offered protocol that all classic members but one support.
func (d *draft) commonProtocol(offered *classicValue, except *consumer) (string, bool) {
next:
	for _, p := range offered.Protocols {
		for _, m := range d.members {
			if m != except && m.classic() && !m.meta.Classic.supports(p.Name) {
				continue next
			}
		}
		return p.Name, true
	}
	return "", false
}

// claimsOf returns the partitions that a classic member owns as it joins. An eager member owns none.
func (c *Coordinator) claimsOf(sub *kmsg.ConsumerMemberMetadata) claims {
	out := claims{}
	for _, t := range sub.OwnedPartitions {
		if id, _, ok := c.topics.Topic(t.Topic); ok && len(t.Partitions) > 0 {
			out = append(out, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: id, Partitions: t.Partitions})
		}
	}
	return out
}

// classicJoin is a JoinGroup for a consumer group.
type classicJoin struct {
	meta     *memberValue
	claimed  claims
	protocol string
	known    *consumer // the member, or the previous incarnation of a static one
}

func (c *Coordinator) checkClassicJoin(d *draft, call Call, r *kmsg.JoinGroupRequest, s *Settings) (j classicJoin, code int16) {
	instance, classic := deref(r.InstanceID), newClassicValue(r.SessionTimeoutMillis, protocolsFrom(r))
	sub, readable := classic.subscription()
	j.claimed = c.claimsOf(&sub)
	if r.MemberID == "" {
		j.known, j.claimed = d.static[instance], claims{}
	} else if j.known, code = d.find(r.MemberID, instance); code == codeUnknownMemberID && instance == "" && len(j.claimed) == 0 {
		code = codeNone // an ID from MEMBER_ID_REQUIRED. A member that was removed must first drop its partitions
	}
	protocol, compatible := d.commonProtocol(classic, j.known)
	isClassic := j.known != nil && j.known.classic()
	switch {
	case d.full(r.MemberID, instance, s):
		return j, codeGroupMaxSizeReached
	case r.ProtocolType != consumerProtocolType || !compatible, s.Migration == MigrateDisabled && !isClassic:
		return j, codeInconsistentProtocol
	case r.MemberID == "" && instance == "" && r.Version >= knownMemberVersion:
		return j, codeMemberIDRequired
	case !readable:
		return j, codeInconsistentProtocol
	case code != codeNone:
		return j, code
	case !storable(r.MemberID), r.MemberID != "" && j.known != nil && !isClassic:
		return j, codeUnknownMemberID
	case !c.known && len(j.claimed) < len(sub.OwnedPartitions) && c.namesUnknownTopic(&sub):
		return j, codeCoordinatorLoading // its claim on that topic would be lost
	}
	if j.known != nil {
		instance = cmp.Or(instance, j.known.meta.InstanceID)
	}
	j.protocol, j.meta = protocol, &memberValue{
		InstanceID: instance, RackID: deref(sub.Rack), ClientID: call.ClientID, ClientHost: call.ClientHost,
		Topics:             sortedSet(slices.DeleteFunc(sub.Topics, func(topic string) bool { return !call.mayDescribe(topic) })),
		RebalanceTimeoutMs: rebalanceTimeout(r), Classic: classic,
	}
	return j, codeNone
}

func (c *Coordinator) namesUnknownTopic(sub *kmsg.ConsumerMemberMetadata) bool {
	return slices.ContainsFunc(sub.OwnedPartitions, func(t kmsg.ConsumerMemberMetadataOwnedPartition) bool {
		_, _, ok := c.topics.Topic(t.Topic)
		return !ok
	})
}

// joinConsumerGroup handles JoinGroup for a consumer group that has members.
func (c *Coordinator) joinConsumerGroup(g *group, call Call, r *kmsg.JoinGroupRequest) {
	p, s := parked{token: call.Token, version: r.Version}, c.settings(g.id)
	j, code := c.checkClassicJoin(g.consumer, call, r, s)
	m, id := j.known, cmp.Or(r.MemberID, newMemberID(cmp.Or(deref(r.InstanceID), call.ClientID), call.Unique))
	switch {
	case code == codeMemberIDRequired:
		c.joinError(p, id, code)
		return
	case code != codeNone:
		c.joinError(p, r.MemberID, code)
		return
	case m == nil:
		m = g.addConsumer(id, call.NowMs)
	case m.id != id:
		m = c.replaceConsumer(g, m, id, call.NowMs)
	}
	if m != j.known {
		c.noteConsumer(g, m, j.meta, ReasonJoin, r.Reason, call.NowMs)
	}
	c.update(g, m, j.meta, j.claimed, call, s)
	m.rebalance.stop()
	c.awaitMember(g, m, call.NowMs) // for its SyncGroup
	downgraded := j.known != nil && !j.known.classic() && c.downgrade(g, j.known, m, s, call.NowMs)
	resp := &kmsg.JoinGroupResponse{
		Version: r.Version, Generation: m.current.Epoch, MemberID: id, ProtocolType: new(consumerProtocolType), Protocol: &j.protocol,
	}
	c.respond(g, call, r, func(int64) {
		if downgraded && g.state == Stable && r.Version >= skipAssignmentVersion {
			c.answerJoin(g, g.member(id), p, id, true, true) // as the leader, it watches the topics from now on
			return
		}
		c.reply(call.Token, resp)
	})
}

// findClassic returns the classic member that sent a request with its current generation.
func (d *draft) findClassic(id string, instance *string, generation int32) (*consumer, int16) {
	m, code := d.find(id, deref(instance))
	switch {
	case code != codeNone:
		return nil, code
	case !m.classic():
		return nil, codeUnknownMemberID
	case generation != m.current.Epoch:
		return nil, codeIllegalGeneration
	}
	return m, codeNone
}

// syncConsumerGroup handles SyncGroup for a consumer group.
func (c *Coordinator) syncConsumerGroup(g *group, call Call, r *kmsg.SyncGroupRequest) {
	p := parked{token: call.Token, version: r.Version}
	m, code := g.consumer.findClassic(r.MemberID, r.InstanceID, r.Generation)
	switch {
	case code != codeNone:
	case differs(r.ProtocolType, consumerProtocolType) || r.Protocol != nil && !m.meta.Classic.supports(*r.Protocol):
		code = codeInconsistentProtocol
	case m.current.Epoch < g.consumer.target.Epoch && m.current.State != stateUnrevoked, !c.canName(m.current.Assigned):
		code = codeRebalanceInProgress
		c.awaitMember(g, m, call.NowMs)
	}
	if code != codeNone {
		c.syncError(p, code)
		return
	}
	c.renew(g, m, c.settings(g.id), call.NowMs)
	if m.rebalance.stop(); m.current.State == stateUnrevoked {
		c.awaitMember(g, m, call.NowMs)
	}
	c.replyUnbacked(call.Token, &kmsg.SyncGroupResponse{
		Version: r.Version, ProtocolType: new(consumerProtocolType), Protocol: cmp.Or(r.Protocol, &m.meta.Classic.Protocols[0].Name),
		MemberAssignment: c.classicAssignment(m, m.current.Assigned, call),
	}, true)
}

// canName reports whether each topic has a name or was deleted. A new leader's metadata may be behind.
func (c *Coordinator) canName(partitions ownedPartitions) bool {
	return c.known || len(c.namedPartitions(partitions.numbers()).TopicPartitions) == len(partitions)
}

// classicAssignment encodes partitions in the version of a classic member's subscription.
func (c *Coordinator) classicAssignment(m *consumer, partitions ownedPartitions, call Call) []byte {
	sub, _ := m.meta.Classic.subscription()
	out := kmsg.ConsumerMemberAssignment{Version: min(sub.Version, highestAssignmentVersion)}
	for _, t := range c.namedPartitions(partitions.numbers()).TopicPartitions {
		if call.mayDescribe(t.Topic) {
			out.Topics = append(out.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
	}
	return out.AppendTo(nil)
}

// classicHeartbeat handles Heartbeat for a consumer group. It makes the member rejoin if that would
// move it towards its target.
func (c *Coordinator) classicHeartbeat(g *group, call Call, r *kmsg.HeartbeatRequest) int16 {
	d, s := g.consumer, c.settings(g.id)
	m, code := d.findClassic(r.MemberID, r.InstanceID, r.Generation)
	if code == codeIllegalGeneration && d.members[r.MemberID].written == d.round {
		return codeRebalanceInProgress // its new epoch has not applied yet
	}
	if code != codeNone {
		return code
	}
	c.renew(g, m, s, call.NowMs)
	if c.topicsStale(d) || d.targetDue(s, call.NowMs) { // no other member may be there to notice
		c.arm(&d.assign, call.NowMs, Timer{Kind: TimerAssign, Group: g.id})
	}
	if m.current.State != stateUnrevoked && c.reconcile(d, m, nil, false) == nil {
		return codeNone
	}
	c.awaitMember(g, m, call.NowMs)
	return codeRebalanceInProgress
}
