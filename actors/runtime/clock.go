package runtime

import (
	"container/heap"
	"sync"
	"time"
)

// Clock abstracts time. Real nodes use [RealClock]; tests and the simulation use a virtual clock.
type Clock interface {
	// Now returns the current time. Any goroutine may call it.
	Now() time.Time
	// AfterFunc calls f once d has passed, on a goroutine of the clock. f must not block.
	AfterFunc(d time.Duration, f func()) ClockTimer
}

// ClockTimer is a pending call of a [Clock]; *time.Timer is one.
type ClockTimer interface {
	// Stop cancels the call; false if it has run, is running or was stopped before.
	Stop() bool
	// Reset re-arms the call to run after d from now.
	Reset(d time.Duration) bool
}

// Monotonic is a [Clock] whose Now may jump, like a wall clock. Timers use Elapsed, which never
// jumps.
type Monotonic interface {
	// Elapsed returns the time since the clock was made. It never goes back. Any goroutine may call it.
	Elapsed() time.Duration
}

// RealClock returns the clock of the machine.
func RealClock() Clock { return realClock{} }

type realClock struct{}

func (realClock) Now() time.Time { return time.Now() }

func (realClock) AfterFunc(d time.Duration, f func()) ClockTimer { return time.AfterFunc(d, f) }

// VirtualClock is a clock that stands still until it is advanced. Calls that
// are due run on the goroutine that advances it, in the order of their times
// and, at equal times, in the order they were armed.
type VirtualClock struct {
	mu   sync.Mutex
	now  time.Time
	seq  uint64
	heap timerHeap
}

// NewVirtualClock returns a clock that shows start.
func NewVirtualClock(start time.Time) *VirtualClock {
	return &VirtualClock{now: start}
}

// Now returns the time the clock shows.
func (c *VirtualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// AfterFunc arms f; a d below zero counts as zero.
func (c *VirtualClock) AfterFunc(d time.Duration, f func()) ClockTimer {
	t := &virtualTimer{clock: c, call: f, index: -1}
	t.Reset(d)
	return t
}

// Advance moves the clock by d and runs what becomes due on the way, each call
// at its own time.
func (c *VirtualClock) Advance(d time.Duration) {
	c.mu.Lock()
	end := c.now.Add(d)
	c.mu.Unlock()
	for c.runNext(end) {
	}
	c.mu.Lock()
	c.now = end
	c.mu.Unlock()
}

// Pending returns how many calls are armed.
func (c *VirtualClock) Pending() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.heap)
}

// next returns the time of the earliest armed call.
func (c *VirtualClock) next() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.heap) == 0 {
		return time.Time{}, false
	}
	return c.heap[0].when, true
}

// runNext runs the earliest call if it is due by end, and reports if it did.
func (c *VirtualClock) runNext(end time.Time) bool {
	c.mu.Lock()
	if len(c.heap) == 0 || c.heap[0].when.After(end) {
		c.mu.Unlock()
		return false
	}
	t := heap.Pop(&c.heap).(*virtualTimer)
	if t.when.After(c.now) {
		c.now = t.when
	}
	c.mu.Unlock()
	t.call()
	return true
}

type virtualTimer struct {
	clock *VirtualClock
	call  func()
	when  time.Time
	nanos int64 // when, to compare by
	seq   uint64
	index int // place in the heap, -1 if not armed
}

func (t *virtualTimer) Stop() bool {
	c := t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.index < 0 {
		return false
	}
	heap.Remove(&c.heap, t.index)
	return true
}

func (t *virtualTimer) Reset(d time.Duration) bool {
	c := t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	armed := t.index >= 0
	if armed {
		heap.Remove(&c.heap, t.index)
	}
	c.seq++
	t.when, t.seq = c.now.Add(max(d, 0)), c.seq
	t.nanos = t.when.UnixNano()
	heap.Push(&c.heap, t)
	return armed
}

// timerHeap orders by time, then by the order of arming.
type timerHeap []*virtualTimer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return a.nanos < b.nanos || a.nanos == b.nanos && a.seq < b.seq
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *timerHeap) Push(x any) {
	t := x.(*virtualTimer)
	t.index = len(*h)
	*h = append(*h, t)
}

func (h *timerHeap) Pop() any {
	old := *h
	n := len(old) - 1
	t := old[n]
	old[n] = nil
	t.index = -1
	*h = old[:n]
	return t
}
