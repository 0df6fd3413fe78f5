package runtime

import (
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// retainMax is how many queue slots a drained mailbox keeps after a burst.
const retainMax = 4096

// mailbox implements protoactor's Mailbox for one actor. The library's mailboxes drop queued
// messages when an actor stops, spin or hang when full, and deliver one message at a time. See the
// package comment for this one's guarantees.
//
// One worker at a time runs it: flagScheduled is set when it is passed to the dispatcher, and
// cleared under mu by the run that finds no work. Posting appends to queue under mu. A run swaps
// queue with the drained batch slice, so it has exclusive access to the messages that it delivers
// and takes mu twice per batch instead of per message.
//
//	queue    messages posted, not yet taken          guarded by mu
//	batch    messages taken; [pos, len) remain       owned by the run
//	system   protoactor's lifecycle messages         guarded by mu, overtake the rest
type mailbox struct {
	ref     *Ref
	invoker actor.MessageInvoker
	home    atomic.Pointer[worker]
	hook    atomic.Pointer[hook] // armed faults; nil, hence one load, when there are none
	oldest  atomic.Int64         // dispatcher time since which the first message waits, 0 if none does

	mu      sync.Mutex
	queue   []any
	system  []any
	since   int64 // dispatcher time of the first post into queue
	reason  error // why it is closed; nil while it is open
	flags   uint8
	batch   []any
	pos     int
	end     int  // end of the current delivery, at most MaxBatch past pos
	current any  // the message in Receive
	holds   int  // faults that keep messages waiting: flagHeld is set while there are some
	single  bool // the next delivery takes one message and ignores the hold: a slow fault
}

// Mailbox flags, guarded by mu.
const (
	flagScheduled uint8 = 1 << iota // given to the dispatcher or running
	flagSuspended                   // failed, waits for supervision
	flagHeld                        // chaos stall
	flagStopping                    // Stopping was delivered: only system messages from here on
	flagDead                        // Stopped was delivered, or the node crashed: nothing from here on
)

// delivery is the marker passed to protoactor. The batch itself stays in the mailbox.
type delivery struct{}

var batchReady any = &delivery{}

// RegisterHandlers is called by protoactor at spawn.
func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, _ actor.Dispatcher) {
	m.invoker = invoker
}

// Start is called by protoactor at the end of a spawn, after Started is posted. The mailbox is
// created as scheduled, so that a message from a sender that looked up the name earlier cannot run
// it before it is initialized.
func (m *mailbox) Start() { m.ref.sys.disp.ready(m) }

// UserMessageCount returns how many messages wait.
func (m *mailbox) UserMessageCount() int { return m.depth() }

// PostUserMessage is protoactor's entry point; the runtime itself uses post.
func (m *mailbox) PostUserMessage(msg any) { m.post(msg) }

// PostSystemMessage queues a lifecycle message, which overtakes all user messages.
func (m *mailbox) PostSystemMessage(msg any) {
	m.mu.Lock()
	if m.flags&flagDead != 0 {
		m.mu.Unlock()
		return
	}
	m.system = append(m.system, msg)
	wake := m.flags&flagScheduled == 0
	m.flags |= flagScheduled
	m.mu.Unlock()
	if wake {
		m.ref.sys.disp.ready(m)
	}
}

// post takes a message from a sender: armed faults first, then the queue.
func (m *mailbox) post(msg any) {
	if h := m.hook.Load(); h != nil && h.posted(m, msg) {
		return
	}
	m.enqueue(msg)
}

// enqueue puts a message into the queue, or fails it.
func (m *mailbox) enqueue(msg any) {
	m.mu.Lock()
	if m.reason != nil || len(m.queue) >= m.ref.sys.opts.MaxDepth {
		if err := m.refusal(msg); err != nil {
			m.mu.Unlock()
			m.ref.failMessage(msg, err)
			return
		}
	}
	if len(m.queue) == 0 {
		m.since = m.ref.sys.disp.nanos()
		if m.flags&flagScheduled == 0 && m.pos >= len(m.batch) { // pos belongs to the run while there is one
			m.oldest.Store(m.since)
		}
	}
	m.queue = append(m.queue, msg)
	wake := m.flags&(flagScheduled|flagSuspended|flagHeld|flagStopping) == 0
	if wake {
		m.flags |= flagScheduled
	}
	m.mu.Unlock()
	if wake {
		m.ref.sys.disp.ready(m)
	}
}

