package txnfsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// Topics is the cluster's topics as the coordinator needs to see them. Implementations
// answer from an immutable image, at least as new as what partition leaders go by, and do
// not block.
type Topics interface {
	// Topic returns a topic's id and number of partitions.
	Topic(name string) (id [16]byte, partitions int32, ok bool)
}

// Call is what a request brings besides its body.
type Call struct {
	// Token names the request in the [Reply] that answers it.
	Token uint64
	// NowMs is the time in milliseconds since 1970.
	NowMs int64
}

// Reply answers one request. Each token is answered exactly once.
type Reply = groupfsm.Reply

// Markers ends a transaction in some of its partitions.
type Markers struct {
	// ID and Ordinal name the transaction's end, for [Coordinator.Marked]. The ordinal
	// belongs into the markers (rule R22).
	ID      string
	Ordinal uint64
	// Producer is whom the markers name.
	Producer Producer
	// CoordinatorEpoch is that of the leadership.
	CoordinatorEpoch int32
	// Commit is the outcome; false aborts.
	Commit bool
	// Partitions are those without an acknowledged marker, sorted.
	Partitions []TopicPartition
}

// Effects is what the caller must do for a decision.
type Effects struct {
	// Replies may be sent at once, or if Confirm is set, when the log has confirmed that the
	// node leads, asked after this decision (rule R7): no record proves them.
	Replies []Reply
	Confirm bool
	// Timers are new deadlines to watch.
	Timers []Timer
	// Records must be appended as one batch. When there are any, exactly one of Applied
	// and Failed must follow for ID.
	Records []Record
	// ID is the transactional id that Records belong to.
	ID string
	// Markers must be written to their partitions, each until it is acknowledged to Marked.
	Markers []Markers
	// Ended says how a transaction of ID has just ended, for those who count.
	Ended End
	// NeedsProducerID says that nothing was decided, for want of a producer id: call Grant,
	// and then the same method with the same arguments again.
	NeedsProducerID bool
}

// End is how an open transaction ended.
type End uint8

// The ways to end. The zero value is none.
const (
	EndCommit  End = iota + 1 // by its producer
	EndAbort                  // likewise
	EndFence                  // another producer took the id over, or an admin did
	EndTimeout                // nobody ended it in time
)

// endBy returns how a change ends a transaction that a request makes, nil for none.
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

// write is an append in flight and the answer that waits for it.
type write struct {
	ends    End
	token   uint64
	request kmsg.Request // nil: nobody waits
	answer  kmsg.Response
}

// marking is the end of a transaction that is being carried out.
type marking struct {
	ordinal uint64
	left    []TopicPartition // without an acknowledged marker
	holds   bool             // requests wait for it
	untilMs int64            // how long they do
	againMs int64            // when to try again what is left
}

// active is what the coordinator remembers of an id beyond its record. Ids that rest have none.
type active struct {
	inFlight *write
	marking  *marking
	sinceMs  int64             // when the open transaction began, by the time of calls
	armed    [timerKinds]int64 // when the Timer fires that watches, 0: none
	goesOn   bool              // an old client was refused the begin of its next transaction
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
	day    int64 // how far the time of day is ahead, see SetAhead
	ahead  int64 // how far that of records is
}

// NewCoordinator builds the coordinator at the start of a leadership, when state holds the
// whole log. epoch is the leadership's, nowMs the time of day. cfg must have its defaults. The
// effects carry on what the log has decided and what is open.
func NewCoordinator(cfg Config, epoch int32, state *State, topics Topics, nowMs int64) (*Coordinator, Effects) {
	c := &Coordinator{cfg: cfg, epoch: epoch, state: state, topics: topics, active: map[string]*active{}}
	for _, id := range state.IDs() {
		if t := state.Transaction(id); !t.resting() {
			a := c.activate(id)
			if t.State == ongoing { // whatever the clocks say, it has between none and all of its time left
				a.sinceMs = nowMs - min(max(nowMs-t.StartMs, 0), int64(t.TimeoutMs))
			}
			c.follow(id, a, nowMs, 0)
		}
	}
	return c, c.take()
}

// Configure changes the settings. cfg must have its defaults.
func (c *Coordinator) Configure(cfg Config) { c.cfg = cfg }

// SetAhead tells by how many milliseconds the time of day, and the time by which the log is
// stamped, are ahead of the time that calls name from now on. That runs on evenly, for the
// timeouts of transactions; what the log says has to mean the same to the next leader. The
// stamps may be later than the time of day, but nothing expires by them.
func (c *Coordinator) SetAhead(day, stamp int64) { c.day, c.ahead = day, stamp }

