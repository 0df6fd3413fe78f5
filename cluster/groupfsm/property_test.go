package groupfsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// history drives a world with random clients and keeps what they were told.
type history struct {
	*world
	rt      *rapid.T
	members map[string]string   // client -> member id
	gens    map[string]int32    // client -> generation it was told
	leads   map[string][]string // client -> members it has to assign to
	live    map[*group]int32    // highest generation seen of a live group
	stable  map[string]string   // group -> generation and assignments in the log
	written map[string]bool     // group, generation, assignment that the log had
	checked int                 // records of the log checked so far
	pending map[uint64]func(kmsg.Response)
	order   int
	expect  map[string]int64 // group/topic/partition -> offset of the last applied commit
	tag     int
}

var propertyGroups = []string{"g", "h"}

// TestHistories runs random joins, syncs, heartbeats, commits, leaves,
// timeouts, refused appends and failovers, one world per draw, and checks
// after each step:
//
//   - replaying the log, or restoring an image, gives the live state;
//   - generations never go back, neither live nor in the log;
//   - a generation has one assignment, and members are told no other;
//   - a committed offset changes only by a commit (or a deletion) that applied;
//   - no request is answered twice, and after the end none is left (R21: the
//     harness refuses a second append in flight).
func TestHistories(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		delay := rapid.SampledFrom([]time.Duration{-1, time.Second}).Draw(rt, "delay")
		size := rapid.SampledFrom([]int{0, 2}).Draw(rt, "max size")
		h := &history{
			world: newWorld(rt, Config{InitialRebalanceDelay: delay, MaxGroupSize: size}), rt: rt,
			members: map[string]string{}, gens: map[string]int32{}, leads: map[string][]string{},
			live: map[*group]int32{}, stable: map[string]string{}, written: map[string]bool{},
			pending: map[uint64]func(kmsg.Response){}, expect: map[string]int64{},
		}
		h.hold = true
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			h.step()
			h.deliver()
			h.check()
		}
		h.settleAll()
		h.failover(false)
		h.deliver()
		require.Empty(rt, h.waiting, "requests without an answer")
		h.check()
	})
}

func (h *history) step() {
	client := fmt.Sprintf("c%d", rapid.IntRange(0, 3).Draw(h.rt, "client"))
	group := propertyGroups[rapid.IntRange(0, 1).Draw(h.rt, "group")]
	key := client + "@" + group
	switch rapid.IntRange(0, 12).Draw(h.rt, "what") {
	case 0, 1, 2:
		h.join(client, group, key)
	case 3, 4:
		h.sync(client, group, key)
	case 5:
		h.beat(client, group, key)
	case 6, 7:
		h.commit(client, group, key)
	case 8:
		h.leave(client, group, key)
	case 9:
		h.advance(time.Duration(rapid.SampledFrom([]int{0, 500, 1000, 6000, 20000}).Draw(h.rt, "ms")) * time.Millisecond)
	case 10:
		h.settleOne()
	case 11:
		h.settleAll()
	case 12:
		h.rare(client, group)
	}
}

// rare does what ends things.
func (h *history) rare(client, group string) {
	switch rapid.IntRange(0, 4).Draw(h.rt, "rare") {
	case 0, 1:
		// What was in flight applies all the same, or is lost: commits that
		// applied without an answer count.
		keep := rapid.Bool().Draw(h.rt, "keep")
		if keep {
			h.noteCommits(sortedKeys(h.flight)...)
		}
		h.failover(keep)
	case 2:
		h.advance(8 * 24 * time.Hour)
		h.cleanup()
	case 3:
		r := kmsg.NewPtrDeleteGroupsRequest()
		r.Version, r.Groups = 2, []string{group}
		h.ask(client, r)
	case 4:
		n := h.topics["apples"]
		delete(h.topics, "apples")
		h.turn(group, func() Effects { return h.c.RemoveTopics(group, []string{"apples"}, h.nowMs) })
		h.topics["apples"] = n
	}
}

// instanceOf makes one client static.
func instanceOf(client string) *string {
	if client == "c3" {
		return new("static")
	}
	return nil
}