// refusal returns why msg cannot be queued, or nil. At MaxDepth only requests are rejected, because
// their senders are notified; control messages are bounded by construction.
func (m *mailbox) refusal(msg any) error {
	if m.reason != nil {
		return m.reason
	}
	if _, request := msg.(Failer); !request || classOf(msg) == Reliable {
		return nil
	}
	return ErrOverloaded
}

// run handles the system messages and at most one batch. It returns the
// dispatcher time at the end and whether the mailbox wants another turn.
func (m *mailbox) run(shard int, start int64) (again bool, end int64) {
	m.runSystem()
	if h := m.hook.Load(); h != nil && !h.running(m) {
		return m.settle(), m.ref.sys.disp.stamp()
	}
	if !m.take() {
		return m.settle(), start
	}
	before := m.pos
	m.deliver(batchReady, false)
	end = m.ref.sys.disp.stamp()
	m.ref.class.observe(shard, m.pos-before, end-start)
	return m.settle(), end
}

// runSystem handles the lifecycle messages that wait.
func (m *mailbox) runSystem() {
	for {
		m.mu.Lock()
		if len(m.system) == 0 {
			m.mu.Unlock()
			return
		}
		msg := m.system[0]
		n := copy(m.system, m.system[1:])
		m.system[n] = nil
		m.system = m.system[:n]
		if n == 0 {
			m.system = nil // lifecycle messages are rare, so an idle actor keeps no buffer for them
		}
		skip := false
		switch msg.(type) {
		case *actor.SuspendMailbox:
			m.flags |= flagSuspended
			skip = true
		case *actor.ResumeMailbox:
			m.flags &^= flagSuspended
			skip = true
		case *actor.Restart:
			// The backoff ended after a stop began: protoactor would bring the actor back.
			skip = m.flags&(flagStopping|flagDead) != 0
		}
		m.mu.Unlock()
		if !skip {
			m.deliver(msg, true)
		}
	}
}

// take prepares the next delivery and reports if there is one.
func (m *mailbox) take() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	blocked, limit := flagSuspended|flagHeld|flagStopping|flagDead, 0
	if m.single {
		m.single, limit, blocked = false, 1, blocked&^flagHeld
	}
	if m.flags&blocked != 0 {
		return false
	}
	if limit == 0 {
		limit = m.ref.sys.disp.batchLimit()
	}
	if m.pos >= len(m.batch) {
		if len(m.queue) == 0 {
			return false
		}
		m.queue, m.batch, m.pos = m.batch[:0], m.queue, 0
		m.oldest.Store(m.since)
	}
	m.end = m.pos + min(len(m.batch)-m.pos, limit)
	return true
}

// settle ends a turn. It frees oversized buffers, publishes the age of the oldest message and
// reports whether more work is queued.
func (m *mailbox) settle() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pos >= len(m.batch) {
		m.drop()
		if len(m.queue) > 0 {
			m.oldest.Store(m.since)
		} else {
			m.oldest.Store(0)
		}
	}
	more := len(m.system) > 0
	if m.flags&(flagSuspended|flagHeld|flagStopping|flagDead) == 0 {
		more = more || m.pos < len(m.batch) || len(m.queue) > 0
	}
	if !more {
		m.flags &^= flagScheduled
	}
	return more
}

// drop empties the delivered batch slice, and frees slices a burst has grown.
func (m *mailbox) drop() {
	m.batch, m.pos, m.end = m.batch[:0], 0, 0
	if cap(m.batch) > retainMax {
		m.batch = nil
	}
	if len(m.queue) == 0 && cap(m.queue) > retainMax {
		m.queue = nil
	}
}

// deliver hands one message to protoactor and turns a panic of the actor into a
// failure that supervision sees. The message in process is failed; the rest of
// the batch stays queued, in order.
func (m *mailbox) deliver(msg any, system bool) {
	defer func() {
		v := recover()
		if v == nil {
			return
		}
		err := &PanicError{Actor: m.ref.name, Value: v, Stack: debug.Stack()}
		if lost := m.current; lost != nil {
			m.current = nil
			m.ref.failMessage(lost, err)
		}
		m.crash(err, msg)
	}()
	if system {
		m.invoker.InvokeSystemMessage(msg)
		return
	}
	m.invoker.InvokeUserMessage(msg)
}

