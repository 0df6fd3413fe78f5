package groupfsm

import (
	"maps"
	"slices"
)

// Status is the status of a group that has members.
type Status struct {
	Group string
	State GroupState
	// Quiet lists the offsets of subscribed topics that have not been committed since the given
	// time.
	Quiet []Commit
	// Awaited is the member of a reconciling group whose rebalance timeout ends first, or empty. It
	// must give up partitions or rejoin. DeadlineMs, on the clock of the calls, identifies that wait.
	Awaited    string
	DeadlineMs int64
}

// Commit is a group's committed offset for a partition.
type Commit struct {
	TopicPartition
	Offset int64
}

// Position is how far a group has read.
type Position struct {
	Group   string
	State   GroupState
	Members int
	Commits []Commit
}

// Positions returns the positions of all groups, sorted by name.
func (c *Coordinator) Positions() []Position {
	out := make([]Position, 0, len(c.groups))
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[id]
		p := Position{Group: id, State: g.state, Members: g.headcount()}
		for _, tp := range c.state.Offsets(id) {
			o, _ := c.state.Offset(id, tp)
			p.Commits = append(p.Commits, Commit{TopicPartition: tp, Offset: o.Offset})
		}
		out = append(out, p)
	}
	return out
}

func (d *draft) awaited() (member string, deadlineMs int64) {
	for id, m := range d.members {
		if at := m.rebalance.atMs; at != 0 && (member == "" || at < deadlineMs || at == deadlineMs && id < member) {
			member, deadlineMs = id, at
		}
	}
	return member, deadlineMs
}

// Statuses returns the status of all groups with members, sorted by name. quietSinceMs is in Unix
// milliseconds.
func (c *Coordinator) Statuses(quietSinceMs int64) []Status {
	var out []Status
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[id]
		if g.headcount() == 0 {
			continue
		}
		s := Status{Group: id, State: g.state}
		if g.consumer != nil && g.state != Stable {
			s.Awaited, s.DeadlineMs = g.consumer.awaited()
		}
		for _, tp := range c.state.Offsets(id) {
			o, _ := c.state.Offset(id, tp)
			if o.CommitTimestampMs <= quietSinceMs && g.subscribes(tp.Topic) {
				s.Quiet = append(s.Quiet, Commit{TopicPartition: tp, Offset: o.Offset})
			}
		}
		out = append(out, s)
	}
	return out
}
