package groupfsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type heartbeatRequest = kmsg.ConsumerGroupHeartbeatRequest

// rejection is the error of a ConsumerGroupHeartbeat.
type rejection struct {
	code    int16
	message string
}

func reject(code int16, format string, args ...any) *rejection {
	return &rejection{code, fmt.Sprintf(format, args...)}
}

// Arrive renews the session of a ConsumerGroupHeartbeat's sender, and responds if the heartbeat changes
// nothing. It may be called at any time. Unless done is true, the request must then be decided in the
// group's turn.
func (c *Coordinator) Arrive(call Call, r *kmsg.ConsumerGroupHeartbeatRequest) (_ Effects, done bool) {
	g := c.groups[r.Group]
	if g == nil || g.consumer == nil || r.MemberEpoch < epochJoin {
		return Effects{}, false
	}
	d, s := g.consumer, c.settings(g.id)
	m, code := d.find(r.MemberID, deref(r.InstanceID))
	if code != codeNone || m.classic() || !m.acceptsEpoch(r) {
		return Effects{}, false
	}
	c.renew(g, m, s, call.NowMs)
	// The response shows only this member's records, so only these must have applied.
	if r.MemberEpoch == epochJoin || m.written == d.round || checkHeartbeat(r, s) != nil {
		return c.take(), false
	}
	meta := updatedMember(m.meta, call, r)
	done = meta.equal(m.meta) && !c.topicsStale(d) && !d.targetDue(s, call.NowMs) &&
		!c.regexStale(d, meta.Regex, s, call.NowMs) && c.reconcile(d, m, r.Topics, false) == nil
	if done {
		resp := heartbeatResponse(r, m, false, call.NowMs)
		resp.HeartbeatIntervalMillis = g.heartbeatInterval(s, call.NowMs)
		c.replyUnbacked(call.Token, resp, resp.Assignment != nil)
	}
	return c.take(), done
}

// consumerHeartbeat handles ConsumerGroupHeartbeat v0-v1 in the group's turn.
func (c *Coordinator) consumerHeartbeat(call Call, r *heartbeatRequest) {
	resp, no := c.decideHeartbeat(call, r)
	if no != nil {
		resp = &kmsg.ConsumerGroupHeartbeatResponse{Version: r.Version, ErrorCode: no.code, ErrorMessage: &no.message}
	}
	g := c.groups[r.Group]
	unbacked := !g.staged() && (no != nil || resp.Assignment != nil)
	c.respond(g, call, r, func(nowMs int64) {
		if no == nil && r.MemberEpoch >= epochJoin {
			resp.HeartbeatIntervalMillis = g.heartbeatInterval(c.settings(g.id), nowMs)
		}
		c.replyUnbacked(call.Token, resp, unbacked)
	})
}

func (c *Coordinator) decideHeartbeat(call Call, r *heartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *rejection) {
	s := c.settings(r.Group)
	if no := checkHeartbeat(r, s); no != nil {
		return nil, no
	}
	g := c.lookup(r.Group, call.NowMs)
	switch {
	case r.MemberEpoch == epochJoin:
		return c.consumerJoin(g, call, r, s)
	case g == nil:
		return nil, reject(codeGroupIDNotFound, "Consumer group %s not found.", r.Group)
	case g.consumer == nil && r.MemberEpoch > epochJoin:
		// The member's own timeout may have downgraded the group. GROUP_ID_NOT_FOUND would stop it.
		return nil, reject(codeUnknownMemberID, "Member %s is not a member of classic group %s.", r.MemberID, r.Group)
	case g.consumer == nil:
		return nil, reject(codeGroupIDNotFound, "Group %s is not a consumer group.", r.Group)
	}
	m, code := g.consumer.find(r.MemberID, deref(r.InstanceID))
	switch {
	case code == codeFencedInstanceID:
		return nil, reject(code, "Member %s was fenced by another member with instance ID %s.", r.MemberID, *r.InstanceID)
	case code != codeNone || m.classic():
		return nil, reject(codeUnknownMemberID, "Member %s is not a member of group %s.", r.MemberID, r.Group)
	case r.MemberEpoch < epochJoin:
		c.consumerLeave(g, m, r.MemberEpoch, s, call.NowMs)
		return &kmsg.ConsumerGroupHeartbeatResponse{Version: r.Version, MemberID: &m.id, MemberEpoch: r.MemberEpoch}, nil
	case !m.acceptsEpoch(r):
		return nil, reject(codeFencedMemberEpoch, "The member sent epoch %d, but its epoch is %d. It must abandon its partitions and rejoin.",
			r.MemberEpoch, m.current.Epoch)
	}
	if no := checkRegex(g, r); no != nil {
		return nil, no
	}
	before := m.current.Assigned
	c.update(g, m, new(updatedMember(m.meta, call, r)), r.Topics, call, s)
	return heartbeatResponse(r, m, !before.equal(m.current.Assigned), call.NowMs), nil
}