// crash discards the instance and reports the failure to supervision. User messages stay queued
// until the restart.
func (m *mailbox) crash(err *PanicError, msg any) {
	(*cell)(m.ref).abandon(err)
	m.invoker.EscalateFailure(&failure{ref: m.ref, cause: err}, msg)
}

// next returns the next message of the delivery.
func (m *mailbox) next() (msg any, ok bool) {
	if m.pos >= m.end {
		return nil, false
	}
	msg = m.batch[m.pos]
	m.batch[m.pos] = nil
	m.pos++
	return msg, true
}

// stopDelivery ends the running delivery after the current message.
func (m *mailbox) stopDelivery() {
	m.mu.Lock()
	m.end = m.pos
	m.mu.Unlock()
}

// close fails all future messages. Queued messages fail when the actor stops.
func (m *mailbox) close(reason error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reason == nil {
		m.reason = reason
	}
}

// seal fails queued and future user messages, but lets system messages pass. It runs on the worker
// that runs the mailbox.
func (m *mailbox) seal(reason error, flags uint8) {
	m.mu.Lock()
	m.flags |= flags
	if m.reason == nil {
		m.reason = reason
	}
	rest, queued := m.batch[min(m.pos, len(m.batch)):], m.queue
	m.batch, m.queue, m.pos, m.end = nil, nil, 0, 0
	if flags&flagDead != 0 {
		m.system = nil
	}
	m.oldest.Store(0)
	reason = m.reason
	m.mu.Unlock()
	for _, msg := range rest {
		m.ref.failMessage(msg, reason)
	}
	for _, msg := range queued {
		m.ref.failMessage(msg, reason)
	}
}

// hold keeps user messages waiting until release, without occupying a worker.
func (m *mailbox) hold() {
	m.mu.Lock()
	m.holds++
	m.flags |= flagHeld
	m.mu.Unlock()
}

// releaseAll ends all holds.
func (m *mailbox) releaseAll() {
	m.mu.Lock()
	m.holds = min(m.holds, 1)
	m.mu.Unlock()
	m.release()
}

// release ends a hold. The last one lets the messages through.
func (m *mailbox) release() {
	m.mu.Lock()
	if m.holds = max(m.holds-1, 0); m.holds > 0 {
		m.mu.Unlock()
		return
	}
	m.flags &^= flagHeld
	wake := m.flags&(flagScheduled|flagSuspended) == 0 && (len(m.queue) > 0 || m.pos < len(m.batch))
	if wake {
		m.flags |= flagScheduled
	}
	m.mu.Unlock()
	if wake {
		m.ref.sys.disp.ready(m)
	}
}

// depth returns the number of queued messages, excluding the current delivery.
func (m *mailbox) depth() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.queue) + len(m.batch) - m.end
}

// failQueued closes the mailbox of an actor that is blocked in a turn. Messages that the turn has
// taken belong to the actor and are not failed.
func (m *mailbox) failQueued(reason error) {
	m.mu.Lock()
	if m.reason == nil {
		m.reason = reason
	}
	reason = m.reason
	queued := m.queue
	m.queue = nil
	m.mu.Unlock()
	for _, msg := range queued {
		m.ref.failMessage(msg, reason)
	}
}

// deliverable reports if a delivery could begin now.
func (m *mailbox) deliverable() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.flags&(flagSuspended|flagHeld|flagStopping|flagDead) == 0 && (m.pos < len(m.batch) || len(m.queue) > 0)
}

// kill fails the actor between two messages: none is lost by the kill itself.
func (m *mailbox) kill(cause error) {
	m.crash(&PanicError{Actor: m.ref.name, Value: cause}, nil)
}

// restart replaces the instance: the next turn begins with a new one.
func (m *mailbox) restart(cause error) {
	(*cell)(m.ref).abandon(&PanicError{Actor: m.ref.name, Value: cause})
	m.ref.class.restarts.Add(1)
	m.PostSystemMessage(restartMessage)
}

// pace limits the next delivery to one message. The delivery after it waits for the hold that the
// caller has started.
func (m *mailbox) pace() {
	m.mu.Lock()
	m.single = true
	m.mu.Unlock()
}
