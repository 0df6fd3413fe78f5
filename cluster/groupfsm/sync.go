package groupfsm

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstGeneration is the generation that a group's first rebalance creates.
const firstGeneration = 1

// syncGroup handles SyncGroup v0-v5. The leader's request carries everyone's
// assignment and is answered, like all others, once that is in the log.
func (c *Coordinator) syncGroup(call Call, r *kmsg.SyncGroupRequest) {
	p := parked{token: call.Token, version: r.Version}
	if r.Group == "" {
		c.syncError(p, codeInvalidGroupID)
		return
	}
	g := c.lookup(r.Group, call.NowMs)
	if g != nil && g.consumer != nil {
		c.syncConsumerGroup(g, call, r)
		return
	}
	if g == nil && r.Generation < firstGeneration {
		c.syncError(p, codeUnknownMemberID)
		return
	}
	if g == nil || r.Generation > g.generation {
		// Another coordinator began that generation and did not finish it. This code makes clients
		// rejoin; they report the other codes as failures.
		c.syncError(p, codeRebalanceInProgress)
		return
	}
	m, code := g.validate(r.MemberID, r.InstanceID)
	switch {
	case code != codeNone:
	case !g.isCurrent(m, r.Generation):
		code = codeIllegalGeneration
	case differs(r.ProtocolType, g.protocolType) || differs(r.Protocol, g.protocol):
		code = codeInconsistentProtocol
	case g.state == PreparingRebalance:
		code = codeRebalanceInProgress
	case g.state == Empty || g.state == Dead:
		code = codeUnknownMemberID
	}
	if code != codeNone {
		c.syncError(p, code)
		return
	}
	delete(g.pendingSync, m.id)
	if len(g.pendingSync) == 0 {
		g.timers.sync.stop()
	}
	if g.state == Stable {
		c.touch(g, m, call.NowMs)
		c.answerSync(g, m, p)
		return
	}
	c.replySyncError(m, codeRebalanceInProgress) // an earlier attempt of the same member
	m.sync = &p
	if g.leader == m.id {
		c.writeAssignment(g, call.NowMs, r.GroupAssignment)
	}
}

// differs compares the protocol a client names (v5, KIP-559) with the group's.
func differs(named *string, have string) bool {
	return named != nil && have != "" && *named != have
}

func (c *Coordinator) writeAssignment(g *group, nowMs int64, given []kmsg.SyncGroupRequestGroupAssignment) {
	assignment := make(map[string][]byte, len(given))
	for i := range given {
		assignment[given[i].MemberID] = given[i].MemberAssignment
	}
	g.stateMs = c.stampMs(nowMs)
	w := &write{
		applied: func(nowMs int64) {
			g.transition(Stable, g.stateMs) // as recorded
			g.history.settled(c.wallMs(nowMs))
			for _, m := range g.members {
				m.assignment = assignment[m.id]
				if m.sync != nil {
					p := *m.sync
					m.sync = nil
					c.touch(g, m, nowMs)
					c.answerSync(g, m, p)
				}
			}
		},
		failed: func(code int16, nowMs int64) {
			c.resetAssignment(g, groupWriteError(code))
			c.prepareRebalance(g, nowMs)
		},
	}
	c.append(g, w, groupRecord(g.id, g.snapshotMetadata(func(m *member) []byte { return assignment[m.id] })))
}

// resetAssignment clears all assignments and fails the parked SyncGroup requests.
func (c *Coordinator) resetAssignment(g *group, code int16) {
	for _, m := range g.members {
		m.assignment = nil
		c.replySyncError(m, code)
	}
}

func (c *Coordinator) answerSync(g *group, m *member, p parked) {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.Version = p.version
	resp.ProtocolType = new(g.protocolType)
	resp.Protocol = new(g.protocol)
	resp.MemberAssignment = m.assignment
	c.reply(p.token, resp)
}

func (c *Coordinator) syncError(p parked, code int16) {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.Version = p.version
	resp.ErrorCode = code
	c.reply(p.token, resp)
}

// replySyncError fails a member's parked SyncGroup, if it has one.
func (c *Coordinator) replySyncError(m *member, code int16) {
	if m.sync != nil {
		c.syncError(*m.sync, code)
		m.sync = nil
	}
}

// heartbeat handles Heartbeat v0-v4. It never writes, so it may be decided
// while an append of the group is in flight.
func (c *Coordinator) heartbeat(call Call, r *kmsg.HeartbeatRequest) {
	resp := kmsg.NewPtrHeartbeatResponse()
	resp.Version = r.Version
	resp.ErrorCode = c.heartbeatCode(call, r)
	c.reply(call.Token, resp)
}

func (c *Coordinator) heartbeatCode(call Call, r *kmsg.HeartbeatRequest) int16 {
	if r.Group == "" {
		return codeInvalidGroupID
	}
	g := c.lookup(r.Group, call.NowMs)
	if g == nil {
		return codeUnknownMemberID
	}
	if g.consumer != nil {
		return c.classicHeartbeat(g, call, r)
	}
	m, code := g.validate(r.MemberID, r.InstanceID)
	switch {
	case code != codeNone:
		return code
	case !g.isCurrent(m, r.Generation):
		return codeIllegalGeneration
	}
	c.touch(g, m, call.NowMs)
	if g.state == PreparingRebalance {
		return codeRebalanceInProgress
	}
	return codeNone
}