// consumerJoin handles epoch 0, for a group that may be nil or classic. A known member may join again:
// it was fenced, or it missed the response.
func (c *Coordinator) consumerJoin(g *group, call Call, r *heartbeatRequest, s *Settings) (*kmsg.ConsumerGroupHeartbeatResponse, *rejection) {
	id, instance := cmp.Or(r.MemberID, call.Unique), deref(r.InstanceID)
	if no := checkRegex(g, r); no != nil {
		return nil, no
	}
	if g == nil {
		g = newGroup(r.Group, c.stampMs(call.NowMs))
		c.groups[g.id] = g
	}
	if g.consumer == nil {
		if no := c.upgrade(g, instance, s, call.NowMs); no != nil {
			return nil, no
		}
	}
	d := g.consumer
	m, previous := d.members[id], d.static[instance]
	switch {
	case d.full(id, instance, s):
		return nil, errGroupFull(g, s)
	case previous != nil && previous != m:
		// A classic static member never reports that it leaves, so it can always be replaced.
		if m != nil || !previous.classic() && previous.current.Epoch != epochAway {
			return nil, reject(codeUnreleasedInstanceID, "Instance ID %s is in use by member %s. That member must leave, or its session must expire.",
				instance, previous.id)
		}
		m = c.replaceConsumer(g, previous, id, call.NowMs)
	case m == nil:
		m = g.addConsumer(id, call.NowMs)
	}
	reason := ReasonJoin
	if m.current.Epoch > epochJoin {
		reason = ReasonRejoin
	}
	meta := new(updatedMember(&memberValue{InstanceID: m.meta.InstanceID}, call, r))
	c.noteConsumer(g, m, meta, reason, nil, call.NowMs)
	c.update(g, m, meta, claims{}, call, s)
	return heartbeatResponse(r, m, true, call.NowMs), nil
}

func errGroupFull(g *group, s *Settings) *rejection {
	return reject(codeGroupMaxSizeReached, "Group %s has reached group.consumer.max.size, %d members.", g.id, s.MaxSize)
}

// replaceConsumer gives a static member's target and partitions to its next incarnation.
func (c *Coordinator) replaceConsumer(g *group, old *consumer, id string, nowMs int64) *consumer {
	g.dropConsumer(old)
	m := g.addConsumer(id, nowMs)
	g.putMember(m, old.meta)
	g.putTarget(m, old.target)
	c.putCurrent(g, m, &currentValue{Assigned: old.current.Assigned}, nowMs)
	return m
}

// update applies what a member of either protocol has sent: it stores the metadata, advances the group
// and moves the member towards its target.
func (c *Coordinator) update(g *group, m *consumer, meta *memberValue, claimed claims, call Call, s *Settings) {
	d, before := g.consumer, m.meta
	resubscribed := !slices.Equal(before.Topics, meta.Topics) || before.Regex != meta.Regex
	if resubscribed && before != noMember {
		c.noteConsumer(g, m, meta, ReasonSubscription, nil, call.NowMs)
	}
	if before == noMember || !meta.equal(before) {
		g.putMember(m, meta)
		g.dropUnusedRegex(before.Regex)
	}
	if c.regexStale(d, meta.Regex, s, call.NowMs) && c.resolveRegex(g, meta.Regex, call) && !resubscribed {
		c.noteGroup(g, ReasonTopicsChanged, "", call.NowMs)
		resubscribed = true
	}
	c.advance(g, s, resubscribed || before == noMember, call.NowMs)
	if next := c.reconcile(d, m, claimed, resubscribed); next != nil {
		c.putCurrent(g, m, next, call.NowMs)
	}
	c.renew(g, m, s, call.NowMs)
}

// acceptsEpoch reports whether a heartbeat's epoch is valid. The previous epoch is, if the client owns
// nothing else than its assignment: it has missed the last response.
func (m *consumer) acceptsEpoch(r *heartbeatRequest) bool {
	now := m.current
	switch {
	case r.MemberEpoch == epochJoin:
		return true
	case now.State < stateStable || now.State > stateUnreleased:
		return r.MemberEpoch == now.Epoch && r.Topics != nil && len(r.Topics) == 0
	case r.MemberEpoch >= now.Epoch:
		return r.MemberEpoch == now.Epoch
	}
	_, outside := now.Assigned.overlap(r.Topics)
	return r.MemberEpoch == now.PreviousEpoch && r.Topics != nil && outside == 0
}

