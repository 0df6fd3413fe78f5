package host

import (
	"cmp"
	"container/heap"
)

// deadlines is a min-heap of deadlines. Entries are never removed early; the state machines
// recognize obsolete ones. The zero value is ready for use.
type deadlines[T any] struct {
	items dueItems[T]
	seq   uint64
}

type dueItem[T any] struct {
	atMs int64
	seq  uint64 // keeps equal deadlines in insertion order
	what T
}

// add inserts a deadline.
func (d *deadlines[T]) add(atMs int64, what T) {
	d.seq++
	heap.Push(&d.items, dueItem[T]{atMs, d.seq, what})
}

// next returns the earliest deadline.
func (d *deadlines[T]) next() (atMs int64, ok bool) {
	if len(d.items) == 0 {
		return 0, false
	}
	return d.items[0].atMs, true
}

// due removes and returns the earliest deadline if it has passed.
func (d *deadlines[T]) due(nowMs int64) (what T, ok bool) {
	if at, ok := d.next(); !ok || at > nowMs {
		return what, false
	}
	return heap.Pop(&d.items).(dueItem[T]).what, true
}

type dueItems[T any] []dueItem[T]

// Len implements heap.Interface.
func (d dueItems[T]) Len() int { return len(d) }

// Less implements heap.Interface.
func (d dueItems[T]) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(d[i].atMs, d[j].atMs), cmp.Compare(d[i].seq, d[j].seq)) < 0
}

// Swap implements heap.Interface.
func (d dueItems[T]) Swap(i, j int) { d[i], d[j] = d[j], d[i] }

// Push implements heap.Interface.
func (d *dueItems[T]) Push(x any) { *d = append(*d, x.(dueItem[T])) }

// Pop implements heap.Interface.
func (d *dueItems[T]) Pop() any {
	last := (*d)[len(*d)-1]
	*d = (*d)[:len(*d)-1]
	return last
}
