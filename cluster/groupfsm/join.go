package groupfsm

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// knownMemberVersion is the first JoinGroup version whose clients must come
// back with the member id they were given (KIP-394), skipAssignmentVersion
// the first that can be told to keep the assignment (KIP-814).
const (
	knownMemberVersion    = 4
	skipAssignmentVersion = 9
)

// joinGroup handles JoinGroup v0-v9.
func (c *Coordinator) joinGroup(call Call, r *kmsg.JoinGroupRequest) {
	p := parked{token: call.Token, version: r.Version}
	if code := c.checkJoin(r); code != codeNone {
		c.joinError(p, r.MemberID, code)
		return
	}
	g := c.lookup(r.Group, call.NowMs)
	if g == nil {
		if r.MemberID != "" {
			c.joinError(p, r.MemberID, codeUnknownMemberID)
			return
		}
		g = newGroup(r.Group, c.stampMs(call.NowMs))
		c.groups[r.Group] = g
	}
	ps := protocolsFrom(r)
	switch {
	case g.consumer != nil && g.headcount() == 0:
		c.joinEmptyConsumerGroup(g, call, r)
	case g.consumer != nil:
		c.joinConsumerGroup(g, call, r)
	case !c.accepts(g, r.MemberID):
		if m := g.member(r.MemberID); m != nil {
			c.removeMember(g, m)
		}
		delete(g.pendingJoin, r.MemberID)
		c.joinError(p, "", codeGroupMaxSizeReached)
		c.maybeCompleteJoin(g, call.NowMs, nil)
	case !g.supportsProtocols(r.ProtocolType, ps):
		c.joinError(p, r.MemberID, codeInconsistentProtocol)
	case r.MemberID == "":
		c.joinNew(g, call, r, ps)
	default:
		c.joinKnown(g, call, r, ps)
	}
}

// checkJoin returns the error of a request that no group can accept.
func (c *Coordinator) checkJoin(r *kmsg.JoinGroupRequest) int16 {
	session := int64(r.SessionTimeoutMillis)
	longName := func(p kmsg.JoinGroupRequestProtocol) bool { return !storable(p.Name) }
	switch {
	case r.Group == "" || !storable(r.Group):
		return codeInvalidGroupID
	case session < c.cfg.MinSessionTimeout.Milliseconds() || session > c.cfg.MaxSessionTimeout.Milliseconds():
		return codeInvalidSessionTimeout
	case !storable(deref(r.InstanceID)) || !storable(r.ProtocolType) || slices.ContainsFunc(r.Protocols, longName):
		return codeInvalidRequest
	default:
		return codeNone
	}
}

// newMemberID joins a client or instance id and a unique suffix. It shortens the
// prefix if the result would not fit into the group's record.
func newMemberID(prefix, unique string) string {
	if room := maxStringBytes - len(unique) - 1; len(prefix) > room {
		prefix = strings.ToValidUTF8(prefix[:room], "")
	}
	return prefix + "-" + unique
}

// accepts reports whether the size limit admits the member. During a rebalance only members that
// have joined count, so the last to arrive are left out.
func (c *Coordinator) accepts(g *group, memberID string) bool {
	m := g.member(memberID)
	switch g.state {
	case PreparingRebalance:
		return (m != nil && m.join != nil) || g.awaitingJoin() < c.cfg.MaxGroupSize
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < c.cfg.MaxGroupSize
	default:
		return true
	}
}

// joinNew admits a client without a member id.
func (c *Coordinator) joinNew(g *group, call Call, r *kmsg.JoinGroupRequest, ps []protocol) {
	prefix := call.ClientID
	if r.InstanceID != nil {
		prefix = *r.InstanceID
	}
	id := newMemberID(prefix, call.Unique)
	if r.InstanceID != nil {
		if old := g.member(g.static[*r.InstanceID]); old != nil {
			c.replaceStatic(g, old, id, call, r, ps)
			return
		}
	} else if r.Version >= knownMemberVersion {
		a := &alarm{}
		g.pendingJoin[id] = a
		c.arm(a, call.NowMs+int64(r.SessionTimeoutMillis), Timer{Kind: TimerSession, Group: g.id, Member: id})
		c.joinError(parked{token: call.Token, version: r.Version}, id, codeMemberIDRequired)
		return
	}
	c.addMember(g, id, call, r, ps)
}