func (h *history) join(client, group, key string) {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version = int16(rapid.SampledFrom([]int{3, 5, 9}).Draw(h.rt, "version"))
	r.Group, r.MemberID, r.ProtocolType = group, h.members[key], "consumer"
	if r.InstanceID = instanceOf(client); r.InstanceID != nil {
		r.Version = max(r.Version, 5)
		if rapid.Bool().Draw(h.rt, "restarted") {
			r.MemberID = ""
		}
	}
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 6000, 10000
	for _, name := range rapid.SampledFrom([][]string{{"range"}, {"range", "sticky"}, {"sticky", "range"}}).Draw(h.rt, "protocols") {
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = name, []byte{byte(rapid.IntRange(0, 1).Draw(h.rt, "metadata"))}
		r.Protocols = append(r.Protocols, p)
	}
	h.expectAnswer(h.ask(client, r), func(resp kmsg.Response) {
		j := resp.(*kmsg.JoinGroupResponse)
		switch j.ErrorCode {
		case codeNone:
			h.members[key], h.gens[key] = j.MemberID, j.Generation
			delete(h.leads, key)
			if j.LeaderID == j.MemberID && !j.SkipAssignment {
				for _, m := range j.Members {
					h.leads[key] = append(h.leads[key], m.MemberID)
				}
			}
		case codeMemberIDRequired:
			h.members[key] = j.MemberID
		case codeUnknownMemberID, codeFencedInstanceID:
			delete(h.members, key)
		}
	})
}

func (h *history) sync(client, group, key string) {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 5, group, h.members[key], h.gens[key]
	r.InstanceID = instanceOf(client)
	h.tag++
	for _, m := range h.leads[key] {
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = m, fmt.Appendf(nil, "%d", h.tag)
		r.GroupAssignment = append(r.GroupAssignment, a)
	}
	gen := r.Generation
	h.expectAnswer(h.ask(client, r), func(resp kmsg.Response) {
		s := resp.(*kmsg.SyncGroupResponse)
		if s.ErrorCode != codeNone || len(s.MemberAssignment) == 0 {
			return
		}
		id := fmt.Sprintf("%s/%d/%s", group, gen, s.MemberAssignment)
		require.True(h.rt, h.written[id], "told %s, which is not in the log", id)
	})
}

func (h *history) beat(client, group, key string) {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 4, group, h.members[key], h.gens[key]
	r.InstanceID = instanceOf(client)
	h.ask(client, r)
}

func (h *history) leave(client, group, key string) {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group = 4, group
	m := kmsg.NewLeaveGroupRequestMember()
	m.MemberID, m.InstanceID = h.members[key], instanceOf(client)
	r.Members = append(r.Members, m)
	delete(h.members, key)
	h.ask(client, r)
}

func (h *history) commit(client, group, key string) {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 8, group, h.members[key], h.gens[key]
	r.InstanceID = instanceOf(client)
	if rapid.Bool().Draw(h.rt, "simple") {
		r.MemberID, r.Generation, r.InstanceID = "", -1, nil
	}
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = "apples"
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition = int32(rapid.IntRange(0, 1).Draw(h.rt, "partition"))
	p.Offset = int64(rapid.IntRange(0, 1000).Draw(h.rt, "offset"))
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	h.ask(client, r)
}

func (h *history) expectAnswer(token uint64, then func(kmsg.Response)) { h.pending[token] = then }

// deliver gives clients the answers since the last step, in order.
func (h *history) deliver() {
	h.checkLog()
	for ; h.order < len(h.world.order); h.order++ {
		token := h.world.order[h.order]
		if then := h.pending[token]; then != nil {
			then(h.answers[token])
		}
	}
}

// noteCommits takes down what appends in flight will do to offsets.
func (h *history) noteCommits(groups ...string) {
	for _, group := range groups {
		for _, r := range h.flight[group].Records {
			s := NewState()
			require.NoError(h.rt, s.Replay(0, NoProducer, r.Key, r.Value))
			for _, tp := range s.Offsets(group) {
				o, _ := s.Offset(group, tp)
				h.expect[fmt.Sprintf("%s/%s/%d", group, tp.Topic, tp.Partition)] = o.Offset
			}
			var k kmsg.OffsetCommitKey
			if r.Value == nil && r.Key[1] < 2 {
				require.NoError(h.rt, k.ReadFrom(r.Key))
				delete(h.expect, fmt.Sprintf("%s/%s/%d", group, k.Topic, k.Partition))
			}
		}
	}
}

