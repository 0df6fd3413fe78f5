package groupfsm

import "github.com/twmb/franz-go/pkg/kmsg"

const (
	// shortIntervalMs is the heartbeat interval while a group reconciles. The coordinator cannot push,
	// so a member learns of a free partition only from its next heartbeat.
	shortIntervalMs = 500
	// scanPauseMs is the shortest time between two searches for overdue members of a group.
	scanPauseMs = 250
	// expirySlackMs lets a heartbeat arrive just after another member's session has ended.
	expirySlackMs = 20
	// repeatAssignmentMs is how long a member may take to acknowledge an assignment before it is sent again.
	repeatAssignmentMs = 10_000
)

func (m *consumer) sessionMs(s *Settings) int64 {
	if m.classic() {
		return int64(m.meta.Classic.SessionTimeoutMs)
	}
	return s.SessionTimeout.Milliseconds()
}

// renew restarts a member's session.
func (c *Coordinator) renew(g *group, m *consumer, s *Settings, nowMs int64) {
	m.heardMs = nowMs
	c.arm(&m.session, nowMs+m.sessionMs(s), Timer{Kind: TimerConsumerSession, Group: g.id, Member: m.id})
}

// awaitMember starts a member's rebalance timeout unless it is running.
func (c *Coordinator) awaitMember(g *group, m *consumer, nowMs int64) {
	if m.rebalance.atMs == 0 {
		c.arm(&m.rebalance, nowMs+int64(m.meta.RebalanceTimeoutMs), Timer{Kind: TimerConsumerRebalance, Group: g.id, Member: m.id})
	}
}

// heartbeatInterval returns when a member should send its next heartbeat: sooner than configured if
// the group is not stable, or if a member that has missed a heartbeat is about to expire.
func (g *group) heartbeatInterval(s *Settings, nowMs int64) int32 {
	d, interval := g.consumer, s.HeartbeatInterval.Milliseconds()
	if d == nil || g.state != Stable {
		return int32(min(interval, shortIntervalMs))
	}
	if nowMs-d.scannedMs >= scanPauseMs {
		d.expiryMs, d.scannedMs = 0, nowMs
		for _, m := range d.members {
			if nowMs-m.heardMs > interval+shortIntervalMs && (d.expiryMs == 0 || m.session.atMs < d.expiryMs) {
				d.expiryMs = m.session.atMs
			}
		}
	}
	if d.expiryMs != 0 {
		interval = min(interval, max(d.expiryMs+expirySlackMs-nowMs, shortIntervalMs))
	}
	return int32(interval)
}

// consumerTimeout handles a deadline of a consumer group.
func (c *Coordinator) consumerTimeout(g *group, t Timer, nowMs int64) {
	d := g.consumer
	switch m := d.members[t.Member]; {
	case t.Kind == TimerAssign:
		if c.due(&d.assign, t, nowMs) && len(d.members) > 0 {
			c.advance(g, c.settings(g.id), false, nowMs)
		}
	case m == nil:
	case t.Kind == TimerConsumerSession && c.due(&m.session, t, nowMs):
		c.removeConsumer(g, m, ReasonSessionTimeout, nil, nowMs)
		c.afterDeparture(g, m, c.settings(g.id), nowMs)
	case t.Kind == TimerConsumerRebalance && c.due(&m.rebalance, t, nowMs):
		c.removeConsumer(g, m, ReasonRebalanceTimeout, nil, nowMs)
		c.afterDeparture(g, m, c.settings(g.id), nowMs)
	}
}

// consumerLeave handles a negative epoch. With epochAway, a static member keeps its assignment until
// its session ends.
func (c *Coordinator) consumerLeave(g *group, m *consumer, epoch int32, s *Settings, nowMs int64) {
	switch {
	case epoch == epochLeave:
		c.removeConsumer(g, m, ReasonLeave, nil, nowMs)
		c.afterDeparture(g, m, s, nowMs)
	case m.current.Epoch != epochAway:
		c.noteConsumer(g, m, m.meta, ReasonLeave, new("static member; keeps its partitions"), nowMs)
		c.putCurrent(g, m, &currentValue{Epoch: epochAway, PreviousEpoch: m.current.Epoch, Assigned: m.current.Assigned}, nowMs)
		c.renew(g, m, s, nowMs)
	}
}

// removeConsumer removes a member. afterDeparture must follow.
func (c *Coordinator) removeConsumer(g *group, m *consumer, reason Reason, detail *string, nowMs int64) {
	c.noteConsumer(g, m, m.meta, reason, detail, nowMs)
	g.dropConsumer(m)
	g.dropUnusedRegex(m.meta.Regex)
}

// afterDeparture raises the group epoch, or downgrades a group that has only classic members left.
func (c *Coordinator) afterDeparture(g *group, gone *consumer, s *Settings, nowMs int64) {
	if !c.downgrade(g, gone, nil, s, nowMs) {
		c.raiseEpoch(g, s, true, nowMs)
	}
}

// leaveConsumerGroup handles LeaveGroup: from a classic member, or from an operator who removes members
// of either protocol.
func (c *Coordinator) leaveConsumerGroup(g *group, call Call, r *kmsg.LeaveGroupRequest) {
	var gone *consumer
	leave := func(who *kmsg.LeaveGroupRequestMember) int16 {
		id := who.MemberID
		if m := g.consumer.static[deref(who.InstanceID)]; m != nil && id == "" {
			id = m.id
		}
		m, code := g.consumer.find(id, deref(who.InstanceID))
		if code == codeNone {
			reason := ReasonRemoved
			if m.classic() {
				reason = leaveReason(who, m.meta.ClientID, call)
			}
			c.removeConsumer(g, m, reason, who.Reason, call.NowMs)
			gone = m
		}
		return code
	}
	resp := &kmsg.LeaveGroupResponse{Version: r.Version}
	if r.Version < 3 {
		resp.ErrorCode = leave(&kmsg.LeaveGroupRequestMember{MemberID: r.MemberID})
	}
	for i := range r.Members {
		who := &r.Members[i]
		resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{MemberID: who.MemberID, InstanceID: who.InstanceID, ErrorCode: leave(who)})
	}
	if gone != nil {
		c.afterDeparture(g, gone, c.settings(g.id), call.NowMs)
	}
	c.respondWith(g, call, r, resp)
}