// stampMs returns the time to write down for the time of a call.
func (c *Coordinator) stampMs(nowMs int64) int64 { return nowMs + c.ahead }

// Grant gives the coordinator a producer id that nobody has had and nobody else gets.
func (c *Coordinator) Grant(producerID int64) { c.ids = append(c.ids, producerID) }

// producerID takes a granted id. If there is none, the caller of the package has to bring
// one, and what is being decided must leave no trace.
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

// nextID takes an id for the time after p, if p has no epochs left.
func (c *Coordinator) nextID(p Producer) (int64, bool) {
	if !p.exhausted() {
		return NoProducer, true
	}
	return c.producerID()
}

// Busy tells if an id has an append in flight, or if the markers of its last transaction are
// just being written. Then what [Turn] gives a turn must wait: until a call of Applied,
// Failed, Marked or Timeout after which the id is not busy any more. The wait for
// markers is bounded by Config.MarkerPatience.
func (c *Coordinator) Busy(id string) bool {
	a := c.active[id]
	return a != nil && (a.inFlight != nil || a.marking != nil && a.marking.holds)
}

// Decide handles one request. It may be called for a Busy id only if [Turn] says that the
// request needs no turn. The request must stay as it is until it is answered.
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

// Applied tells that the append in flight for an id has been replayed into the State.
func (c *Coordinator) Applied(id string, nowMs int64) Effects {
	if a, w := c.takeWrite(id); w != nil {
		if c.out.Ended = w.ends; w.request != nil {
			c.reply(w.token, w.answer)
		}
		c.follow(id, a, nowMs, 0)
	}
	return c.take()
}

// Failed tells that the append in flight for an id was refused and never will apply. code is
// what the client is told.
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

// Marked tells that partitions have the marker of a transaction's end, or do not need it any
// more, because they are deleted or have seen a higher epoch. It may be told twice, and late.
// What waits for the id has its turn now, and then [Coordinator.Finish] must be called.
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

// Finish writes down that a transaction has ended in all its partitions. It does nothing if
// some lack their markers, or if the next transaction has begun: its record says the same.
func (c *Coordinator) Finish(id string, nowMs int64) Effects {
	if a := c.active[id]; a != nil && a.marking != nil && len(a.marking.left) == 0 {
		c.complete(id, a, nowMs)
	}
	return c.take()
}

// present returns what an id's next record follows on: the last one, or the one that
// Finish would write.
func (c *Coordinator) present(id string, nowMs int64) *Transaction {
	t, a := c.state.txns[id], c.active[id]
	if t != nil && a != nil && a.marking != nil && len(a.marking.left) == 0 {
		return t.completed(c.stampMs(nowMs))
	}
	return t
}

// complete writes down that a transaction has ended in all its partitions.
func (c *Coordinator) complete(id string, a *active, nowMs int64) {
	if a.inFlight == nil {
		c.append(id, &write{}, record(id, c.state.txns[id].completed(c.stampMs(nowMs))))
	}
}

// follow does what the record of an id asks for, after the record or the leader is new, or
// one was refused: then only after a pause.
func (c *Coordinator) follow(id string, a *active, nowMs, pauseMs int64) {
	t := c.state.txns[id]
	switch {
	case t == nil || t.resting():
		a.marking, a.sinceMs = nil, 0
		a.goesOn = a.goesOn && t != nil && t.State != empty
	case t.State == ongoing:
		if a.marking != nil { // it follows on a transaction whose end was not written down
			a.marking, a.sinceMs = nil, 0
		}
		a.goesOn = false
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

// mark asks for the markers that are missing.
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

// forgetIfIdle drops what is remembered of an id that rests. As long as a Timer watches it is
// kept, or each transaction would need a new one.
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

// refuse answers a request with an error, or with success if the answer has nothing else.
func (c *Coordinator) refuse(call Call, req kmsg.Request, code int16) {
	c.reply(call.Token, ErrorResponse(req, code))
}

// append asks for a record to be written; the id is busy until then.
func (c *Coordinator) append(id string, w *write, r Record) {
	w.ends = endBy(c.state.txns[id], w.request)
	c.out.Records, c.out.ID = append(c.out.Records, r), id
	c.activate(id).inFlight = w
}

// change writes what a request makes of an id, and answers when it has applied.
func (c *Coordinator) change(call Call, id string, req kmsg.Request, next *Transaction, answer kmsg.Response) {
	w := &write{token: call.Token, request: req, answer: answer}
	c.append(id, w, record(id, next))
}
