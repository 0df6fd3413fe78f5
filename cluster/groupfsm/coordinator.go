package groupfsm

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	consumerProtocolType = "consumer"
	groupTypeClassic     = "classic"
	groupTypeConsumer    = "consumer"
)

// Topics looks up the cluster's topics. Implementations use an immutable metadata image and do not
// block.
type Topics interface {
	// Topic returns a topic's id and number of partitions.
	Topic(name string) (id [16]byte, partitions int32, ok bool)
	// Name returns the name of the topic with an id.
	Name(id [16]byte) (name string, ok bool)
	// Names returns the names of all topics, sorted. Version changes whenever a topic or a group's
	// settings may have.
	Names() []string
	Version() uint64
}

// Call is the context of a request.
type Call struct {
	// Token identifies the request in its [Reply], which may come from a later call.
	Token uint64
	// NowMs is the time in milliseconds since 1970.
	NowMs int64
	// ClientID and ClientHost describe the connection.
	ClientID, ClientHost string
	// Unique is a random suffix, used if a member ID is generated.
	Unique string
	// Guard is set for a TxnOffsetCommit. It identifies the producer's state in the partition when
	// the transaction was verified (R23).
	Guard uint64
	// MayDescribe reports whether ACLs let the client describe a topic. It is nil if none apply.
	MayDescribe func(topic string) bool
}

func (c *Call) mayDescribe(topic string) bool { return c.MayDescribe == nil || c.MayDescribe(topic) }

// Reply is the response to one request. Each token gets exactly one.
type Reply struct {
	// Token is that of the [Call].
	Token uint64
	// Response has the request's version.
	Response kmsg.Response
	// Confirm is set if the response would do harm if it came from a deposed leader, and no append
	// proves the leadership. The caller must confirm it before it sends the response (R7).
	Confirm bool
}

// Effects is what the caller must do for a decision.
type Effects struct {
	// Replies may be sent immediately, unless their Confirm is set.
	Replies []Reply
	// Timers are new deadlines to watch.
	Timers []Timer
	// Records must be appended as one batch, in this order. When there are
	// any, exactly one of Applied and Failed must follow for Group.
	Records []Record
	// Group is the group that Records belong to.
	Group string
	// Transaction is set if Records belong to a transaction.
	Transaction *Transaction
	// Rebalances counts generations that were completed.
	Rebalances int
	// Commits counts offsets in Records.
	Commits int
}

// Transaction names the producer under which records are appended.
type Transaction struct {
	// ID is the transactional id.
	ID string
	// ProducerID and ProducerEpoch are the client's.
	ProducerID    int64
	ProducerEpoch int16
	// Guard is that of the [Call].
	Guard uint64
}

// write is an append in flight and its continuations.
type write struct {
	applied func(nowMs int64)
	failed  func(code int16, nowMs int64)
}

// Coordinator decides for the groups of one partition while its node leads
// the partition. It reads the State and never changes it.
type Coordinator struct {
	cfg     Config
	state   *State
	topics  Topics
	groups  map[string]*group
	out     Effects
	day     int64    // how far the wall clock is ahead; see SetAhead
	ahead   int64    // how far record timestamps are ahead
	known   bool     // see TopicsKnown
	size    int64    // see Size
	sinceMs int64    // when the leadership began
	doubt   bool     // the current fetch met an offset whose topic may or may not exist
	current Settings // see settings
	catalog catalog
}

// NewCoordinator builds the coordinator at the start of a leadership, when
// state holds the whole log. Members found in it start a new session. cfg
// must have its defaults. The effects may hold timers and, for groups over
// the size limit, nothing else.
func NewCoordinator(cfg Config, state *State, topics Topics, nowMs int64) (*Coordinator, Effects) {
	c := &Coordinator{cfg: cfg, state: state, topics: topics, groups: map[string]*group{}, sinceMs: nowMs}
	for _, id := range state.Groups() {
		if g := c.lookup(id, nowMs); len(g.members) > cfg.MaxGroupSize {
			c.prepareRebalance(g, nowMs)
		}
	}
	return c, c.take()
}

