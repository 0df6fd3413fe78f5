package link

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// call is a request that waits for its response. Only the goroutine that removes it from its table
// completes it, so it completes exactly once.
type call struct {
	id     uint64
	method string
	state  atomic.Uint32
	done   func(res []byte, err error) // must not block
}

const (
	callQueued = iota
	callSent
	callDropped
)

// markSent records that the call is being sent. It returns false if the call was abandoned.
func (c *call) markSent() bool { return c.state.CompareAndSwap(callQueued, callSent) }

// lost fails the call without a response. A call that is still queued is never sent, so it was
// certainly not executed.
func (c *call) lost(cause error) {
	if c.state.CompareAndSwap(callQueued, callDropped) {
		c.done(nil, &callError{ErrUnreachable, cause})
		return
	}
	c.done(nil, &callError{ErrUnknownOutcome, cause})
}

// callError is how a call ended, and why.
type callError struct{ outcome, cause error }

func (e *callError) Error() string {
	if e.cause == nil {
		return e.outcome.Error()
	}
	return e.outcome.Error() + ": " + e.cause.Error()
}

func (e *callError) Unwrap() []error {
	if e.cause == nil {
		return []error{e.outcome}
	}
	return []error{e.outcome, e.cause}
}

// callTable holds the calls of one connection.
type callTable struct {
	mu    sync.Mutex // guards the rest
	open  map[uint64]*call
	ended error // why the table takes no more
}

// add registers a call, or returns why it cannot.
func (t *callTable) add(c *call) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended != nil {
		return t.ended
	}
	if t.open == nil {
		t.open = make(map[uint64]*call)
	}
	t.open[c.id] = c
	return nil
}

// remove takes a call out, nil if it has ended.
func (t *callTable) remove(id uint64) *call {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.open[id]
	delete(t.open, id)
	return c
}

// close ends all calls, in the order they were made.
func (t *callTable) close(cause error) {
	t.mu.Lock()
	if t.ended != nil {
		t.mu.Unlock()
		return
	}
	t.ended = cause
	left := make([]*call, 0, len(t.open))
	for _, c := range t.open {
		left = append(left, c)
	}
	t.open = nil
	t.mu.Unlock()
	slices.SortFunc(left, func(a, b *call) int { return cmp.Compare(a.id, b.id) })
	for _, c := range left {
		c.lost(cause)
	}
}

func (t *callTable) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)
}
