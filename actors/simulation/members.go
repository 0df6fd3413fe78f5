package simulation

import (
	"cmp"
	"maps"
	"slices"

	"chronik/cluster/raft"
)

// members is a group's membership at some log index. A value is immutable once shared.
type members struct {
	list    []member // by replica id
	changed uint64   // index of the last change
}

type member struct {
	id   uint64
	node string
	role memberRole
}

type memberRole uint8

const (
	voter memberRole = iota
	nonVoter
	removed // its ID cannot be reused
)

// change is a membership change. As in Raft, it is a log entry that takes effect when it is
// applied, and only if the membership has not changed since it was requested.
type change struct {
	member
	seen    uint64 // index of the last change at the time of the request
	by      *peer  // the replica that received the request
	ended   bool   // applied on that replica
	refused bool
}

func (m members) find(id uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(m.list, id, func(x member, id uint64) int { return cmp.Compare(x.id, id) })
}

func (m members) votes(id uint64) bool {
	at, ok := m.find(id)
	return ok && m.list[at].role == voter
}

func (m members) has(id uint64) bool {
	at, ok := m.find(id)
	return ok && m.list[at].role != removed
}

func (m members) voters() (n int) {
	for _, x := range m.list {
		if x.role == voter {
			n++
		}
	}
	return n
}

// foundedBy returns the members that a group begins with.
func foundedBy(founders map[uint64]string) (m members) {
	for _, id := range slices.Sorted(maps.Keys(founders)) {
		m.list = append(m.list, member{id: id, node: founders[id]})
	}
	return m
}

// told converts the membership to Raft's type.
func (m members) told() raft.Members {
	out := raft.Members{
		Voters: make(map[uint64]string), NonVoters: make(map[uint64]string), Removed: make(map[uint64]struct{}), ChangeID: m.changed,
	}
	for _, x := range m.list {
		switch x.role {
		case voter:
			out.Voters[x.id] = x.node
		case nonVoter:
			out.NonVoters[x.id] = x.node
		case removed:
			out.Removed[x.id] = struct{}{}
		}
	}
	return out
}

// after returns the members after a change that is applied at an index.
func (m members) after(c *change, index uint64) members {
	at, known := m.find(c.id)
	if c.seen != m.changed || known && m.list[at].role == removed {
		return m
	}
	out := members{list: slices.Clone(m.list), changed: index}
	if known {
		out.list[at] = c.member
	} else {
		out.list = slices.Insert(out.list, at, c.member)
	}
	return out
}

// membersAt returns the members as of an index that the log reaches.
func (s *stored) membersAt(index uint64) members {
	m := s.members
	for i := s.base + 1; i <= min(index, s.last()); i++ {
		if c := s.entries[i-s.base-1].change; c != nil {
			m = m.after(c, i)
		}
	}
	return m
}

// changed reacts to applied membership changes: a leader starts replicating to new members, and a
// removed member leaves the group.
func (p *peer) changed(changes []*change) {
	for _, c := range changes {
		if c.by == p {
			at, known := p.members.find(c.id)
			c.ended, c.refused = true, !known || p.members.list[at] != c.member
		}
		p.g.w.counts["members changed"]++
		if !p.leading() {
			continue
		}
		at := slices.IndexFunc(p.followers, func(f *follower) bool { return f.id == c.id })
		switch member := p.members.has(c.id) && c.id != p.id; {
		case member && at < 0:
			p.followers = append(p.followers, &follower{id: c.id, next: p.disk.last() + 1})
		case !member && at >= 0:
			p.followers = slices.Delete(p.followers, at, at+1)
		}
	}
	if len(changes) == 0 {
		return
	}
	if at, known := p.members.find(p.id); known && p.members.list[at].role == removed {
		p.leave()
		p.n.onRemoved(p.g.id, p.id)
		return
	}
	if p.leading() {
		p.advance() // the quorum may have changed
		p.broadcast()
	}
}

// leave ends a replica's part in its group.
func (p *peer) leave() {
	p.resign()
	p.leader, p.running = 0, false
	p.n.leaderChanged(p.info())
}
