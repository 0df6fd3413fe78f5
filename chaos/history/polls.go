package history

import (
	"maps"
	"math/bits"
	"slices"
)

// Kinds of violations that consumers, producers and the run observe.
const (
	Unseen      Kind = "unseen"              // acknowledged, but never delivered to a group that read to the end
	PollBack    Kind = "non-monotonic poll"  // a consumer was given an earlier offset after a later one
	PollSkip    Kind = "skipped offsets"     // a consumer was not given what lies between two offsets
	Unavailable Kind = "unavailable"         // a partition could not be written to for too long
	Metadata    Kind = "metadata"            // a topic or setting contradicts earlier responses
	Crashed     Kind = "ended by itself"     // a node exited although no fault explains it
	Unclean     Kind = "unclean stop"        // a graceful shutdown failed
	Bug         Kind = "bug in the log"      // a node logged what must never happen
	Refused     Kind = "refused"             // a retrying producer got an error for records
	Unanswered  Kind = "unanswered"          // a request got neither a response nor an error
	Stuck       Kind = "stuck after healing" // no progress although all faults have ended
	NeverStruck Kind = "never struck"        // a fault's target never matched
)

// groupSeen is the set of a partition's offsets that a group received.
type groupSeen []uint64 // a bit for each offset

func (g *groupSeen) set(offset int64) {
	for int64(len(*g)) <= offset/64 {
		*g = append(*g, 0)
	}
	(*g)[offset/64] |= 1 << (offset % 64)
}

func (g groupSeen) has(offset int64) bool {
	return offset/64 < int64(len(g)) && g[offset/64]&(1<<(offset%64)) != 0
}

// Poller tracks one consumer's assignment of one partition. It is not safe for concurrent use.
type Poller struct {
	h     *History
	group string
	at    Partition
	floor int64
	next  int64 // offset expected next; -1 before the first
}

// Assigned begins an assignment. Call it before the consumer fetches the group's committed offset:
// the consumer must not receive records below what was committed by then. group is empty for a
// standalone consumer.
func (h *History) Assigned(group string, p Partition) *Poller {
	h.mu.Lock()
	defer h.mu.Unlock()
	floor := int64(0)
	if group != "" {
		floor = h.group(group, p).floor
	}
	return &Poller{h: h, group: group, at: p, floor: floor, next: -1}
}

// Polled records that the consumer received a record. Offsets must be consecutive, because the logs
// under test have no control records.
func (s *Poller) Polled(offset int64, v Value) {
	s.h.Delivered(s.at, offset, v)
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	switch {
	case s.next < 0 && offset < s.floor:
		s.h.violate(WrongResume, s.at, offset, "group %s had committed %d before the member was assigned the partition", s.group, s.floor)
	case s.next < 0 && s.group != "" && offset > s.h.group(s.group, s.at).highest:
		s.h.violate(PollSkip, s.at, offset, "a member of group %s starts here, but the group never committed more than %d", s.group, s.h.group(s.group, s.at).highest)
	case s.next >= 0 && offset < s.next:
		s.h.violate(PollBack, s.at, offset, "the consumer's previous record had offset %d", s.next-1)
	case s.next >= 0 && offset > s.next:
		s.h.violate(PollSkip, s.at, offset, "the consumer's previous record had offset %d", s.next-1)
	}
	s.next = offset + 1
	if s.group == "" {
		return
	}
	key := groupPartition{s.group, s.at}
	if s.h.seen[key] == nil {
		s.h.seen[key] = new(groupSeen)
	}
	s.h.seen[key].set(offset)
}

// TryCommit notes that a member is about to commit a group's offset.
func (h *History) TryCommit(group string, p Partition, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.group(group, p)
	c.highest = max(c.highest, offset)
	c.tried = append(c.tried, offset)
}

// CommitAcked notes that a member's commit was acknowledged.
func (h *History) CommitAcked(group string, p Partition, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.commits++
	c := h.group(group, p)
	c.floor = max(c.floor, offset)
}

// CommitFloor returns the group's highest acknowledged commit. A later offset fetch must not return
// less.
func (h *History) CommitFloor(group string, p Partition) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.group(group, p).floor
}

// CommitFetched notes a committed offset, 0 if there is none, that was fetched
// after CommitFloor had returned floor. Calls for a partition are in the order of their fetches.
func (h *History) CommitFetched(group string, p Partition, floor, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.group(group, p)
	c.tried = slices.DeleteFunc(c.tried, func(o int64) bool { return o < floor })
	switch {
	case offset < floor:
		h.violate(CommitBack, p, offset, "group %s had committed %d", group, floor)
	case offset > 0 && !slices.Contains(c.tried, offset):
		h.violate(CommitBack, p, offset, "group %s had committed %d and tried %v", group, floor, c.tried)
	}
}

// Failed records that a producer got an error for a record. The record may still be in the log,
// which is allowed and counted.
func (h *History) Failed(v Value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed[v] = true
}

// Counts are the sizes of a history.
type Counts struct {
	Acked   int `json:"acked"`   // records acknowledged
	Failed  int `json:"failed"`  // records that a producer was told have failed
	Commits int `json:"commits"` // commits acknowledged
	Polled  int `json:"polled"`  // records that groups were given, each counted once per group
}

// Counts returns the sizes of the history.
func (h *History) Counts() Counts {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := Counts{Acked: h.acks, Failed: len(h.failed), Commits: h.commits}
	for _, g := range h.seen {
		for _, word := range *g {
			c.Polled += bits.OnesCount64(word)
		}
	}
	return c
}

// Indeterminate returns how many records that were reported as failed are in the logs.
func (h *History) Indeterminate(logs map[Partition][]Entry) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for _, log := range logs {
		for _, e := range log {
			if h.failed[e.Value] {
				n++
			}
		}
	}
	return n
}

// CheckSeen returns the acknowledged records that the group was never given. All
// its members must have read to the end.
func (h *History) CheckSeen(group string) []Violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	noted := len(h.violations)
	for _, p := range slices.SortedFunc(maps.Keys(h.partitions), comparePartitions) {
		seen := h.seen[groupPartition{group, p}]
		if seen == nil {
			seen = new(groupSeen)
		}
		missing, first := 0, int64(-1)
		for offset, v := range h.partitions[p].acked {
			if v != (Value{}) && !seen.has(int64(offset)) {
				if missing++; first < 0 {
					first = int64(offset)
				}
			}
		}
		if missing > 0 {
			h.violate(Unseen, p, first, "group %s never received %v and %d more acknowledged records of the partition",
				group, h.partitions[p].acked[first], missing-1)
		}
	}
	out := slices.Clone(h.violations[noted:])
	h.violations = h.violations[:noted]
	return out
}

// SeenTo returns the partitions in which the group has not received the record before the given end
// offset.
func (h *History) SeenTo(group string, ends map[Partition]int64) (behind []Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range slices.SortedFunc(maps.Keys(ends), comparePartitions) {
		seen := h.seen[groupPartition{group, p}]
		if ends[p] > 0 && (seen == nil || !seen.has(ends[p]-1)) {
			behind = append(behind, p)
		}
	}
	return behind
}

// Noted returns the violations that clients observed, without checking the logs.
func (h *History) Noted() []Violation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.violations)
}
