package groupfsm

import "slices"

// completion is called when the rebalance that an operation caused has been decided: immediately,
// or after the record of an empty group is written. It may be nil.
type completion func(code int16)

func (done completion) run(code int16) {
	if done != nil {
		done(code)
	}
}

// lookup returns a group, and loads it if it exists only in the log.
func (c *Coordinator) lookup(id string, nowMs int64) *group {
	g := c.groups[id]
	if g == nil && c.state.has(id) {
		g = groupFromMetadata(id, c.state.Metadata(id), c.stampMs(nowMs))
		c.groups[id] = g
		for _, m := range g.members {
			c.touch(g, m, nowMs)
		}
		if logged := c.state.consumerGroup(id); logged != nil {
			g.resetClassic()
			c.loadDraft(g, logged, nowMs)
		}
		c.measure(g)
	}
	return g
}

// rebalanceOrComplete runs after a join. It starts a rebalance, or completes the current one if
// possible.
func (c *Coordinator) rebalanceOrComplete(g *group, nowMs int64) {
	if g.state == PreparingRebalance {
		c.maybeCompleteJoin(g, nowMs, nil)
		return
	}
	c.prepareRebalance(g, nowMs)
}

// afterRemoval rebalances and records the departure after members were removed.
func (c *Coordinator) afterRemoval(g *group, nowMs int64, done completion) {
	then := func(code int16) {
		if code != codeNone {
			done.run(code)
			return
		}
		c.writeGone(g, done)
	}
	switch g.state {
	case Stable, CompletingRebalance:
		c.startRebalance(g, nowMs, then)
	case PreparingRebalance:
		c.maybeCompleteJoin(g, nowMs, then)
	default:
		done.run(codeNone)
	}
}

// removeMember removes a member and fails its parked requests with UNKNOWN_MEMBER_ID, which makes a
// live client rejoin.
func (c *Coordinator) removeMember(g *group, m *member) {
	c.replyJoinError(m, "", codeUnknownMemberID)
	c.replySyncError(m, codeUnknownMemberID)
	g.drop(m)
}

func (c *Coordinator) prepareRebalance(g *group, nowMs int64) { c.startRebalance(g, nowMs, nil) }

// startRebalance enters PreparingRebalance. From Empty the phase is a delay
// that is extended while members come; otherwise it lasts until all members
// have joined, at most the longest rebalance timeout.
func (c *Coordinator) startRebalance(g *group, nowMs int64, done completion) {
	if g.state == CompletingRebalance {
		c.resetAssignment(g, codeRebalanceInProgress)
	}
	g.timers.sync.stop()
	initial := g.state == Empty
	g.transition(PreparingRebalance, c.stampMs(nowMs))
	g.timers.initial = initial
	if !initial {
		c.maybeCompleteJoin(g, nowMs, done)
		if g.state == PreparingRebalance {
			c.armJoin(g, nowMs+g.rebalanceTimeoutMs())
		}
		return
	}
	delay := c.cfg.InitialRebalanceDelay.Milliseconds()
	g.timers.memberAdded = false
	g.timers.delayMs = delay
	g.timers.remainingMs = max(g.rebalanceTimeoutMs()-delay, 0)
	c.armJoin(g, nowMs+delay)
	done.run(codeNone)
}

func (c *Coordinator) armJoin(g *group, atMs int64) {
	c.arm(&g.timers.join, atMs, Timer{Kind: TimerJoin, Group: g.id})
}

// maybeCompleteJoin ends the joining phase if all members have joined. Only its timer ends the
// initial rebalance, because more members may still arrive.
func (c *Coordinator) maybeCompleteJoin(g *group, nowMs int64, done completion) {
	if g.state == PreparingRebalance && !g.timers.initial && g.allJoined() {
		c.completeJoin(g, nowMs, done)
		return
	}
	done.run(codeNone)
}

// joinTimeout ends the joining phase without the missing members, or extends the initial one.
func (c *Coordinator) joinTimeout(g *group, nowMs int64) {
	if g.state != PreparingRebalance {
		return
	}
	t := &g.timers
	if t.initial && t.memberAdded && t.remainingMs > 0 {
		delay := min(c.cfg.InitialRebalanceDelay.Milliseconds(), t.remainingMs)
		t.remainingMs = max(t.remainingMs-t.delayMs, 0)
		t.memberAdded, t.delayMs = false, delay
		c.armJoin(g, nowMs+delay)
		return
	}
	c.completeJoin(g, nowMs, nil)
}

