package runtime

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"chronik/wal/invariant"
)

// ErrCreditSize is returned by Acquire for a request above the capacity, which could never be
// granted.
var ErrCreditSize = errors.New("request exceeds the credit capacity")

// Credits is a weighted semaphore that bounds in-flight work, in any unit. Credits are acquired
// before work enters a mailbox, travel with the work, and are released exactly once when it ends.
// Waiters are served strictly in FIFO order. All methods are goroutine-safe. Acquire blocks, so
// actors must use TryAcquire.
//
//	fast path: one compare-and-swap on free while there are no waiters
//	slow path: mu; a waiter increments waiting before it reads free,
//	           Release adds to free before it reads waiting: one sees the other
type Credits struct {
	name     string
	capacity int64
	free     atomic.Int64
	waiting  atomic.Int64
	misuse   atomic.Uint64
	squeezed atomic.Int64

	mu    sync.Mutex
	queue []*creditWaiter
}

type creditWaiter struct {
	n     int64
	ready chan struct{}
}

// NewCredits returns capacity free credits. The name appears in errors.
func NewCredits(name string, capacity int64) *Credits {
	c := &Credits{name: name, capacity: max(capacity, 0)}
	c.free.Store(c.capacity)
	return c
}

// Name returns the name given to NewCredits.
func (c *Credits) Name() string { return c.name }

// Capacity returns the number of credits there are.
func (c *Credits) Capacity() int64 { return c.capacity }

// InUse returns the number of credits taken and not released.
func (c *Credits) InUse() int64 { return c.capacity - c.free.Load() - c.squeezed.Load() }

// Waiting reports whether any caller is waiting for credits.
func (c *Credits) Waiting() bool { return c.waiting.Load() > 0 }

// Misuses returns how often more was released than taken: a bug of the caller.
func (c *Credits) Misuses() uint64 { return c.misuse.Load() }

// TryAcquire takes n credits if they are free and no caller is waiting.
func (c *Credits) TryAcquire(n int64) bool {
	invariant.Checkf(n >= 0, "credits %s: acquire of %d", c.name, n)
	for {
		if c.waiting.Load() > 0 {
			return false
		}
		free := c.free.Load()
		if free < n {
			return false
		}
		if c.free.CompareAndSwap(free, free-n) {
			return true
		}
	}
}

// Acquire takes n credits, waiting for them if it must. It returns ctx's cause
// if ctx ends first, and [ErrCreditSize] if n is more than the capacity.
func (c *Credits) Acquire(ctx context.Context, n int64) error {
	if c.TryAcquire(n) {
		return nil
	}
	if n > c.capacity {
		return fmt.Errorf("acquire %d of %s (%d): %w", n, c.name, c.capacity, ErrCreditSize)
	}
	w := &creditWaiter{n: n, ready: make(chan struct{})}
	c.mu.Lock()
	c.waiting.Add(1)
	c.queue = append(c.queue, w)
	c.grant()
	c.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	return c.cancel(ctx, w)
}

// cancel ends a wait; credits granted at the same moment are given back.
func (c *Credits) cancel(ctx context.Context, w *creditWaiter) error {
	c.mu.Lock()
	for i, q := range c.queue {
		if q == w {
			c.queue = append(c.queue[:i], c.queue[i+1:]...)
			c.waiting.Add(-1)
			c.grant() // later waiters may need less
			c.mu.Unlock()
			return context.Cause(ctx)
		}
	}
	c.mu.Unlock()
	c.Release(w.n)
	return context.Cause(ctx)
}

// Release gives n credits back. Giving back more than was taken is a bug: it is
// an invariant violation where invariants are compiled in, and elsewhere it is
// counted and the excess is ignored.
func (c *Credits) Release(n int64) {
	invariant.Checkf(n >= 0, "credits %s: release of %d", c.name, n)
	for {
		free := c.free.Load()
		now := free + n
		if limit := c.capacity - c.squeezed.Load(); now > limit {
			invariant.Checkf(false, "credits %s: release of %d, only %d in use", c.name, n, limit-free)
			c.misuse.Add(1)
			now = max(limit, free)
		}
		if c.free.CompareAndSwap(free, now) {
			break
		}
	}
	c.wake()
}

func (c *Credits) wake() {
	if c.waiting.Load() == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.grant()
}

// grant serves waiters in order, as far as the credits go. The caller holds mu.
func (c *Credits) grant() {
	for len(c.queue) > 0 {
		w := c.queue[0]
		free := c.free.Load()
		if free < w.n {
			return
		}
		if !c.free.CompareAndSwap(free, free-w.n) {
			continue
		}
		c.queue[0] = nil
		c.queue = c.queue[1:]
		c.waiting.Add(-1)
		close(w.ready)
	}
}

// Squeeze takes n credits out of circulation, even if they are in use: the fault
// "full". The returned function gives them back, once.
func (c *Credits) Squeeze(n int64) (restore func()) {
	n = min(max(n, 0), c.capacity)
	// The order keeps the sum free + squeezed from exceeding what Release expects at any moment.
	c.free.Add(-n)
	c.squeezed.Add(n)
	return sync.OnceFunc(func() {
		c.squeezed.Add(-n)
		c.free.Add(n)
		c.wake()
	})
}
