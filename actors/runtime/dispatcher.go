package runtime

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// dispatcher decides which mailbox runs next, and where. The pool of workers
// serves live nodes; the simulation is the other one.
type dispatcher interface {
	actor.Dispatcher
	// adopt prepares a mailbox before its first message.
	adopt(m *mailbox)
	// ready takes a mailbox that was idle and now has work. Each mailbox is
	// given at most once until its run has returned false.
	ready(m *mailbox)
	// nanos returns the dispatcher's time, possibly some milliseconds old.
	nanos() int64
	// stamp returns the dispatcher's time.
	stamp() int64
	// batchLimit bounds the messages of the next delivery.
	batchLimit() int
	// turns returns the turns that have not ended.
	turns() []turn
	// await blocks until done is closed; false if ctx ended first.
	await(ctx context.Context, done <-chan struct{}) bool
	// shut stops the dispatcher. Remaining actors no longer run.
	shut()
}

// processStart is the zero of the dispatcher's time on live nodes, where it
// measures real waiting, whatever clock the actors see.
var processStart = time.Now()

func realNanos() int64 { return int64(time.Since(processStart)) }

// recorder sees every message before it is handled; the simulation traces it.
type recorder interface {
	handling(actor string, msg any)
}