func (c *Coordinator) addMember(g *group, id string, call Call, r *kmsg.JoinGroupRequest, ps []protocol) {
	m := &member{
		id: id, clientID: call.ClientID, clientHost: call.ClientHost,
		rebalanceMs: rebalanceTimeout(r), sessionMs: r.SessionTimeoutMillis,
		protocols: ps, isNew: true, joinedMs: call.NowMs,
		join: &parked{token: call.Token, version: r.Version},
	}
	if r.InstanceID != nil {
		m.instanceID = new(*r.InstanceID)
	}
	if g.state == PreparingRebalance && g.timers.initial {
		g.timers.memberAdded = true
	}
	g.add(m, r.ProtocolType)
	c.note(g, m, ReasonJoin, r.Reason, call.NowMs)
	// A member that has no id yet cannot heartbeat; only this ends its wait.
	c.arm(&m.session, call.NowMs+c.cfg.NewMemberJoinTimeout.Milliseconds(),
		Timer{Kind: TimerSession, Group: g.id, Member: m.id})
	c.rebalanceFor(g, m, call.NowMs)
}

// rebalanceFor triggers a rebalance after a member joins with a new ID. If the log has another ID
// for its instance, the new one is written first. Otherwise the next coordinator would take the
// member for the older of two instances and fence it.
func (c *Coordinator) rebalanceFor(g *group, m *member, nowMs int64) {
	meta := c.state.Metadata(g.id).renamed(m)
	if meta == nil {
		c.rebalanceOrComplete(g, nowMs)
		return
	}
	w := &write{
		applied: func(nowMs int64) { c.rebalanceOrComplete(g, nowMs) },
		failed: func(code int16, nowMs int64) {
			c.replyJoinError(m, "", groupWriteError(code)) // the client rejoins and gets its place back
			m.isNew = false
			c.touch(g, m, nowMs)
			c.rebalanceOrComplete(g, nowMs)
		},
	}
	c.append(g, w, groupRecord(g.id, meta))
}

// joinKnown handles a client that has a member ID.
func (c *Coordinator) joinKnown(g *group, call Call, r *kmsg.JoinGroupRequest, ps []protocol) {
	p := parked{token: call.Token, version: r.Version}
	if _, ok := g.pendingJoin[r.MemberID]; ok {
		if r.InstanceID != nil { // pending member IDs are never static
			c.joinError(p, r.MemberID, codeUnknownMemberID)
			return
		}
		c.addMember(g, r.MemberID, call, r, ps)
		return
	}
	m, code := g.validate(r.MemberID, r.InstanceID)
	if code != codeNone {
		c.joinError(p, r.MemberID, code)
		return
	}
	switch {
	case g.state == PreparingRebalance:
	case g.state == CompletingRebalance && m.matches(ps),
		g.state == Stable && m.matches(ps) && g.leader != m.id:
		// The member missed the response, or nothing has changed. A leader that joins a stable
		// group wants a rebalance, for example because topics changed.
		c.touch(g, m, call.NowMs)
		c.answerJoin(g, m, p, g.leader, g.leader == m.id, false)
		return
	case g.state == Empty || g.state == Dead:
		c.joinError(p, r.MemberID, codeUnknownMemberID)
		return
	}
	if g.resubscribed(m, &member{protocols: ps}) {
		c.note(g, m, ReasonSubscription, r.Reason, call.NowMs)
	} else if g.state != PreparingRebalance {
		c.note(g, m, ReasonRejoin, r.Reason, call.NowMs)
	}
	c.updateMember(g, m, call, r, ps)
	c.rebalanceOrComplete(g, call.NowMs)
}

// updateMember stores the member's current protocols and parks its request. An earlier parked
// request of that member is failed, because the client has abandoned it.
func (c *Coordinator) updateMember(g *group, m *member, call Call, r *kmsg.JoinGroupRequest, ps []protocol) {
	c.replyJoinError(m, m.id, codeRebalanceInProgress)
	m.protocols, m.rebalanceMs, m.sessionMs = ps, rebalanceTimeout(r), r.SessionTimeoutMillis
	g.resized = true
	m.join = &parked{token: call.Token, version: r.Version}
	if !m.isNew {
		c.touch(g, m, call.NowMs)
	}
}