// SetAhead sets how many milliseconds the wall clock (day) and record timestamps (stamp) are ahead
// of Call.NowMs. NowMs is monotonic, for member sessions, while times in the log must mean the same
// to the next leader. Timestamps may be later than the wall clock, but nothing expires by them,
// because a wrong machine clock may be the cause.
func (c *Coordinator) SetAhead(day, stamp int64) { c.day, c.ahead = day, stamp }

// TopicsKnown reports that Topics is now at least as recent as the start of the leadership. Until
// then, a commit for an unknown topic ID may be older than the topic of that name, or newer than
// this node's metadata.
func (c *Coordinator) TopicsKnown() { c.known = true }

// stampMs converts the time of a call to a record timestamp.
func (c *Coordinator) stampMs(nowMs int64) int64 { return nowMs + c.ahead }

// Busy reports whether a group has an append in flight. If so, only heartbeats and reads may be
// decided for it.
func (c *Coordinator) Busy(groupID string) bool {
	g := c.groups[groupID]
	return g != nil && g.inFlight != nil
}

// Turn returns the group in whose queue a request must wait, or false for reads and classic
// heartbeats. A request that names several groups must be split first; see [Split].
func Turn(req kmsg.Request) (groupID string, ok bool) {
	switch r := req.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return r.Group, true
	case *kmsg.JoinGroupRequest:
		return r.Group, true
	case *kmsg.SyncGroupRequest:
		return r.Group, true
	case *kmsg.LeaveGroupRequest:
		return r.Group, true
	case *kmsg.OffsetCommitRequest:
		return r.Group, true
	case *kmsg.TxnOffsetCommitRequest:
		return r.Group, true
	case *kmsg.OffsetDeleteRequest:
		return r.Group, true
	case *kmsg.DeleteGroupsRequest:
		if len(r.Groups) == 1 {
			return r.Groups[0], true
		}
	}
	return "", false
}

// Decide handles one request. For a Busy group it may be called only if [Turn] returns false. The
// request is not retained, but the member metadata and assignments in it are.
func (c *Coordinator) Decide(call Call, req kmsg.Request) Effects {
	c.decide(call, req)
	if id, ok := Turn(req); ok {
		return c.finish(id, call.NowMs, true)
	}
	return c.take()
}

func (c *Coordinator) decide(call Call, req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		c.consumerHeartbeat(call, r)
	case *kmsg.ConsumerGroupDescribeRequest:
		c.consumerGroupDescribe(call, r)
	case *kmsg.JoinGroupRequest:
		c.joinGroup(call, r)
	case *kmsg.SyncGroupRequest:
		c.syncGroup(call, r)
	case *kmsg.HeartbeatRequest:
		c.heartbeat(call, r)
	case *kmsg.LeaveGroupRequest:
		c.leaveGroup(call, r)
	case *kmsg.OffsetCommitRequest:
		c.offsetCommit(call, r)
	case *kmsg.TxnOffsetCommitRequest:
		c.txnOffsetCommit(call, r)
	case *kmsg.OffsetFetchRequest:
		c.offsetFetch(call, r)
	case *kmsg.OffsetDeleteRequest:
		c.offsetDelete(call, r)
	case *kmsg.DescribeGroupsRequest:
		c.describeGroups(call, r)
	case *kmsg.ListGroupsRequest:
		c.listGroups(call, r)
	case *kmsg.DeleteGroupsRequest:
		c.deleteGroups(call, r)
	default:
		c.reply(call.Token, ErrorResponse(req, codeUnsupportedVersion))
	}
}

// Applied reports that the append in flight for a group has been replayed into the State.
func (c *Coordinator) Applied(groupID string, nowMs int64) Effects {
	if w, g := c.takeWrite(groupID); w != nil {
		w.applied(nowMs)
		c.forgetIfUnused(g)
	}
	return c.take()
}

// Failed reports that the append in flight for a group failed with a Kafka error code. It must
// never apply: a decision without its records could give a partition to two members (R25).
func (c *Coordinator) Failed(groupID string, code int16, nowMs int64) Effects {
	if w, g := c.takeWrite(groupID); w != nil {
		w.failed(code, nowMs)
		c.forgetIfUnused(g)
	}
	return c.take()
}

