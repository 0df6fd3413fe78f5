package runtime

import (
	"github.com/asynkron/protoactor-go/actor"
)

// Ref is a reference to an actor. It stays valid across restarts and after the actor has stopped,
// when messages to it fail. All methods are goroutine-safe and never block.
type Ref struct {
	sys   *System
	name  string
	class *class
	box   mailbox
	life  lifecycle
}

// Send queues msg for the actor. The sender must not access msg afterwards. If the actor has
// stopped, msg fails immediately, on the caller's goroutine.
func (r *Ref) Send(msg any) { r.box.post(msg) }

// Name returns the actor's unique path within its system.
func (r *Ref) Name() string { return r.name }

// String returns the name, for logs.
func (r *Ref) String() string { return r.name }

// Class returns the metrics class the actor was spawned with.
func (r *Ref) Class() string { return r.class.name }

// Depth returns the number of queued messages.
func (r *Ref) Depth() int { return r.box.depth() }

// Stop stops the actor after the batch it is working on. The stop overtakes
// waiting messages, which fail with [ErrStopped].
func (r *Ref) Stop() { r.box.PostSystemMessage(stopMessage) }

// Poison stops the actor after it has handled everything sent before.
// What is sent to it later may fail with [ErrStopped].
func (r *Ref) Poison() { r.box.enqueue(poisonMessage) }

// Done returns a channel that is closed when the actor has stopped, its remaining messages have
// failed and its name is free again.
func (r *Ref) Done() <-chan struct{} {
	r.box.mu.Lock()
	defer r.box.mu.Unlock()
	if r.life.done == nil {
		r.life.done = make(chan struct{})
		if r.life.stopped {
			close(r.life.done)
		}
	}
	return r.life.done
}

func (r *Ref) hasStopped() bool {
	r.box.mu.Lock()
	defer r.box.mu.Unlock()
	return r.life.stopped
}

// Err returns nil while the actor takes messages, and the reason for failing
// them afterwards: [ErrStopped] or a [GaveUpError].
func (r *Ref) Err() error {
	r.box.mu.Lock()
	defer r.box.mu.Unlock()
	return r.box.reason
}

var (
	stopMessage    any = &actor.Stop{}
	restartMessage any = &actor.Restart{}
	poisonMessage  any = &poison{}
)

// poison is the mark in the queue up to which a poisoned actor drains.
type poison struct{}

// failMessage fails an undeliverable message. It is the only caller of Fail.
func (r *Ref) failMessage(msg any, reason error) {
	switch msg.(type) {
	case *Timer, *poison:
		return // these have no waiter
	}
	r.class.failed.Add(1)
	f, ok := msg.(Failer)
	if !ok {
		return
	}
	defer r.recoverHook("fail")
	f.Fail(reason)
}

// recoverHook recovers and logs a panic in a callback.
func (r *Ref) recoverHook(hook string) {
	if v := recover(); v != nil {
		r.sys.log.Error().Str("actor", r.name).Str("hook", hook).Interface("panic", v).Msg("actor callback panicked")
	}
}

// lifecycle is the part of a Ref that belongs to the actor's worker, apart from
// done and stopped, which the mailbox's mutex guards.
type lifecycle struct {
	newActor    func() Actor
	id          uint64       // of its name in protoactor
	supervision *Supervision // nil: the system's
	actor       Actor        // nil before Started, after a failure and after the stop
	drainer     Drainer      // actor, if it is one
	ctx         Context
	timers      *Timer // armed ones
	failures    *failureLog
	incarnation uint32
	stopped     bool
	done        chan struct{}
}

// cell adapts a Ref to protoactor's actor interface.
type cell Ref

// Receive handles protoactor's lifecycle messages and the mailbox's batches.
func (c *cell) Receive(pctx actor.Context) {
	switch pctx.Message().(type) {
	case *delivery:
		c.deliver()
	case *actor.Started:
		c.started()
	case *actor.Stopping:
		c.stopping()
	case *actor.Stopped:
		c.stopped()
	}
}

// deliver hands the batch to the instance, message by message.
func (c *cell) deliver() {
	m, ctx := &c.box, &c.life.ctx
	a := c.life.actor
	for {
		msg, ok := m.next()
		if !ok {
			break
		}
		switch t := msg.(type) {
		case *Timer:
			if !t.take() {
				continue
			}
			msg = t.msg
			if r := c.sys.recorder; r != nil {
				r.handling(c.name, msg)
			}
			a.Receive(ctx, msg)
			continue
		case *poison:
			m.stopDelivery()
			c.ref().Stop()
			continue
		}
		m.current = msg
		if r := c.sys.recorder; r != nil {
			r.handling(c.name, msg)
		}
		a.Receive(ctx, msg)
		m.current = nil
	}
	if c.life.drainer != nil {
		c.life.drainer.Drained(ctx)
	}
}

func (c *cell) ref() *Ref { return (*Ref)(c) }

// started builds an instance, at spawn and at each restart.
func (c *cell) started() {
	c.life.incarnation++
	a := c.life.newActor()
	c.life.actor = a
	c.life.drainer, _ = a.(Drainer)
	if s, ok := a.(Starter); ok {
		s.Started(&c.life.ctx)
	}
}

// abandon discards the instance and stops its timers. If cause is set, the instance failed and its
// Abandon method is called.
func (c *cell) abandon(cause *PanicError) {
	a := c.life.actor
	c.life.actor, c.life.drainer = nil, nil
	for c.life.timers != nil {
		c.life.timers.Stop()
	}
	if ab, ok := a.(Abandoner); ok && cause != nil {
		defer c.ref().recoverHook("abandon")
		ab.Abandon(&c.life.ctx, cause)
	}
	c.life.incarnation++
}

// stopping notifies the instance, then closes the mailbox for user messages. After a failure there
// is no instance, so Stopping is not called.
func (c *cell) stopping() {
	if s, ok := c.life.actor.(Stopper); ok {
		c.tellStopping(s)
	}
	c.box.seal(ErrStopped, flagStopping)
}

func (c *cell) tellStopping(s Stopper) {
	defer c.ref().recoverHook("stopping")
	s.Stopping(&c.life.ctx)
}

// stopped fails the remaining messages, frees the name and closes Done.
func (c *cell) stopped() {
	c.abandon(nil)
	r := c.ref()
	r.box.seal(ErrStopped, flagDead)
	r.sys.forget(r)
	r.box.mu.Lock()
	r.life.stopped = true
	if r.life.done != nil {
		close(r.life.done)
	}
	r.box.mu.Unlock()
}
