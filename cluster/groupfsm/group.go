package groupfsm

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupState is the phase of a group.
type GroupState uint8

// The phases, by Kafka's names.
const (
	// Empty has no members; committed offsets may remain.
	Empty GroupState = iota
	// PreparingRebalance waits for members to send JoinGroup.
	PreparingRebalance
	// CompletingRebalance waits for the leader's assignment.
	CompletingRebalance
	// Stable has an assignment.
	Stable
	// Dead is gone.
	Dead
	// Assigning is a consumer group whose target assignment is older than its group epoch.
	Assigning
	// Reconciling is a consumer group with members that have not reached their targets.
	Reconciling
)

// String returns Kafka's name for the state, as in DescribeGroups.
func (s GroupState) String() string {
	switch s {
	case Empty:
		return "Empty"
	case PreparingRebalance:
		return "PreparingRebalance"
	case CompletingRebalance:
		return "CompletingRebalance"
	case Stable:
		return "Stable"
	case Dead:
		return "Dead"
	case Assigning:
		return "Assigning"
	case Reconciling:
		return "Reconciling"
	default:
		return "Unknown"
	}
}

// parked is a request that waits for its response.
type parked struct {
	token   uint64
	version int16
}

// protocol is one assignor a member offers.
type protocol struct {
	name     string
	metadata []byte
}

// member is a group member as the leader keeps it.
type member struct {
	id          string
	instanceID  *string
	clientID    string
	clientHost  string
	rebalanceMs int32
	sessionMs   int32
	protocols   []protocol
	assignment  []byte
	join        *parked // waits for the joining phase to end
	sync        *parked // waits for the leader's assignment
	isNew       bool    // has not yet received its ID in a JoinGroup response
	session     alarm
	joinedMs    int64
	heardMs     int64 // when the session was last renewed
	oldEpoch    int32 // its member epoch at a downgrade, which stays valid until the next generation
}

// protocolsFrom returns what a JoinGroup offers.
func protocolsFrom(req *kmsg.JoinGroupRequest) []protocol {
	out := make([]protocol, 0, len(req.Protocols))
	for i := range req.Protocols {
		out = append(out, protocol{name: req.Protocols[i].Name, metadata: req.Protocols[i].Metadata})
	}
	return out
}

func (m *member) matches(ps []protocol) bool {
	return slices.EqualFunc(m.protocols, ps, func(a, b protocol) bool {
		return a.name == b.name && bytes.Equal(a.metadata, b.metadata)
	})
}

func (m *member) supports(name string) bool {
	return slices.ContainsFunc(m.protocols, func(p protocol) bool { return p.name == name })
}

func (m *member) metadata(name string) []byte {
	for _, p := range m.protocols {
		if p.name == name {
			return p.metadata
		}
	}
	return nil
}

// phaseTimers are the deadlines of a whole group.
type phaseTimers struct {
	join, sync, persist alarm
	// delayMs and remainingMs describe the initial rebalance, which is
	// extended while members keep coming; initial is false otherwise.
	initial     bool
	memberAdded bool
	delayMs     int64
	remainingMs int64
}

// group is a group as its coordinator keeps it. Members are in the order of
// joining, so that leader elections and votes do not depend on map order. A consumer group has a
// draft and no classic members.
type group struct {
	id           string
	state        GroupState
	stateMs      int64  // wall clock when the state began
	protocolType string // empty: none yet, a simple group
	generation   int32
	protocol     string // selected; empty: none
	leader       string
	members      []*member
	static       map[string]string // group.instance.id -> member id
	pendingJoin  map[string]*alarm // member IDs issued but not used yet
	pendingSync  map[string]struct{}
	timers       phaseTimers
	consumer     *draft
	batch        *batch // open, or nil
	inFlight     *write
	size         int64 // see Coordinator.Size
	resized      bool  // size must be recomputed
	history      changes
	still        map[TopicPartition]standstill
}

func newGroup(id string, stampMs int64) *group {
	return &group{
		id:          id,
		stateMs:     stampMs,
		static:      map[string]string{},
		pendingJoin: map[string]*alarm{},
		pendingSync: map[string]struct{}{},
	}
}

// deleted drops what would keep an empty group alive: unused member IDs and a pending retry of its
// record.
func (g *group) deleted() {
	clear(g.pendingJoin)
	g.timers.persist.stop()
	if g.consumer != nil {
		g.consumer, g.protocolType = nil, ""
	}
}

// headcount returns the number of members, whatever the group's type.
func (g *group) headcount() int {
	if g.consumer != nil {
		return len(g.consumer.members)
	}
	return len(g.members)
}

// isCurrent reports whether a member's request has a valid generation.
func (g *group) isCurrent(m *member, generation int32) bool {
	return generation == g.generation || m.oldEpoch != 0 && generation == m.oldEpoch
}

func (g *group) transition(to GroupState, stampMs int64) {
	g.state, g.stateMs = to, stampMs
}

func (g *group) member(id string) *member {
	for _, m := range g.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

func (g *group) awaitingJoin() int {
	n := 0
	for _, m := range g.members {
		if m.join != nil {
			n++
		}
	}
	return n
}

func (g *group) allJoined() bool {
	return len(g.pendingJoin) == 0 && g.awaitingJoin() == len(g.members)
}

func (g *group) rebalanceTimeoutMs() int64 {
	var longest int32
	for _, m := range g.members {
		longest = max(longest, m.rebalanceMs)
	}
	return int64(longest)
}

// add appends a member. The first one sets the protocol type and leads.
func (g *group) add(m *member, protocolType string) {
	if len(g.members) == 0 {
		g.protocolType = protocolType
	}
	if g.leader == "" {
		g.leader = m.id
	}
	g.members, g.resized = append(g.members, m), true
	if m.instanceID != nil {
		g.static[*m.instanceID] = m.id
	}
	delete(g.pendingJoin, m.id)
}

// drop removes a member from all of the group's tables. The caller must respond to its parked
// requests.
func (g *group) drop(m *member) {
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == m })
	g.resized = true
	if m.instanceID != nil && g.static[*m.instanceID] == m.id {
		delete(g.static, *m.instanceID)
	}
	delete(g.pendingSync, m.id)
	if g.leader == m.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// rename gives a static member a new id and keeps its place, assignment and
