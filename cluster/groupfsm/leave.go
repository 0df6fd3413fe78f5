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
	removed := false
	if r.Version < 3 {
		resp.ErrorCode, removed = c.leave(g, r.MemberID, nil)
	} else {
		for i := range r.Members {
			m := &r.Members[i]
			rm := kmsg.NewLeaveGroupResponseMember()
			rm.MemberID, rm.InstanceID = m.MemberID, m.InstanceID
			var gone bool
			rm.ErrorCode, gone = c.leave(g, m.MemberID, m.InstanceID)
			removed = removed || gone
			resp.Members = append(resp.Members, rm)
		}
	}
	if !removed {
		send()
		if g != nil { // a member id that was never used may have held it up
			c.maybeCompleteJoin(g, call.NowMs, nil)
		}
		return
	}
	// Leaving is answered once it is written.
	c.afterRemoval(g, call.NowMs, func(code int16) {
		if code != codeNone {
			resp.ErrorCode, resp.Members = code, nil
		}
		send()
	})
}

// leave takes one member out of a group, which may be nil. removed is false
// if it was only an id given out and not used yet.
func (c *Coordinator) leave(g *group, memberID string, instanceID *string) (code int16, removed bool) {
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
	c.removeMember(g, m)
	return codeNone, true
}

const (
	// goneSessionMs is the session of a member that is gone, in the record of its last generation.
	// Kafka's format has no other way to tell it, and who reads the record needs no rule for it: the
	// session ends at once, and the group rebalances.
	goneSessionMs = 1
	// mostToWriteAgain is the most members of a generation that is written again for each that goes:
	// when all go, the bytes grow with the square of their number.
	mostToWriteAgain = 200
)

// writeGone records which members of the last written generation are gone. Otherwise the next
// coordinator would wait a whole session for them, and so would each after it that comes sooner.
func (c *Coordinator) writeGone(g *group, done completion) {
	logged := c.state.Metadata(g.id)
	var next *Metadata
	if logged != nil && len(logged.Members) <= mostToWriteAgain {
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
