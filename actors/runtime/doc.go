// Package runtime runs all of Chronik's actors. It is the only package that imports protoactor, and
// it exposes none of that library's types.
//
// # Actors and turns
//
// A [System] spawns named actors. [Ref.Send] never blocks and, in steady state, never allocates. An
// [Actor] receives one message at a time and may keep its state in plain fields. Messages are
// delivered in batches; processing one batch is called a turn. An actor that implements [Drainer]
// is notified at the end of each turn, where it can forward the accumulated work in one piece.
//
// # Delivery guarantees
//
//   - Messages from one sender to one receiver arrive in the order they were sent.
//   - A message is either received or its Fail method is called, exactly once, even if the receiver
//     has stopped, has failed permanently or panics on it ([Failer]).
//   - After Send, the sender must not access the message.
//   - No message is dropped silently. Mailboxes are unbounded; [Credits] acquired where work enters
//     the node provide backpressure. The depth limit, which fails requests with [ErrOverloaded], is
//     only a safety net.
//
// # Restrictions
//
// An actor must not block: no fsync, dial, channel operation or waiting for a mutex inside Receive.
// Blocking work runs on a goroutine that one actor owns, and its result returns as a message. A
// worker that stays in one Receive for too long is logged with its stack and replaced, which only
// limits the damage.
//
// An actor must not read the clock, draw random numbers or start goroutines directly. It uses
// Context.Now, [Context.Rand] and [Context.NewTimer], so that the whole system can run under [Sim],
// where a seed determines the order of events.
//
// # Failure
//
// A panic fails the current message and restarts the actor through New and Started, after a backoff
// with jitter. The mailbox is kept. After too many panics within a time window, supervision gives
// up and stops the actor permanently. That is logged, counted and reported to callbacks, and
// further messages fail with [GaveUpError]. An actor rebuilds its state in Started. An instance
// that panicked can fail its pending requests in Abandon ([Abandoner]).
package runtime