// leadership (KIP-345).
func (g *group) rename(m *member, id string) {
	if g.leader == m.id {
		g.leader = id
	}
	if _, ok := g.pendingSync[m.id]; ok {
		delete(g.pendingSync, m.id)
		g.pendingSync[id] = struct{}{}
	}
	m.id = id
	m.session = alarm{}
	g.static[*m.instanceID] = id
}

// electJoinedLeader makes sure that the leader is a member that has joined.
// It returns false if no member has.
func (g *group) electJoinedLeader() bool {
	if m := g.member(g.leader); m != nil && m.join != nil {
		return true
	}
	for _, m := range g.members {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}

// supportsProtocols reports whether a member with this protocol type and these protocols may join:
// at least one protocol must be offered by every member.
func (g *group) supportsProtocols(protocolType string, ps []protocol) bool {
	if len(g.members) == 0 || g.state == Empty {
		return protocolType != "" && len(ps) > 0
	}
	if protocolType != g.protocolType {
		return false
	}
	return slices.ContainsFunc(ps, func(p protocol) bool { return g.allSupport(p.name) })
}

func (g *group) allSupport(name string) bool {
	for _, m := range g.members {
		if !m.supports(name) {
			return false
		}
	}
	return true
}

// selectProtocol counts one vote per member, for the first protocol on its
// list that all support. Ties go to the protocol voted for first in the order
// of joining.
func (g *group) selectProtocol() string {
	votes := map[string]int{}
	var order []string
	for _, m := range g.members {
		for _, p := range m.protocols {
			if !g.allSupport(p.name) {
				continue
			}
			if votes[p.name]++; votes[p.name] == 1 {
				order = append(order, p.name)
			}
			break
		}
	}
	best := ""
	for _, name := range order {
		if best == "" || votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// subscribes reports whether any member subscribes to a topic. It returns true if their metadata
// cannot be decoded as consumer subscriptions, so that nothing is deleted by mistake.
func (g *group) subscribes(topic string) bool {
	if g.consumer != nil {
		return g.consumer.subscribes(topic)
	}
	if g.protocolType != consumerProtocolType {
		return true
	}
	for _, m := range g.members {
		var sub kmsg.ConsumerMemberMetadata
		if err := sub.ReadFrom(m.metadata(g.protocol)); err != nil {
			return true
		}
		if slices.Contains(sub.Topics, topic) {
			return true
		}
	}
	return false
}

// resubscribed reports whether a consumer subscribes to other topics than before. The rest of
// its metadata, such as owned partitions, changes with every restart and does not count.
// Neither does metadata that cannot be decoded.
func (g *group) resubscribed(before, now *member) bool {
	var a, b kmsg.ConsumerMemberMetadata
	if g.protocolType != consumerProtocolType ||
		a.ReadFrom(before.metadata(g.protocol)) != nil || b.ReadFrom(now.metadata(g.protocol)) != nil {
		return false
	}
	slices.Sort(a.Topics)
	slices.Sort(b.Topics)
	return !slices.Equal(slices.Compact(a.Topics), slices.Compact(b.Topics))
}

// snapshotMetadata returns the record of the group's generation, with the given assignment per
// member.
func (g *group) snapshotMetadata(assignment func(*member) []byte) *Metadata {
	meta := &Metadata{
		ProtocolType:     g.protocolType,
		Generation:       g.generation,
		Protocol:         g.protocol,
		Leader:           g.leader,
		StateTimestampMs: g.stateMs,
	}
	for _, m := range g.members {
		meta.Members = append(meta.Members, Member{
			MemberID:           m.id,
			InstanceID:         m.instanceID,
			ClientID:           m.clientID,
			ClientHost:         m.clientHost,
			RebalanceTimeoutMs: m.rebalanceMs,
			SessionTimeoutMs:   m.sessionMs,
			Subscription:       m.metadata(g.protocol),
			Assignment:         assignment(m),
		})
	}
	return meta
}

// groupFromMetadata rebuilds a group after a change of leader: Stable if it
// has members, else Empty (Kafka: a rebalance in progress is not in the log).
func groupFromMetadata(id string, meta *Metadata, stampMs int64) *group {
	g := newGroup(id, stampMs)
	if meta == nil {
		return g
	}
	g.protocolType, g.generation = meta.ProtocolType, meta.Generation
	if len(meta.Members) > 0 {
		g.state = Stable
		g.protocol, g.leader = meta.Protocol, meta.Leader
	}
	g.stateMs, g.resized = meta.StateTimestampMs, true
	for i := range meta.Members {
		src := &meta.Members[i]
		m := &member{
			id: src.MemberID, instanceID: src.InstanceID,
			clientID: src.ClientID, clientHost: src.ClientHost,
			rebalanceMs: src.RebalanceTimeoutMs, sessionMs: src.SessionTimeoutMs,
			protocols:  []protocol{{name: meta.Protocol, metadata: src.Subscription}},
			assignment: src.Assignment,
		}
		g.members = append(g.members, m)
		if m.instanceID != nil {
			g.static[*m.instanceID] = m.id
		}
	}
	return g
}