func (h *history) settleOne() {
	groups := sortedKeys(h.flight)
	if len(groups) == 0 {
		return
	}
	group := rapid.SampledFrom(groups).Draw(h.rt, "settled")
	code := rapid.SampledFrom([]int16{codeNone, codeNone, codeNotEnoughReplicas, codeNotLeaderOrFollower}).Draw(h.rt, "outcome")
	if code == codeNone {
		h.noteCommits(group)
	}
	h.settle(group, code)
}

func (h *history) settleAll() {
	for len(h.flight) > 0 {
		group := sortedKeys(h.flight)[0]
		h.noteCommits(group)
		h.settle(group, codeNone)
	}
}

func (h *history) check() {
	h.checkReplay()
	have := map[string]int64{}
	for _, group := range h.state.Groups() {
		for _, tp := range h.state.Offsets(group) {
			o, _ := h.state.Offset(group, tp)
			have[fmt.Sprintf("%s/%s/%d", group, tp.Topic, tp.Partition)] = o.Offset
		}
		// A group that the log dropped starts at generation 0 again.
		if m := h.state.Metadata(group); m != nil && len(m.Members) > 0 {
			require.True(h.rt, slices.ContainsFunc(m.Members, func(mb Member) bool { return mb.MemberID == m.Leader }),
				"leader %q is not a member", m.Leader)
		}
	}
	require.Equal(h.rt, h.expect, have, "offsets changed without a commit")
	h.checkGroups()
}

// checkLog reads the records that are new in the log.
func (h *history) checkLog() {
	for ; h.checked < len(h.log); h.checked++ {
		r := h.log[h.checked]
		var k kmsg.GroupMetadataKey
		if r.marker != 0 || r.Key[1] != 2 {
			continue
		}
		require.NoError(h.rt, k.ReadFrom(r.Key))
		if r.Value == nil { // deleted: the next one starts anew
			delete(h.stable, k.Group)
			continue
		}
		var v kmsg.GroupMetadataValue
		require.NoError(h.rt, v.ReadFrom(r.Value))
		var assignments []string
		for i := range v.Members {
			assignments = append(assignments, string(v.Members[i].Assignment))
			h.written[fmt.Sprintf("%s/%d/%s", k.Group, v.Generation, v.Members[i].Assignment)] = true
		}
		now := fmt.Sprintf("%06d %q", v.Generation, assignments)
		if have, ok := h.stable[k.Group]; ok {
			require.GreaterOrEqual(h.rt, now[:6], have[:6], "generation went back in the log")
			if now[:6] == have[:6] {
				require.Equal(h.rt, have, now, "two assignments")
			}
		}
		h.stable[k.Group] = now
	}
}

// checkGroups demands what holds for every group at any time.
func (h *history) checkGroups() {
	size := int64(0)
	defer func() { require.Equal(h.rt, size, h.c.Size()) }()
	for id, g := range h.c.groups {
		require.GreaterOrEqual(h.rt, g.generation, h.live[g], "generation of %s went back", id)
		h.live[g] = g.generation
		switch g.state {
		case Empty, Dead, Assigning, Reconciling:
			require.Empty(h.rt, g.members, id)
		case PreparingRebalance:
			for _, m := range g.members {
				require.Nil(h.rt, m.sync, id)
			}
		case CompletingRebalance, Stable:
			require.NotNil(h.rt, g.member(g.leader), "%s has no leader", id)
			require.NotEmpty(h.rt, g.protocol, id)
			for _, m := range g.members {
				require.True(h.rt, m.join == nil || g.inFlight != nil, "%s waits to join while %s", m.id, g.state)
				require.True(h.rt, g.state != Stable || m.sync == nil, "%s waits to sync while Stable", m.id)
			}
		}
		for _, m := range g.members {
			require.NotZero(h.rt, m.session.armedMs, "nothing watches %s", m.id)
			for _, p := range m.protocols {
				size += int64(len(p.name) + len(p.metadata))
			}
		}
		for instance, member := range g.static {
			require.Equal(h.rt, instance, *g.member(member).instanceID)
		}
	}
}
