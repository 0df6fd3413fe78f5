package simulation

import (
	"bytes"
	"slices"
	"time"

	"chronik/cluster/raft"
	"chronik/wal"
)

func (g *group) replica(id uint64) *peer {
	for _, p := range g.replicas {
		if p.id == id {
			return p
		}
	}
	return nil
}

// reached returns the voters, as p knows them, that it can talk to now, itself included.
func (g *group) reached(p *peer) []*peer {
	var out []*peer
	for _, q := range g.replicas {
		if p.members.votes(q.id) && p.speaks(q) {
			out = append(out, q)
		}
	}
	return out
}

// reachesMajority reports whether a majority would respond to p in its term.
func (g *group) reachesMajority(p *peer) bool {
	n := 0
	for _, q := range g.reached(p) {
		if q.disk.term <= p.disk.term {
			n++
		}
	}
	return n > p.members.voters()/2
}

// elect runs an election with p as the candidate and reports whether it won.
func (g *group) elect(p *peer) bool {
	if !p.running || p.staging || !p.members.votes(p.id) {
		return false
	}
	voters, majority := g.reached(p), p.members.voters()/2+1
	granted := 0
	for _, q := range voters {
		if newer(p.disk, q.disk) {
			granted++
		}
	}
	if granted < majority {
		return false
	}
	g.w.counts["election"]++
	g.term = max(g.term, p.disk.term) + 1
	term := g.term
	for _, q := range voters {
		if q != p {
			q.observe(term, 0)
			p.promised(q, raft.Promise{Term: term})
		}
	}
	if p.leading() {
		p.resign()
	}
	p.disk.term, p.leader = term, p.id
	p.disk.synced = p.disk.last() // it requests votes once its term is durable, which implies that its entries are
	for _, m := range p.members.list {
		if m.id != p.id && m.role != removed {
			p.followers = append(p.followers, &follower{id: m.id, next: p.disk.last() + 1})
		}
	}
	p.append(logEntry{})
	p.n.leaderChanged(p.info())
	p.broadcast()
	return true
}

// newer reports whether a's log is at least as up to date as b's.
func newer(a, b *stored) bool {
	ta, tb := a.termAt(a.last()), b.termAt(b.last())
	return ta > tb || (ta == tb && a.last() >= b.last())
}

func (p *peer) heartbeat() {
	for _, f := range p.followers {
		f.told = 0
		p.replicate(f)
	}
}

// look models an election timeout: a leader without a quorum steps down, and a group without a
// working leader elects one.
func (g *group) look() {
	works := false
	for _, p := range g.replicas {
		if !p.leading() {
			continue
		}
		if g.reachesMajority(p) {
			works = true
			g.w.guarded(p.n, p.heartbeat)
			g.unheard(p)
		} else if g.w.rng.IntN(2) == 0 {
			p.resign()
			p.leader = 0
			p.n.leaderChanged(p.info())
		}
	}
	if works {
		g.idle = 0
		return
	}
	if g.idle++; g.idle < 2+g.w.rng.IntN(3) || len(g.replicas) == 0 {
		return
	}
	first := g.w.rng.IntN(len(g.replicas))
	for i := range g.replicas {
		if g.elect(g.replicas[(first+i)%len(g.replicas)]) {
			g.idle = 0
			return
		}
	}
}

// unheard makes voters forget a leader that has removed them without their knowledge.
func (g *group) unheard(l *peer) {
	for _, p := range g.replicas {
		if p != l && p.running && p.leader != 0 && !p.leading() && p.members.votes(p.id) && l.members.changed > p.members.changed && !l.members.has(p.id) {
			p.leader = 0
			p.n.leaderChanged(p.info())
		}
	}
}

// snapshotMessage is a leader's state on its way to a follower that is behind.
type snapshotMessage struct {
	from      *peer
	term      uint64
	index     uint64
	indexTerm uint64
	state     uint64
	image     []byte
	members   members
}

// stream sends a snapshot to a follower whose missing entries were compacted.
func (p *peer) stream(f *follower, to *peer) {
	if p.staging {
		p.begin(f, 100*time.Millisecond)
		return
	}
	w := p.g.w
	w.counts["snapshot sent"]++
	m := &snapshotMessage{
		from: p, term: p.disk.term, index: p.applied, indexTerm: p.disk.termAt(p.applied), state: p.lastCmd, members: p.members,
	}
	snap := p.sm.PrepareSnapshot()
	if w.rng.IntN(4) > 0 { // else the answer was lost
		snap.LeaveOut(to.sm.Held())
	}
	p.begin(f, 300*time.Millisecond)
	p.n.after(w.delay(60*time.Millisecond), p.event("stream"), func() {
		var out bytes.Buffer
		if err := snap.Save(&out, nil); err != nil {
			w.counts["snapshot not written"]++
			return // it will be retried
		}
		m.image = out.Bytes()
		p.send(to, "snapshot", func() { to.receiveSnapshot(m) })
	})
}

func (p *peer) receiveSnapshot(m *snapshotMessage) {
	if !p.running || p.staging || m.term < p.disk.term {
		return
	}
	p.observe(m.term, m.from.id)
	if m.index > p.commit && m.index <= p.disk.last() && p.disk.termAt(m.index) == m.indexTerm {
		p.commit = m.index // the log has caught up meanwhile, and later entries stay
		p.apply()
	}
	if m.index <= p.commit {
		p.verified = max(p.verified, p.commit)
		p.acknowledge()
		return
	}
	p.staging = true
	p.n.after(p.n.diskDelay(), p.event("staged"), func() {
		if p.gone {
			return
		}
		d := p.disk
		d.base, d.baseTerm, d.entries, d.synced = m.index, m.indexTerm, nil, m.index
		d.snap = wal.SnapshotRecord{Index: m.index, StateIndex: m.state, Installed: true}
		d.image, d.members = slices.Clone(m.image), m.members
		p.verified = m.index
		p.cuts++
		// Raft acknowledges a snapshot once it is completely on disk, before it is installed (R16).
		p.acknowledge()
		p.install()
	})
}

// install recovers the state machine from the snapshot on the disk.
func (p *peer) install() {
	p.staging = true
	p.n.after(p.g.w.delay(30*time.Millisecond), p.event("apply"), func() {
		if p.gone {
			return
		}
		p.g.w.counts["snapshot installed"]++
		p.n.shaken()
		var err error
		if p.n.powerMayFail(func() { err = p.sm.RecoverFromSnapshot(bytes.NewReader(p.disk.image), nil) }); p.gone {
			return
		}
		if err != nil {
			panic(err)
		}
		snap := p.disk.snap
		p.applied, p.lastCmd, p.members = snap.Index, snap.StateIndex, p.disk.membersAt(snap.Index)
		p.commit = max(p.commit, snap.Index)
		if err := p.sm.Sync(); err != nil {
			panic(err)
		}
		p.disk.image = nil // the recovered state is now durable itself
		p.staging = false
		p.apply()
		p.n.mayLosePower(100 * time.Millisecond)
	})
}
