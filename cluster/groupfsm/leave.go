package groupfsm

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaveGroup handles LeaveGroup v0-v5: one member up to v2, several from v3
// on, where an operator may name static members by instance id alone.
func (c *Coordinator) leaveGroup(call Call, r *kmsg.LeaveGroupRequest) {
	resp := kmsg.NewPtrLeaveGroupResponse()
	resp.Version = r.Version
	send := func() { c.reply(call.Token, resp) }
	if r.Group == "" {
		resp.ErrorCode = codeInvalidGroupID
		send()
		return
	}
	g := c.lookup(r.Group, call.NowMs)
	if g != nil && g.consumer != nil {
		c.leaveConsumerGroup(g, call, r)
		return
	}
	removed := false
	if r.Version < 3 {
		resp.ErrorCode, removed = c.leave(g, &kmsg.LeaveGroupRequestMember{MemberID: r.MemberID}, call)
	} else {
		for i := range r.Members {
			m := &r.Members[i]
			rm := kmsg.NewLeaveGroupResponseMember()
			rm.MemberID, rm.InstanceID = m.MemberID, m.InstanceID
			var gone bool
			rm.ErrorCode, gone = c.leave(g, m, call)
			removed = removed || gone
			resp.Members = append(resp.Members, rm)
		}
	}
	if !removed {
		send()
		if g != nil { // an unused member ID may have held up the rebalance
			c.maybeCompleteJoin(g, call.NowMs, nil)
		}
		return
	}
	// The response waits until the departure is written.
	c.afterRemoval(g, call.NowMs, func(code int16) {
		if code != codeNone {
			resp.ErrorCode, resp.Members = code, nil
		}
		send()
	})
}

// leave removes one member from a group, which may be nil. removed is false if the member ID was
// issued but never used.
func (c *Coordinator) leave(g *group, who *kmsg.LeaveGroupRequestMember, call Call) (code int16, removed bool) {
	memberID, instanceID := who.MemberID, who.InstanceID
	if g == nil {
		return codeUnknownMemberID, false
	}
	if _, ok := g.pendingJoin[memberID]; ok && instanceID == nil {
		delete(g.pendingJoin, memberID)
		return codeNone, false
	}
	if memberID == "" && instanceID != nil {
		memberID = g.static[*instanceID]
	}
	m, code := g.validate(memberID, instanceID)
	if code != codeNone {
		return code, false
	}
	c.note(g, m, leaveReason(who, m.clientID, call), who.Reason, call.NowMs)
	c.removeMember(g, m)
	return codeNone, true
}

// leaveReason distinguishes a member that leaves from one that another client removes.
func leaveReason(who *kmsg.LeaveGroupRequestMember, clientID string, call Call) Reason {
	if who.MemberID == "" || call.ClientID != clientID {
		return ReasonRemoved
	}
	return ReasonLeave
}

const (
	// goneSessionMs is the session timeout that marks a departed member in the record of its last
	// generation. Kafka's format has no field for that, and readers need no special case: the
	// session expires immediately and the group rebalances.
	goneSessionMs = 1
	// maxRewriteMembers is the largest generation whose record is rewritten for each departure. If
	// all members leave, the bytes written grow with the square of their number.
	maxRewriteMembers = 200
)

// writeGone records which members of the last written generation have left. Otherwise the next
// coordinator would wait a whole session for them, and every failover within that time would
// restart the wait.
func (c *Coordinator) writeGone(g *group, done completion) {
	logged := c.state.Metadata(g.id)
	var next *Metadata
	if logged != nil && len(logged.Members) <= maxRewriteMembers {
		next = logged.without(func(id string) bool { return g.member(id) == nil })
	}
	if next == nil {
		done.run(codeNone)
		return
	}
	c.append(g, &write{
		applied: func(int64) { done.run(codeNone) },
		failed:  func(code int16, _ int64) { done.run(groupWriteError(code)) },
	}, groupRecord(g.id, next))
}
