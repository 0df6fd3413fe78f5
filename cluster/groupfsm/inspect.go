package groupfsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Inspection is what the coordinator knows about a group. It shares nothing that the coordinator
// modifies. Times are the wall clock in Unix milliseconds.
type Inspection struct {
	Group string
	// Type is "classic" or "consumer". ProtocolType is "consumer", "connect" or the like, and empty
	// for a group that only stores offsets.
	Type, ProtocolType string
	// Assignor is the selected protocol or server-side assignor.
	Assignor     string
	State        GroupState
	StateSinceMs int64
	// For a classic group, both epochs are its generation.
	GroupEpoch, AssignmentEpoch int32
	Members                     []MemberFacts
	// Offsets are sorted by topic and partition.
	Offsets []OffsetFacts
	// History holds the last 100 changes, oldest first.
	History []Change
	// WatchedSinceMs is when this leadership began. History and the times of members start there.
	WatchedSinceMs int64
	// NowMs is the time of the inspection.
	NowMs int64
}

// MemberState is what a member is doing.
type MemberState string

// The states of a member.
const (
	MemberStable MemberState = "stable"
	// MemberJoining waits for the rebalance of a classic group.
	MemberJoining MemberState = "joining"
	// MemberAwaited holds up the rebalance of a classic group, because it has not rejoined.
	MemberAwaited MemberState = "awaited"
	// MemberRevoking must confirm that it has given up partitions.
	MemberRevoking MemberState = "revoking"
	// MemberWaiting waits for its next assignment, or for partitions that others still own.
	MemberWaiting MemberState = "waiting"
	// MemberAway is a static member that has left and keeps its partitions until its session ends.
	MemberAway MemberState = "away"
)

// MemberFacts describes a member.
type MemberFacts struct {
	ID, InstanceID, ClientID, ClientHost string
	// Classic reports whether the member uses the classic protocol.
	Classic bool
	Epoch   int32
	// Topics are the subscribed topics, including those that Regex matches.
	Topics []string
	Regex  string
	// Owned is sorted, and includes Revoking. During the rebalance of a classic group, it is the
	// previous assignment or empty.
	Owned, Revoking []TopicPartition
	State           MemberState
	// SinceMs is when State began, JoinedMs when the member joined and HeardMs when its session was
	// last renewed.
	SinceMs, JoinedMs, HeardMs           int64
	SessionTimeoutMs, RebalanceTimeoutMs int32
}

// OffsetFacts describes a committed offset.
type OffsetFacts struct {
	Commit
	// CommittedMs is the time of the last commit, AdvancedMs that of the last one known to have
	// changed the offset.
	CommittedMs, AdvancedMs int64
	// Pending reports whether an open transaction has committed an offset for the partition.
	Pending bool
}

// standstill is an offset that was committed more than once, and the time of the first commit.
type standstill struct{ offset, sinceMs int64 }

// noteCommit remembers when an offset last advanced. It needs memory only while the offset repeats.
func (c *Coordinator) noteCommit(g *group, tp TopicPartition, offset int64) {
	old, ok := c.state.Offset(g.id, tp)
	if !ok || old.Offset != offset {
		if still, ok := g.still[tp]; ok && still.offset != old.Offset {
			delete(g.still, tp)
		}
		return
	}
	if still, ok := g.still[tp]; !ok || still.offset != offset {
		if g.still == nil {
			g.still = map[TopicPartition]standstill{}
		}
		g.still[tp] = standstill{offset, old.CommitTimestampMs}
	}
}

// Inspect returns the facts about a group, or false if it does not exist. It changes nothing and
// may be called while the group is Busy.
func (c *Coordinator) Inspect(groupID string, nowMs int64) (Inspection, bool) {
	g := c.groups[groupID]
	if g == nil {
		return Inspection{}, false
	}
	out := Inspection{
		Group: groupID, History: slices.Clone(g.history), WatchedSinceMs: c.wallMs(c.sinceMs), NowMs: c.wallMs(nowMs),
	}
	if g.consumer != nil {
		c.inspectConsumers(g, &out)
	} else {
		c.inspectClassic(g, &out)
	}
	for _, tp := range c.state.Offsets(groupID) {
		if c.isOutdated(groupID, tp) {
			continue
		}
		o, _ := c.state.Offset(groupID, tp)
		f := OffsetFacts{Commit{tp, o.Offset}, o.CommitTimestampMs, o.CommitTimestampMs, c.state.Unstable(groupID, tp)}
		if still, ok := g.still[tp]; ok && still.offset == o.Offset {
			f.AdvancedMs = still.sinceMs
		}
		out.Offsets = append(out.Offsets, f)
	}
	return out, true
}

func (c *Coordinator) inspectClassic(g *group, out *Inspection) {
	out.Type, out.ProtocolType, out.Assignor = groupTypeClassic, g.protocolType, g.protocol
	out.State, out.StateSinceMs = g.state, g.stateMs
	out.GroupEpoch, out.AssignmentEpoch = g.generation, g.generation
	for _, m := range g.members {
		f := MemberFacts{
			ID: m.id, InstanceID: deref(m.instanceID), ClientID: m.clientID, ClientHost: m.clientHost,
			Classic: true, Epoch: g.generation, Topics: g.topicsOf(m), Owned: g.owned(m), State: MemberJoining,
			SinceMs: g.stateMs, JoinedMs: c.wallMs(max(m.joinedMs, c.sinceMs)), HeardMs: c.wallMs(max(m.heardMs, m.joinedMs)),
			SessionTimeoutMs: m.sessionMs, RebalanceTimeoutMs: m.rebalanceMs,
		}
		switch {
		case g.state == Stable:
			f.State = MemberStable
		case m.join == nil && m.sync == nil:
			f.State = MemberAwaited
		}
		out.Members = append(out.Members, f)
	}
}

// topicsOf returns the topics that a classic member subscribes to, sorted, or nil if it is no
// consumer.
func (g *group) topicsOf(m *member) []string {
	var sub kmsg.ConsumerMemberMetadata
	if g.protocolType != consumerProtocolType || len(m.protocols) == 0 || sub.ReadFrom(m.protocols[0].metadata) != nil {
		return nil
	}
	slices.Sort(sub.Topics)
	return slices.Compact(sub.Topics)
}

// owned returns the partitions that are assigned to a classic member, sorted, or nil if it is no
// consumer.
func (g *group) owned(m *member) (out []TopicPartition) {
	var a kmsg.ConsumerMemberAssignment
	if g.protocolType != consumerProtocolType || len(m.assignment) == 0 || a.ReadFrom(m.assignment) != nil {
		return nil
	}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			out = append(out, TopicPartition{t.Topic, p})
		}
	}
	slices.SortFunc(out, TopicPartition.Compare)
	return out
}