// checkHeartbeat returns the error of a request that no group can accept.
func checkHeartbeat(r *heartbeatRequest, s *Settings) *rejection {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins := r.MemberEpoch == epochJoin
	var problem string
	switch {
	case blank(&r.MemberID) && (r.Version >= 1 || !joins):
		problem = "MemberId can't be empty."
	case blank(&r.Group):
		problem = "GroupId can't be empty."
	case blank(r.InstanceID):
		problem = "InstanceId can't be empty."
	case blank(r.RackID):
		problem = "RackId can't be empty."
	case !storable(r.Group) || !storable(r.MemberID) || !storable(deref(r.InstanceID)) || !storable(deref(r.RackID)):
		problem = "GroupId, MemberId, InstanceId and RackId are limited to 32767 bytes."
	case joins && r.RebalanceTimeoutMillis == -1:
		problem = "RebalanceTimeoutMs must be provided in first request."
	case joins && (r.Topics == nil || len(r.Topics) > 0):
		problem = "TopicPartitions must be empty when (re-)joining."
	case joins && r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil:
		problem = "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.MemberEpoch == epochAway && r.InstanceID == nil:
		problem = "InstanceId can't be null."
	case r.MemberEpoch < epochAway:
		problem = "MemberEpoch is invalid."
	case r.ServerAssignor != nil && !slices.Contains(s.Assignors, *r.ServerAssignor):
		return reject(codeUnsupportedAssignor, "ServerAssignor %.100s is not supported. Supported assignors: %s.",
			*r.ServerAssignor, strings.Join(s.Assignors, ", "))
	default:
		return nil
	}
	return &rejection{codeInvalidRequest, problem}
}

// checkRegex returns the error of an expression that the group, which may be nil, does not have yet.
func checkRegex(g *group, r *heartbeatRequest) *rejection {
	text := deref(r.SubscribedTopicRegex)
	if text == "" || g != nil && g.consumer != nil && g.consumer.regexes[text] != nil {
		return nil
	}
	if _, err := compileRegex(text); err != nil {
		return reject(codeInvalidRegex, "SubscribedTopicRegex is not a valid RE2 expression: %.300s.", err.Error())
	}
	return nil
}

// updatedMember returns a member's metadata with the fields that a heartbeat sets.
func updatedMember(old *memberValue, call Call, r *heartbeatRequest) memberValue {
	v := *old
	v.ClientID, v.ClientHost = call.ClientID, call.ClientHost
	v.InstanceID, v.RackID = cmp.Or(deref(r.InstanceID), v.InstanceID), cmp.Or(deref(r.RackID), v.RackID)
	v.Assignor = cmp.Or(deref(r.ServerAssignor), v.Assignor)
	if r.RebalanceTimeoutMillis >= 0 {
		v.RebalanceTimeoutMs = r.RebalanceTimeoutMillis
	}
	if r.SubscribedTopicRegex != nil {
		v.Regex = *r.SubscribedTopicRegex
	}
	if r.SubscribedTopicNames != nil && !slices.Equal(r.SubscribedTopicNames, v.Topics) {
		v.Topics = sortedSet(r.SubscribedTopicNames)
	}
	return v
}

func (v *memberValue) equal(o *memberValue) bool {
	sameProtocol := func(a, b classicProtocol) bool { return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata) }
	sameClassic := v.Classic == o.Classic || v.Classic != nil && o.Classic != nil &&
		v.Classic.SessionTimeoutMs == o.Classic.SessionTimeoutMs && slices.EqualFunc(v.Classic.Protocols, o.Classic.Protocols, sameProtocol)
	return sameClassic && v.InstanceID == o.InstanceID && v.RackID == o.RackID && v.ClientID == o.ClientID && v.ClientHost == o.ClientHost &&
		v.Regex == o.Regex && v.RebalanceTimeoutMs == o.RebalanceTimeoutMs && v.Assignor == o.Assignor && slices.Equal(v.Topics, o.Topics)
}

// heartbeatResponse includes the assignment if it has changed or the client may have missed it. After
// a failure, clients send a request with all fields. A response can also be lost without that, so an
// assignment is repeated until the client reports that it owns it.
func heartbeatResponse(r *heartbeatRequest, m *consumer, changed bool, nowMs int64) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := &kmsg.ConsumerGroupHeartbeatResponse{Version: r.Version, MemberID: &m.id, MemberEpoch: m.current.Epoch}
	full := r.RebalanceTimeoutMillis >= 0 && r.Topics != nil && (r.SubscribedTopicNames != nil || r.SubscribedTopicRegex != nil)
	owns := r.Topics != nil && m.current.Assigned.is(r.Topics)
	if owns {
		m.repeatMs = 0
	}
	missed := !owns && (r.MemberEpoch == m.current.PreviousEpoch && r.MemberEpoch != m.current.Epoch || m.repeatMs != 0 && nowMs >= m.repeatMs)
	if !changed && !full && !missed {
		return resp
	}
	if !owns {
		m.repeatMs = nowMs + repeatAssignmentMs
	}
	resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	assigned := m.current.Assigned.numbers()
	for _, id := range slices.SortedFunc(maps.Keys(assigned), compareIDs) {
		resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: assigned[id]})
	}
	return resp
}
