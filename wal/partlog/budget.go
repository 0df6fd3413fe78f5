package partlog

import "sync/atomic"

// Budget limits the tail memory of all stores of a node, in bytes (R14). A store over budget writes
// its oldest dirty bytes before appending more. Goroutine-safe.
type Budget struct {
	limit int64
	used  atomic.Int64
}

// NewBudget returns a budget of limit bytes. Every store with data in its
// tail takes at least one chunk of 1 MiB.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// Limit returns the limit in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Used returns the bytes of all chunks that stores hold. Memory that only
// readers still hold is not counted.
func (b *Budget) Used() int64 { return b.used.Load() }

// FlushShare is the fraction of the budget at which a flush becomes due. Appends during the flush
// use the remainder and what the flush frees.
const FlushShare = 0.75

// FlushDue reports whether FlushShare of the budget is used.
func (b *Budget) FlushDue() bool { return float64(b.used.Load()) >= FlushShare*float64(b.limit) }

func (b *Budget) over() bool      { return b.used.Load() > b.limit }
func (b *Budget) charge(n int64)  { b.used.Add(n) }
func (b *Budget) release(n int64) { b.used.Add(-n) }