// completeJoin starts the next generation with the members that joined.
// Static members that did not are kept until their session ends (KIP-345).
func (c *Coordinator) completeJoin(g *group, nowMs int64, done completion) {
	for _, v := range slices.Backward(g.members) {
		if m := v; m.join == nil && m.instanceID == nil {
			c.note(g, m, ReasonRebalanceTimeout, nil, nowMs)
			c.removeMember(g, m)
		}
	}
	if len(g.members) > 0 && !g.electJoinedLeader() {
		// Only absent static members are left, so keep waiting.
		c.armJoin(g, nowMs+g.rebalanceTimeoutMs())
		done.run(codeNone)
		return
	}
	g.timers.join.stop()
	g.timers.initial = false
	g.generation++
	c.out.Rebalances++
	clear(g.pendingSync)
	if len(g.members) == 0 {
		g.protocol, g.leader = "", ""
		g.transition(Empty, c.stampMs(nowMs))
		g.history.settled(c.wallMs(nowMs))
		c.writeEmpty(g, done)
		return
	}
	g.protocol = g.selectProtocol()
	g.transition(CompletingRebalance, c.stampMs(nowMs))
	for _, m := range g.members {
		g.pendingSync[m.id], m.oldEpoch = struct{}{}, 0
		if m.join == nil {
			continue
		}
		p := *m.join
		m.join, m.isNew = nil, false
		c.touch(g, m, nowMs)
		c.answerJoin(g, m, p, g.leader, g.leader == m.id, false)
	}
	c.arm(&g.timers.sync, nowMs+g.rebalanceTimeoutMs(), Timer{Kind: TimerSync, Group: g.id})
	done.run(codeNone)
}

// writeEmpty records that a group has no members left. If the log rejects the record, the group is
// still empty and the write is retried. Otherwise the next leader would restore the old members.
func (c *Coordinator) writeEmpty(g *group, done completion) {
	w := &write{
		applied: func(int64) { done.run(codeNone) },
		failed: func(code int16, nowMs int64) {
			c.arm(&g.timers.persist, nowMs+c.cfg.PersistRetry.Milliseconds(), Timer{Kind: TimerPersist, Group: g.id})
			done.run(groupWriteError(code))
		},
	}
	c.append(g, w, groupRecord(g.id, g.snapshotMetadata(currentAssignment)))
}

// syncTimeout removes the members that took the new generation and never sent
// SyncGroup.
func (c *Coordinator) syncTimeout(g *group, nowMs int64) {
	if (g.state != CompletingRebalance && g.state != Stable) || len(g.pendingSync) == 0 {
		return
	}
	for _, v := range slices.Backward(g.members) {
		if _, ok := g.pendingSync[v.id]; ok {
			c.note(g, v, ReasonRebalanceTimeout, nil, nowMs)
			c.removeMember(g, v)
		}
	}
	clear(g.pendingSync)
	c.prepareRebalance(g, nowMs)
}

// sessionTimeout removes a member whose session has expired, or a member ID that was issued and
// never used.
func (c *Coordinator) sessionTimeout(g *group, t Timer, nowMs int64) {
	if a, ok := g.pendingJoin[t.Member]; ok {
		if c.due(a, t, nowMs) {
			delete(g.pendingJoin, t.Member)
			c.maybeCompleteJoin(g, nowMs, nil)
		}
		return
	}
	m := g.member(t.Member)
	if m == nil || !c.due(&m.session, t, nowMs) {
		return
	}
	if !m.isNew && (m.join != nil || m.sync != nil) {
		// The member is waiting for the coordinator, and the response will renew its session. The
		// alarm stays on in case it does not.
		c.touch(g, m, nowMs)
		return
	}
	c.note(g, m, ReasonSessionTimeout, nil, nowMs)
	c.removeMember(g, m)
	c.afterRemoval(g, nowMs, nil)
}
