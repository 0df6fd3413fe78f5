package history

import (
	"cmp"
	"maps"
	"slices"
)

// Entry is a record as the log holds it in the end.
type Entry struct {
	Offset int64
	Value  Value
}

// Check compares the history with the logs and returns all violations, by partition and offset.
// Each log must be complete from offset 0, in the order that the broker served it. All clients must
// have stopped.
func (h *History) Check(logs map[Partition][]Entry) []Violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	noted := len(h.violations)
	c := checker{h: h, seen: make(map[Value]place)}
	partitions := slices.AppendSeq(slices.Collect(maps.Keys(logs)), maps.Keys(h.partitions))
	slices.SortFunc(partitions, comparePartitions)
	for _, p := range slices.Compact(partitions) {
		c.log(p, logs[p])
		c.told(p, logs[p])
	}
	out := slices.Clone(h.violations)
	h.violations = h.violations[:noted]
	return out
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}

// place is where a value was found first.
type place struct {
	Partition
	offset int64
}

type checker struct {
	h    *History
	seen map[Value]place
}

// log checks a partition on its own: consecutive offsets, known values, no duplicates, and each
// producer's order.
func (c *checker) log(p Partition, entries []Entry) {
	last := make(map[int32]int64)
	for i, e := range entries {
		if e.Offset != int64(i) {
			c.h.violate(Hole, p, e.Offset, "record number %d of the log", i)
			return // what follows would be noise
		}
		v := e.Value
		if v.Producer < 1 || int(v.Producer) > len(c.h.producers) || v.Seq < 1 || v.Seq > c.h.producers[v.Producer-1].sent {
			c.h.violate(Unknown, p, e.Offset, "%v was never sent", v)
			continue
		}
		if c.h.producers[v.Producer-1].promise != InOrderOnce {
			continue
		}
		if first, ok := c.seen[v]; ok {
			c.h.violate(Duplicate, p, e.Offset, "%v is also in %v at offset %d", v, first.Partition, first.offset)
			continue
		}
		c.seen[v] = place{p, e.Offset}
		if c.h.failed[v] {
			// The producer moved on without this record. A broker may still read it from a closed
			// connection, so it may arrive late.
			continue
		}
		if v.Seq < last[v.Producer] {
			c.h.violate(Reordered, p, e.Offset, "%v comes after record %d of its producer", v, last[v.Producer])
		}
		last[v.Producer] = max(last[v.Producer], v.Seq)
	}
}

// told checks a partition against the responses that clients received.
func (c *checker) told(p Partition, entries []Entry) {
	part := c.h.partitions[p]
	if part == nil {
		return
	}
	end := int64(len(entries))
	for _, observer := range slices.Sorted(maps.Keys(part.watermarks)) {
		if seen := part.watermarks[observer]; seen > end {
			c.h.violate(WatermarkBack, p, end, "%s saw high watermark %d, but the log ends here", observer, seen)
		}
	}
	at := func(offset int) Value {
		if offset < len(entries) {
			return entries[offset].Value
		}
		return Value{}
	}
	for offset, want := range part.acked {
		if got := at(offset); want != (Value{}) && got != want {
			c.h.violate(Lost, p, int64(offset), "%v was acknowledged, but the log holds %v", want, describe(got))
		}
	}
	for offset, want := range part.delivered {
		if got := at(offset); want != (Value{}) && got != want {
			c.h.violate(Changed, p, int64(offset), "%v was delivered, but the log holds %v", want, describe(got))
		}
	}
}

func describe(v Value) string {
	if v == (Value{}) {
		return "nothing"
	}
	return v.String()
}
