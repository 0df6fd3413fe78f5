package commit

import (
	"maps"
	"slices"
)

// watchers holds the readers that wait for a change, by partition. Adding and removing a reader
// costs the same for any number of readers.
type watchers struct {
	byPartition map[uint64]waiting
	// wide holds the readers of many partitions. Searching one list is cheaper than inserting and
	// deleting them for every partition, which would delay appends.
	wide waiting
}

// waiting is a list of readers, each of which records its position in it.
type waiting []seat

// seat is a reader's entry in a list; its position is stored in watch.at[n].
type seat struct {
	watch *Watch
	n     int
}

func (l waiting) with(m *Watch) waiting {
	m.at = append(m.at, len(l))
	return append(l, seat{m, len(m.at) - 1})
}

// without removes a reader's entry if it is present. A restarted queue receives withdrawals of
// readers that it never registered.
func (l waiting) without(m *Watch, n int) waiting {
	i, last := m.at[n], len(l)-1
	if i > last || l[i] != (seat{m, n}) {
		return l
	}
	l[i] = l[last]
	l[i].watch.at[l[i].n], l[last] = i, seat{}
	return l[:last]
}

// wideFrom is the number of partitions from which a reader is wide.
const wideFrom = 64

func (m *Watch) isWide() bool { return m.Ascending && len(m.Partitions) >= wideFrom }

func (w *watchers) init() { w.byPartition = make(map[uint64]waiting) }

func (w *watchers) add(m *Watch) {
	m.fired, m.at = false, m.at[:0]
	for i := range m.Partitions {
		if m.Current(i) != m.Seen[i] {
			w.fire(m)
			return
		}
	}
	if m.isWide() {
		w.wide = w.wide.with(m)
		return
	}
	for _, p := range m.Partitions {
		w.byPartition[p] = w.byPartition[p].with(m)
	}
}

// changed wakes the readers of a partition.
func (w *watchers) changed(partition uint64) {
	for _, each := range slices.Backward(w.wide) { // removing one moves only the last
		m := each.watch
		if _, found := slices.BinarySearch(m.Partitions, partition); found {
			w.remove(m)
			w.fire(m)
		}
	}
	if len(w.byPartition) == 0 {
		return
	}
	for {
		list := w.byPartition[partition]
		if len(list) == 0 {
			return
		}
		m := list[0].watch
		w.remove(m)
		w.fire(m)
	}
}

func (w *watchers) fire(m *Watch) {
	if !m.fired {
		m.fired = true
		m.Wake()
	}
}

func (w *watchers) remove(m *Watch) {
	for n := range m.at {
		if m.isWide() {
			w.wide = w.wide.without(m, n)
			break
		}
		p := m.Partitions[n]
		if left := w.byPartition[p].without(m, n); len(left) > 0 {
			w.byPartition[p] = left
		} else {
			delete(w.byPartition, p)
		}
	}
	m.at = m.at[:0]
}

func (w *watchers) wakeAll() {
	for _, p := range slices.Sorted(maps.Keys(w.byPartition)) { // sorted to keep simulations deterministic
		w.fireAll(w.byPartition[p])
	}
	clear(w.byPartition)
	w.fireAll(w.wide)
	clear(w.wide)
	w.wide = w.wide[:0]
}

func (w *watchers) fireAll(l waiting) {
	for _, s := range l {
		s.watch.at = s.watch.at[:0]
		w.fire(s.watch)
	}
}
