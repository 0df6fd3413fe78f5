package txnfsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// Topics looks up the cluster's topics. Implementations do not block. They use an immutable
// metadata image that is at least as recent as that of the partition leaders.
type Topics interface {
	// Topic returns a topic's id and number of partitions.
	Topic(name string) (id [16]byte, partitions int32, ok bool)
}

// Call is the context of a request.
type Call struct {
	// Token identifies the request in its [Reply].
	Token uint64
	// NowMs is the time in milliseconds since 1970.
	NowMs int64
}

// Reply is the response to one request. Each token gets exactly one.
type Reply = groupfsm.Reply

// Markers ends a transaction in some of its partitions.
type Markers struct {
	// ID and Ordinal identify the transaction's end for [Coordinator.Marked]. The markers must
	// carry the ordinal (R22).
	ID      string
	Ordinal uint64
	// Producer is the producer that the markers name.
	Producer Producer
	// CoordinatorEpoch is the coordinator's leader epoch.
	CoordinatorEpoch int32
	// Commit is the outcome; false aborts.
	Commit bool
	// Partitions are those without an acknowledged marker, sorted.
	Partitions []TopicPartition
}

// Effects is what the caller must do for a decision.
type Effects struct {
	// Replies may be sent immediately, unless Confirm is set. In that case no record backs them,
	// and they must wait for a leadership confirmation requested after this decision (R7).
	Replies []Reply
	Confirm bool
	// Timers are new deadlines to watch.
	Timers []Timer
	// Records must be appended as one batch. When there are any, exactly one of Applied
	// and Failed must follow for ID.
	Records []Record
	// ID is the transactional id that Records belong to.
	ID string
	// Markers must be written to their partitions, and each acknowledged through Marked.
	Markers []Markers
	// Ended reports how a transaction of ID has just ended, for metrics.
	Ended End
	// NeedsProducerID reports that nothing was decided because a producer ID is needed. Call Grant,
	// then repeat the call with the same arguments.
	NeedsProducerID bool
}

// End is how an open transaction ended.
type End uint8

// The ways in which a transaction ends. The zero value means that none has ended.
const (
	EndCommit  End = iota + 1 // by its producer
	EndAbort                  // by its producer
	EndFence                  // by another producer or an admin taking over the ID
	EndTimeout                // by the coordinator, after the transaction timeout
)

// endBy returns how request r ends the open transaction t, or 0 if it does not. A nil request is a
// timeout.
func endBy(t *Transaction, r kmsg.Request) End {
	if t == nil || t.State != ongoing {
		return 0
	}
	switch r := r.(type) {
	case nil:
		return EndTimeout
	case *kmsg.InitProducerIDRequest:
		return EndFence
	case *kmsg.EndTxnRequest:
		if r.Commit {
			return EndCommit
		}
		return EndAbort
	}
	return 0
}

// write is an append in flight and the response that waits for it.
type write struct {
	ends    End
	token   uint64
	request kmsg.Request // nil if no request waits
	answer  kmsg.Response
}

// marking tracks the markers of a decided transaction.
type marking struct {
	ordinal uint64
	left    []TopicPartition // without an acknowledged marker
	holds   bool             // whether requests are held back
	untilMs int64            // when they stop being held back
	againMs int64            // when to retry the remaining work
}

// active is the leader's in-memory state of an ID. Idle IDs have none.
type active struct {
	inFlight      *write
	marking       *marking
	sinceMs       int64             // when the open transaction began, in Call.NowMs time
	armed         [timerKinds]int64 // deadline of the pending Timer of each kind, or 0
	beginRejected bool              // an old client's attempt to begin its next transaction was rejected
}

// Coordinator decides for the transactional ids of one partition while its node leads the
// partition. It reads the State and never changes it.
type Coordinator struct {
	cfg    Config
	epoch  int32
	state  *State
	topics Topics
	active map[string]*active
	ids    []int64 // granted and not used
	out    Effects
	day    int64 // how far the wall clock is ahead; see SetAhead
	ahead  int64 // how far record timestamps are ahead
}

// NewCoordinator builds the coordinator at the start of a leadership, when state holds the whole
// log. epoch is the leader epoch and nowMs the wall clock. cfg must have its defaults. The effects
// resume decided and open transactions.
func NewCoordinator(cfg Config, epoch int32, state *State, topics Topics, nowMs int64) (*Coordinator, Effects) {
	c := &Coordinator{cfg: cfg, epoch: epoch, state: state, topics: topics, active: map[string]*active{}}
	for _, id := range state.IDs() {
		if t := state.Transaction(id); !t.resting() {
			a := c.activate(id)
			if t.State == ongoing { // despite clock skew, the time left is between 0 and the full timeout
				a.sinceMs = nowMs - min(max(nowMs-t.StartMs, 0), int64(t.TimeoutMs))
			}
			c.follow(id, a, nowMs, 0)
		}
	}
	return c, c.take()
}