func (c *Coordinator) takeWrite(groupID string) (*write, *group) {
	g := c.groups[groupID]
	if g == nil || g.inFlight == nil {
		return nil, nil
	}
	w := g.inFlight
	g.inFlight = nil
	return w, g
}

// Timeout handles a deadline that has passed. The group must not be Busy.
func (c *Coordinator) Timeout(t Timer, nowMs int64) Effects {
	c.timeout(t, nowMs)
	return c.finish(t.Group, nowMs, true)
}

func (c *Coordinator) timeout(t Timer, nowMs int64) {
	g := c.groups[t.Group]
	if g == nil || t.Batches() != (g.consumer != nil) { // the group is gone or has changed its protocol
		return
	}
	switch t.Kind {
	case TimerConsumerSession, TimerConsumerRebalance, TimerAssign:
		c.consumerTimeout(g, t, nowMs)
	case TimerSession:
		c.sessionTimeout(g, t, nowMs)
	case TimerJoin:
		if c.due(&g.timers.join, t, nowMs) {
			c.joinTimeout(g, nowMs)
		}
	case TimerSync:
		if c.due(&g.timers.sync, t, nowMs) {
			c.syncTimeout(g, nowMs)
		}
	case TimerPersist:
		if c.due(&g.timers.persist, t, nowMs) && g.state == Empty && g.generation > 0 {
			c.writeEmpty(g, nil)
		}
	}
}

// Resign ends the leadership and fails every parked request with NOT_COORDINATOR. The coordinator
// must not be used afterwards. The caller must itself respond to requests that wait for an append.
func (c *Coordinator) Resign() Effects {
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[id]
		for _, m := range g.members {
			c.replyJoinError(m, m.id, codeNotCoordinator)
			c.replySyncError(m, codeNotCoordinator)
		}
		g.state = Dead
	}
	c.groups, c.size = map[string]*group{}, 0
	return c.take()
}

// States counts the groups by state, for metrics.
func (c *Coordinator) States() map[GroupState]int {
	counts := map[GroupState]int{}
	for _, g := range c.groups {
		counts[g.state]++
	}
	return counts
}

func (c *Coordinator) take() Effects {
	out := c.out
	c.out = Effects{}
	return out
}

func (c *Coordinator) reply(token uint64, resp kmsg.Response) {
	c.out.Replies = append(c.out.Replies, Reply{Token: token, Response: resp})
}

// replyUnbacked is reply with [Reply.Confirm]. An outdated assignment would give a partition a second
// owner (R25), and an outdated error could stop a consumer.
func (c *Coordinator) replyUnbacked(token uint64, resp kmsg.Response, confirm bool) {
	c.out.Replies = append(c.out.Replies, Reply{Token: token, Response: resp, Confirm: confirm})
}

// append requests a write. The group is busy until its outcome is known.
func (c *Coordinator) append(g *group, w *write, records ...Record) {
	c.out.Records = append(c.out.Records, records...)
	c.out.Group = g.id
	g.inFlight = w
}

func (c *Coordinator) arm(a *alarm, atMs int64, t Timer) {
	if a.set(atMs) {
		t.AtMs = atMs
		c.out.Timers = append(c.out.Timers, t)
	}
}

func (c *Coordinator) due(a *alarm, t Timer, nowMs int64) bool {
	due, again := a.fired(t.AtMs, nowMs)
	if again {
		t.AtMs = a.armedMs
		c.out.Timers = append(c.out.Timers, t)
	}
	return due
}

// touch renews a member's session.
func (c *Coordinator) touch(g *group, m *member, nowMs int64) {
	m.heardMs = nowMs
	c.arm(&m.session, nowMs+int64(m.sessionMs), Timer{Kind: TimerSession, Group: g.id, Member: m.id})
}

// forgetIfUnused drops an unused group that is not in the log, such as one created for a member ID
// that was never used. A group whose record was rejected is kept for the retry; otherwise its
// generation would start over.
func (c *Coordinator) forgetIfUnused(g *group) {
	c.measure(g)
	if g.state == Empty && len(g.pendingJoin) == 0 && g.inFlight == nil && g.batch == nil && g.timers.persist.atMs == 0 && !c.state.has(g.id) {
		g.state = Dead
		delete(c.groups, g.id)
	}
}