// replaceStatic lets a restarted static member take its old place under a new
// id (KIP-345). The old id is fenced. If the group is stable and neither the selected
// protocol nor the member's topics change, there is no rebalance; the new id is written.
// Kafka ignores the topics, and leaves new ones unassigned (KAFKA-12759).
func (c *Coordinator) replaceStatic(g *group, m *member, id string, call Call, r *kmsg.JoinGroupRequest, ps []protocol) {
	oldLeader, before := g.leader, *m
	c.replyJoinError(m, m.id, codeFencedInstanceID)
	c.replySyncError(m, codeFencedInstanceID)
	g.rename(m, id)
	m.clientID, m.clientHost, m.isNew = call.ClientID, call.ClientHost, false
	m.joinedMs = call.NowMs
	c.note(g, m, ReasonJoin, r.Reason, call.NowMs)
	c.updateMember(g, m, call, r, ps)
	if g.state != Stable || g.selectProtocol() != g.protocol || g.resubscribed(&before, m) {
		c.rebalanceFor(g, m, call.NowMs)
		return
	}
	w := &write{
		applied: func(nowMs int64) {
			g.history.settled(c.wallMs(nowMs))
			p := *m.join
			m.join = nil
			c.touch(g, m, nowMs)
			leads := g.leader == m.id
			if p.version >= skipAssignmentVersion {
				c.answerJoin(g, m, p, g.leader, leads, leads)
				return
			}
			// An old client that is named leader would compute a new assignment, so the response
			// names its previous member ID as the leader.
			c.answerJoin(g, m, p, oldLeader, false, false)
		},
		failed: func(code int16, nowMs int64) {
			g.history.settled(c.wallMs(nowMs))
			c.replyJoinError(m, "", groupWriteError(code))
			g.rename(m, before.id)
			m.clientID, m.clientHost = before.clientID, before.clientHost
			m.protocols, m.rebalanceMs, m.sessionMs = before.protocols, before.rebalanceMs, before.sessionMs
			g.resized = true
			c.touch(g, m, nowMs)
		},
	}
	c.append(g, w, groupRecord(g.id, g.snapshotMetadata(currentAssignment)))
}

func currentAssignment(m *member) []byte { return m.assignment }

// rebalanceTimeout is the session timeout in JoinGroup v0.
func rebalanceTimeout(r *kmsg.JoinGroupRequest) int32 {
	if r.Version < 1 || r.RebalanceTimeoutMillis < 0 {
		return r.SessionTimeoutMillis
	}
	return r.RebalanceTimeoutMillis
}

// validate finds a member by id and, for a static one, checks that the id is
// the instance's latest.
func (g *group) validate(memberID string, instanceID *string) (*member, int16) {
	if instanceID != nil {
		switch id, ok := g.static[*instanceID]; {
		case !ok:
			return nil, codeUnknownMemberID
		case id != memberID:
			return nil, codeFencedInstanceID
		}
	}
	m := g.member(memberID)
	if m == nil {
		return nil, codeUnknownMemberID
	}
	return m, codeNone
}

// answerJoin sends the current generation to a member. leader is the ID to report as the leader;
// withMembers adds what the leader needs to compute the assignment.
func (c *Coordinator) answerJoin(g *group, m *member, p parked, leader string, withMembers, skip bool) {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version = p.version
	resp.Generation = g.generation
	resp.ProtocolType = new(g.protocolType)
	resp.Protocol = new(g.protocol)
	resp.LeaderID = leader
	resp.MemberID = m.id
	resp.SkipAssignment = skip
	if withMembers {
		for _, o := range g.members {
			rm := kmsg.NewJoinGroupResponseMember()
			rm.MemberID, rm.InstanceID, rm.ProtocolMetadata = o.id, o.instanceID, o.metadata(g.protocol)
			resp.Members = append(resp.Members, rm)
		}
	}
	c.reply(p.token, resp)
}

func (c *Coordinator) joinError(p parked, memberID string, code int16) {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version = p.version
	resp.ErrorCode = code
	resp.MemberID = memberID
	if p.version < 7 {
		resp.Protocol = new("")
	}
	c.reply(p.token, resp)
}

// replyJoinError fails a member's parked JoinGroup, if it has one.
func (c *Coordinator) replyJoinError(m *member, memberID string, code int16) {
	if m.join != nil {
		c.joinError(*m.join, memberID, code)
		m.join = nil
	}
}