// Configure changes the settings. cfg must have its defaults.
func (c *Coordinator) Configure(cfg Config) { c.cfg = cfg }

// SetAhead sets how many milliseconds the wall clock (day) and record timestamps (stamp) are ahead
// of Call.NowMs. NowMs is monotonic, for transaction timeouts, while times in the log must mean the
// same to the next leader. Timestamps may be later than the wall clock, but nothing expires by
// them.
func (c *Coordinator) SetAhead(day, stamp int64) { c.day, c.ahead = day, stamp }

// stampMs converts the time of a call to a record timestamp.
func (c *Coordinator) stampMs(nowMs int64) int64 { return nowMs + c.ahead }

// Grant gives the coordinator an unused producer ID for its exclusive use.
func (c *Coordinator) Grant(producerID int64) { c.ids = append(c.ids, producerID) }

// producerID takes a granted ID. If there is none, it sets NeedsProducerID, and the current
// decision must have no side effects.
func (c *Coordinator) producerID() (int64, bool) {
	n := len(c.ids)
	if n == 0 {
		c.out.NeedsProducerID = true
		return NoProducer, false
	}
	id := c.ids[n-1]
	c.ids = c.ids[:n-1]
	return id, true
}

// nextID takes a producer ID to succeed p, if p has no epochs left.
func (c *Coordinator) nextID(p Producer) (int64, bool) {
	if !p.exhausted() {
		return NoProducer, true
	}
	return c.producerID()
}

// Busy reports whether an ID has an append in flight or is waiting for the markers of its last
// transaction. Requests for which [Turn] returns true must then wait, until a call of Applied,
// Failed, Marked or Timeout leaves the ID idle. Config.MarkerPatience limits the wait for markers.
func (c *Coordinator) Busy(id string) bool {
	a := c.active[id]
	return a != nil && (a.inFlight != nil || a.marking != nil && a.marking.holds)
}

// Decide handles one request. For a Busy ID it may be called only if [Turn] returns false. The
// request must not be modified until it has a response.
func (c *Coordinator) Decide(call Call, req kmsg.Request) Effects {
	switch r := req.(type) {
	case *kmsg.InitProducerIDRequest:
		c.initProducerID(call, r)
	case *kmsg.AddPartitionsToTxnRequest:
		c.addPartitions(call, r)
	case *kmsg.AddOffsetsToTxnRequest:
		c.addOffsets(call, r)
	case *kmsg.EndTxnRequest:
		c.endTxn(call, r)
	case *kmsg.DescribeTransactionsRequest:
		c.describe(call, r)
	case *kmsg.ListTransactionsRequest:
		c.list(call, r)
	default:
		c.refuse(call, req, codeUnsupportedVersion)
	}
	c.out.Confirm = len(c.out.Replies) > 0
	return c.take()
}

// Applied reports that the append in flight for an ID has been replayed into the State.
func (c *Coordinator) Applied(id string, nowMs int64) Effects {
	if a, w := c.takeWrite(id); w != nil {
		if c.out.Ended = w.ends; w.request != nil {
			c.reply(w.token, w.answer)
		}
		c.follow(id, a, nowMs, 0)
	}
	return c.take()
}

// Failed reports that the append in flight for an ID was rejected and will never apply. code is
// returned to the client.
func (c *Coordinator) Failed(id string, code int16, nowMs int64) Effects {
	if a, w := c.takeWrite(id); w != nil {
		if w.request != nil {
			c.reply(w.token, ErrorResponse(w.request, code))
		}
		c.follow(id, a, nowMs, c.cfg.Retry.Milliseconds())
	}
	return c.take()
}

func (c *Coordinator) takeWrite(id string) (*active, *write) {
	a := c.active[id]
	if a == nil || a.inFlight == nil {
		return nil, nil
	}
	w := a.inFlight
	a.inFlight = nil
	return a, w
}

// Marked reports that partitions have a transaction's marker, or no longer need it because they are
// deleted or have seen a higher epoch. Repeated and late calls are harmless. Afterwards the caller
// runs the requests that wait for the ID, and then must call [Coordinator.Finish].
func (c *Coordinator) Marked(id string, ordinal uint64, partitions []TopicPartition) Effects {
	a := c.active[id]
	if a == nil || a.marking == nil || a.marking.ordinal != ordinal {
		return Effects{} // of an earlier transaction
	}
	for _, tp := range partitions {
		if i, left := slices.BinarySearchFunc(a.marking.left, tp, TopicPartition.Compare); left {
			a.marking.left = slices.Delete(a.marking.left, i, i+1)
		}
	}
	a.marking.holds = a.marking.holds && len(a.marking.left) > 0
	return c.take()
}

