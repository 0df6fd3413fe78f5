package txnfsm

import (
	"maps"
	"slices"
)

// Status is the status of the transactions of one coordinator.
type Status struct {
	// Open counts transactions that are open or still ending.
	Open int
	// SinceMs is when the oldest of them began, in milliseconds since 1970; 0 if there is none.
	SinceMs int64
	// Stuck lists the transactions whose markers are overdue, sorted by ID.
	Stuck []Stuck
}

// Stuck is a decided transaction whose marker some partitions have not accepted.
type Stuck struct {
	// ID is the transactional id.
	ID string
	// Commit is the outcome.
	Commit bool
	// SinceMs is when it was decided.
	SinceMs int64
	// Partitions are those that lack the marker.
	Partitions []TopicPartition
}

// Status returns the status of all unfinished transactions. One is stuck if its markers were
// first requested before longMs.
func (c *Coordinator) Status(longMs int64) Status {
	var s Status
	for _, id := range slices.Sorted(maps.Keys(c.active)) {
		t, a := c.state.txns[id], c.active[id]
		if t == nil || t.resting() {
			continue
		}
		if s.Open++; s.SinceMs == 0 || t.StartMs < s.SinceMs {
			s.SinceMs = t.StartMs
		}
		if m := a.marking; m != nil && len(m.left) > 0 && m.untilMs-c.cfg.MarkerPatience.Milliseconds() < longMs {
			s.Stuck = append(s.Stuck, Stuck{ID: id, Commit: t.State == prepareCommit, SinceMs: t.UpdateMs, Partitions: slices.Clone(m.left)})
		}
	}
	return s
}
