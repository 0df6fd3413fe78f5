package runtime

import (
	"errors"
	"fmt"
)

// Actor owns some state and handles the messages sent to it, one at a time.
// Receive runs on a worker shared with other actors and must not block.
type Actor interface {
	// Receive handles one message. A panic fails the message and restarts the actor.
	Receive(ctx *Context, msg any)
}

// Starter is an actor that is notified before its first message. Started runs after every New,
// including restarts, and is the place to rebuild state and create timers. A panic in it counts as
// a failure.
type Starter interface {
	// Started runs on the actor's worker before any Receive of this instance.
	Started(ctx *Context)
}

// Stopper is an actor that is notified before a graceful stop. No message reaches Receive
// afterwards. A panic in Stopping is recovered and logged, and never restarts the actor.
type Stopper interface {
	// Stopping runs once, on the actor's worker.
	Stopping(ctx *Context)
}

// Drainer is an actor that is notified at the end of each batch of messages, where it can forward
// the batch's work in one piece.
type Drainer interface {
	// Drained runs after the last message of each delivered batch.
	Drained(ctx *Context)
}

// Abandoner is an actor that holds requests across messages. Abandon is called on an instance that
// panicked, before it is discarded, so that it can fail those requests. Unacknowledged work is
// failed, never replayed from memory.
type Abandoner interface {
	// Abandon must only release what the instance holds. Its own panics are recovered and logged.
	Abandon(ctx *Context, cause error)
}

// Class determines which faults can be injected into a message, in a simulation or a live node. It
// does not affect delivery.
type Class uint8

// The message classes.
const (
	// Local is a message between actors of one node, and the class of a message
	// that does not implement [Classed]. It may be delayed as long as the
	// order per sender holds, and its receiver may be killed.
	Local Class = iota
	// Net stands for something that crossed a network: it may be dropped,
	// duplicated, delayed and reordered. Duplication needs [Cloner].
	Net
	// Reliable is a timer or a completion: it may only be delayed.
	Reliable
)

// String returns the class in lower case.
func (c Class) String() string {
	switch c {
	case Local:
		return "local"
	case Net:
		return "net"
	case Reliable:
		return "reliable"
	default:
		return fmt.Sprintf("class(%d)", uint8(c))
	}
}

// Classed is a message that says which class it belongs to.
type Classed interface {
	// MessageClass returns a constant per message type.
	MessageClass() Class
}

// Failer is a message whose sender waits for a result. Fail is called when the message cannot be
// processed: the receiver has stopped or panicked on it, the mailbox is full, or a fault dropped
// it.
//
// Fail may be called from any goroutine. It must not block; it may Send. The runtime calls it at
// most once per message, but cannot know whether an actor answered or forwarded the message before
// it panicked. A request therefore needs its own atomic flag to complete only once.
type Failer interface {
	// Fail completes the unprocessed message with an error.
	Fail(err error)
}

// Cloner is a message that the duplicate fault may deliver twice. Ownership
// moves with a message, so the same pointer is never delivered twice.
type Cloner interface {
	// CloneMessage returns an independent copy.
	CloneMessage() any
}

// Errors of failed messages and of Spawn.
var (
	// ErrStopped fails messages that are sent to, or still queued for, an actor that stopped
	// gracefully.
	ErrStopped = errors.New("actor stopped")
	// ErrOverloaded fails requests to a mailbox that has reached MaxDepth. It is retriable.
	ErrOverloaded = errors.New("actor mailbox is full")
	// ErrInjected is the reason for messages dropped by an armed fault.
	ErrInjected = errors.New("injected fault")
	// ErrNameExists is returned by Spawn for a name in use.
	ErrNameExists = errors.New("actor name is already in use")
	// ErrShutdown is returned by Spawn once Shutdown has begun.
	ErrShutdown = errors.New("actor system is shut down")
	// ErrNotFound is returned when no actor matches a name or a pattern.
	ErrNotFound = errors.New("no such actor")
)

// PanicError is the failure of an actor: what it panicked with, and where.
type PanicError struct {
	Actor string
	Value any
	Stack []byte
}

// Error names the actor and the value, not the stack.
func (e *PanicError) Error() string {
	return fmt.Sprintf("actor %s panicked: %v", e.Actor, e.Value)
}

// Unwrap returns the panic value if it is an error, so that a storage error
// thrown by panic can be recognized by Supervision.Decide.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// GaveUpError fails messages to an actor that supervision has stopped permanently.
type GaveUpError struct {
	Actor    string
	Failures int // within the supervision window, this one included
	Cause    error
}

// Error names the actor and the last cause.
func (e *GaveUpError) Error() string {
	return fmt.Sprintf("actor %s stopped permanently after %d failures: %v", e.Actor, e.Failures, e.Cause)
}

// Unwrap returns the last cause.
func (e *GaveUpError) Unwrap() error { return e.Cause }

// classOf returns the class of a queued message, timers being Reliable.
func classOf(msg any) Class {
	if _, ok := msg.(*Timer); ok {
		return Reliable
	}
	if c, ok := msg.(Classed); ok {
		return c.MessageClass()
	}
	return Local
}