// Finish records that a transaction has ended in all its partitions. It does nothing if markers are
// missing, or if the next transaction has begun, whose record implies the same.
func (c *Coordinator) Finish(id string, nowMs int64) Effects {
	if a := c.active[id]; a != nil && a.marking != nil && len(a.marking.left) == 0 {
		c.complete(id, a, nowMs)
	}
	return c.take()
}

// current returns the state that an ID's next record builds on: the last record, or the one that
// Finish would write.
func (c *Coordinator) current(id string, nowMs int64) *Transaction {
	t, a := c.state.txns[id], c.active[id]
	if t != nil && a != nil && a.marking != nil && len(a.marking.left) == 0 {
		return t.completed(c.stampMs(nowMs))
	}
	return t
}

// complete records that a transaction has ended in all its partitions.
func (c *Coordinator) complete(id string, a *active, nowMs int64) {
	if a.inFlight == nil {
		c.append(id, &write{}, record(id, c.state.txns[id].completed(c.stampMs(nowMs))))
	}
}

// follow starts the work that an ID's record calls for. It runs after a new record, on a new leader
// and after a rejected append; in the last case pauseMs delays the retry.
func (c *Coordinator) follow(id string, a *active, nowMs, pauseMs int64) {
	t := c.state.txns[id]
	switch {
	case t == nil || t.resting():
		a.marking, a.sinceMs = nil, 0
		a.beginRejected = a.beginRejected && t != nil && t.State != empty
	case t.State == ongoing:
		if a.marking != nil { // the previous transaction's completion had no record of its own
			a.marking, a.sinceMs = nil, 0
		}
		a.beginRejected = false
		if a.sinceMs == 0 {
			a.sinceMs = nowMs
		}
		c.watch(id, a, TimerAbort, max(a.sinceMs+int64(t.TimeoutMs), nowMs+pauseMs))
	case a.marking == nil:
		a.marking = &marking{
			ordinal: t.Ordinal, left: slices.Clone(t.Partitions), holds: true, untilMs: nowMs + c.cfg.MarkerPatience.Milliseconds(),
			againMs: nowMs + c.cfg.Retry.Milliseconds(),
		}
		c.watch(id, a, TimerMarkers, a.marking.untilMs)
		c.mark(id, a)
	}
	c.forgetIfIdle(id, a)
}

// mark requests the missing markers.
func (c *Coordinator) mark(id string, a *active) {
	t := c.state.txns[id]
	c.out.Markers = append(c.out.Markers, Markers{
		ID: id, Ordinal: t.Ordinal, Producer: t.Producer, CoordinatorEpoch: c.epoch,
		Commit: t.State == prepareCommit, Partitions: slices.Clone(a.marking.left),
	})
}

func (c *Coordinator) activate(id string) *active {
	a := c.active[id]
	if a == nil {
		a = &active{}
		c.active[id] = a
	}
	return a
}

// forgetIfIdle drops the in-memory state of an idle ID. It keeps that state while a Timer is
// pending, so that the next transaction can reuse the Timer.
func (c *Coordinator) forgetIfIdle(id string, a *active) {
	if a.inFlight == nil && a.marking == nil && a.sinceMs == 0 && a.armed == [timerKinds]int64{} {
		delete(c.active, id)
	}
}

func (c *Coordinator) take() Effects {
	out := c.out
	c.out = Effects{}
	return out
}

func (c *Coordinator) reply(token uint64, resp kmsg.Response) {
	c.out.Replies = append(c.out.Replies, Reply{Token: token, Response: resp})
}

// refuse responds with only an error code, which may be 0 for success.
func (c *Coordinator) refuse(call Call, req kmsg.Request, code int16) {
	c.reply(call.Token, ErrorResponse(req, code))
}

// append requests a write. The ID is busy until its outcome is known.
func (c *Coordinator) append(id string, w *write, r Record) {
	w.ends = endBy(c.state.txns[id], w.request)
	c.out.Records, c.out.ID = append(c.out.Records, r), id
	c.activate(id).inFlight = w
}

// change writes an ID's next state and responds once it has applied.
func (c *Coordinator) change(call Call, id string, req kmsg.Request, next *Transaction, answer kmsg.Response) {
	w := &write{token: call.Token, request: req, answer: answer}
	c.append(id, w, record(id, next))
}
