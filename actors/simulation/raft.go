package simulation

import (
	"fmt"
	"slices"
	"time"

	"chronik/cluster/raft"
	"chronik/wal"
)

// group models one shard's Raft group. Each replica has its own log, which it syncs, replicates and
// truncates as in Raft; entries commit when a majority has synced them. Only elections are
// simplified: all votes of a term are cast at one instant, for a candidate whose log is at least as
// up to date as those of a reachable majority. Membership follows from the log (members.go).
type group struct {
	w        *world
	id       uint64
	suffix   string  // suffix of its event names
	initial  members // what it was started with
	replicas []*peer // sorted by replica ID, including removed ones
	term     uint64  // the latest term given to a candidate
	idle     int     // consecutive checks without a working leader
	retains  bool    // no replica compacts its log, so that an absent one needs no snapshot
}

// logEntry is one log entry. cmd is nil for the empty entry that starts a term and for a membership
// change.
type logEntry struct {
	term   uint64
	cmd    []byte
	change *change
}

// stored is the on-disk Raft state of one replica. It survives crashes, except for the entries
// above synced.
type stored struct {
	begun, removed bool    // started by Raft; removed by Raft, after which it never starts again
	term           uint64  // latest known term; durable immediately
	base, baseTerm uint64  // entries up to base are gone
	members        members // as of base
	entries        []logEntry
	synced         uint64
	commit         uint64 // index of the last membership change; no later commit index is durable
	checkpoint     uint64 // reported by the state machine; bounds log compaction (R11)
	snap           wal.SnapshotRecord
	image          []byte // of a received snapshot, until it is installed
}

func (s *stored) last() uint64 { return s.base + uint64(len(s.entries)) }

func (s *stored) termAt(index uint64) uint64 {
	if index == s.base {
		return s.baseTerm
	}
	return s.entries[index-s.base-1].term
}

// cut removes the entries above index.
func (s *stored) cut(index uint64) {
	s.entries = slices.Clip(s.entries[:index-s.base])
	s.synced = min(s.synced, index)
}

// peer is one replica. Only disk survives a crash.
type peer struct {
	g    *group
	n    *node
	id   uint64
	disk *stored
	name string // its node's name at the start; the node may have rejoined under another

	running   bool // started and opened
	gone      bool // stopped, or its process has ended
	damaged   bool // it was found to have lost entries and no longer responds
	sm        raft.StateMachine
	members   members // as of applied
	leader    uint64  // replica id, as this one sees it
	commit    uint64
	applied   uint64
	lastCmd   uint64 // index of the last command applied
	verified  uint64 // the log matches the current leader's up to here
	cuts      int    // number of log truncations
	syncing   bool
	applying  bool
	staging   bool // a received snapshot is being written or installed
	followers []*follower
	inbox     []*proposal
}

// follower is a leader's replication state for another replica.
type follower struct {
	id          uint64
	match, next uint64
	told        uint64 // commit index that it has acknowledged
	busy        bool   // a message is in flight
	number      int
}

// proposal is a command that is not in the log yet.
type proposal struct {
	cmd    []byte
	onLost func() // nil if no caller on this node waits
}

func (p *peer) leading() bool { return p.running && p.leader == p.id }

func (p *peer) event(what string) string { return what + p.g.suffix }

func (p *peer) info() raft.LeaderInfo {
	return raft.LeaderInfo{ShardID: p.g.id, ReplicaID: p.id, Term: p.disk.term, LeaderID: p.leader}
}

// observe adopts a term and its leader, which is 0 if unknown.
func (p *peer) observe(term, leader uint64) {
	if term < p.disk.term || (term == p.disk.term && (leader == p.leader || leader == 0)) {
		return
	}
	if p.leading() {
		p.resign()
	}
	if term > p.disk.term {
		p.disk.term, p.verified = term, p.commit
	}
	p.leader = leader
	p.n.leaderChanged(p.info())
}

// resign drops the leader's state. Entries already in the log may still commit.
func (p *peer) resign() {
	for _, q := range p.inbox {
		p.lost(q)
	}
	p.inbox, p.followers = nil, nil
}

// lost reports a proposal that will not get into a log.
func (p *peer) lost(q *proposal) {
	if q.onLost != nil {
		p.n.after(p.g.w.delay(2*time.Second), p.event("lost"), q.onLost)
	}
}

// propose takes a command on the leader.
func (p *peer) propose(q *proposal) {
	p.inbox = append(p.inbox, q)
	p.n.after(p.g.w.delay(2*time.Millisecond), p.event("raft"), p.take)
}

func (p *peer) take() {
	if len(p.inbox) == 0 || !p.running {
		return
	}
	q := p.inbox[0]
	p.inbox = p.inbox[1:]
	if p.g.w.strikes("proposal dropped", 3) {
		p.lost(q)
		return
	}
	if p.g.w.strikes("proposal lost", 1) {
		return // lost without a report
	}
	p.append(logEntry{cmd: q.cmd})
	p.broadcast()
}

func (p *peer) append(e logEntry) {
	e.term = p.disk.term
	p.disk.entries = append(p.disk.entries, e)
	p.verified = p.disk.last()
	p.sync()
}

// sync makes the log durable after the disk's delay.
func (p *peer) sync() {
	if p.syncing || p.disk.synced == p.disk.last() {
		return
	}
	p.syncing = true
	upTo, cuts := p.disk.last(), p.cuts
	took := p.n.diskDelay()
	p.n.after(took, p.event("fsync"), func() {
		p.syncing = false
		p.n.syncs, p.n.syncTime = p.n.syncs+1, p.n.syncTime+took
		if p.gone {
			return
		}
		if cuts == p.cuts {
			p.disk.synced = max(p.disk.synced, upTo)
			p.durable()
		}
		p.sync()
	})
}

func (p *peer) durable() {
	if p.leading() {
		p.advance()
	} else {
		p.acknowledge()
	}
	p.apply()
}

// broadcast sends the others what they lack.
func (p *peer) broadcast() {
	for _, f := range p.followers {
		p.replicate(f)
	}
}

// appendEntries is the message by which a log is replicated.
type appendEntries struct {
	from           *peer
	term           uint64
	prev, prevTerm uint64
	entries        []logEntry
	commit         uint64
	held           uint64 // committed index that the receiver has acknowledged
}

// messageEntries bounds the entries of one message.
const messageEntries = 16

func (p *peer) replicate(f *follower) {
	if f.busy || (f.next > p.disk.last() && f.told >= p.commit) {
		return
	}
	to := p.g.replica(f.id)
	if to == nil || !to.running {
		p.begin(f, 100*time.Millisecond) // its node has yet to start it
		return
	}
	if f.next <= p.disk.base {
		p.stream(f, to)
		return
	}
	m := &appendEntries{from: p, term: p.disk.term, prev: f.next - 1, prevTerm: p.disk.termAt(f.next - 1), commit: p.commit, held: min(f.match, p.commit)}
	from := f.next - 1 - p.disk.base
	m.entries = slices.Clone(p.disk.entries[from:min(from+messageEntries, uint64(len(p.disk.entries)))])
	p.begin(f, 40*time.Millisecond)
	p.send(to, "append", func() { to.receive(m) })
}

// begin marks a message to f as in flight and schedules its retransmission.
func (p *peer) begin(f *follower, patience time.Duration) {
	f.busy = true
	f.number++
	number := f.number
	p.n.after(patience+p.g.w.delay(5*patience), p.event("resend"), func() {
		if p.leading() && slices.Contains(p.followers, f) && f.busy && f.number == number {
			f.busy = false
			f.told = 0
			p.replicate(f)
		}
	})
}

func (p *peer) receive(m *appendEntries) {
	if !p.running || p.staging {
		return
	}
	if m.term < p.disk.term {
		p.tell(m.from, func(l *peer) { l.observe(p.disk.term, 0) })
		return
	}
	if m.held > p.disk.last() {
		p.running, p.damaged = false, true
		p.n.onForgotten(p.g.id)
		return
	}
	p.promised(m.from, raft.Promise{Term: m.term, Commit: m.held})
	p.observe(m.term, m.from.id)
	if m.prev < p.disk.base { // the part below is in a checkpoint, hence committed
		n := min(p.disk.base-m.prev, uint64(len(m.entries)))
		m.prev, m.entries = m.prev+n, m.entries[n:]
		if m.prev < p.disk.base {
			p.acknowledge()
			return
		}
		m.prevTerm = p.disk.termAt(m.prev)
	}
	if m.prev > p.disk.last() || p.disk.termAt(m.prev) != m.prevTerm {
		hint := min(p.disk.last(), m.prev-1)
		p.tell(m.from, func(l *peer) { l.refused(p, m, hint) })
		return
	}
	for i, e := range m.entries {
		index := m.prev + uint64(i) + 1
		if index <= p.disk.last() {
			if p.disk.termAt(index) == e.term {
				continue
			}
			if index <= p.commit {
				panic(fmt.Sprintf("model: shard %d: committed entry %d is replaced", p.g.id, index))
			}
			p.disk.cut(index - 1)
			p.cuts++
			p.g.w.counts["log cut"]++
		}
		p.disk.entries = append(p.disk.entries, e)
	}
	p.verified = max(p.verified, m.prev+uint64(len(m.entries)))
	p.commit = max(p.commit, min(m.commit, p.verified))
	p.sync()
	p.acknowledge()
	p.apply()
}

// knows reports whether the node of a running replica accepts q's node as a peer.
func (p *peer) knows(q *peer) bool { return p.n.knows(q.name) }

// speaks reports whether two replicas can exchange messages now.
func (p *peer) speaks(q *peer) bool {
	return p.running && q.running && (p == q || p.g.w.connected(p.n, q.n) && p.knows(q) && q.knows(p))
}

// send carries a message to another replica.
func (p *peer) send(to *peer, what string, call func()) {
	if !p.running || !p.knows(to) {
		return
	}
	p.g.w.send(p.n, to.n, to.event(what), func() {
		if to.running && to.knows(p) {
			call()
		}
	})
}

// tell sends an answer to a peer.
func (p *peer) tell(to *peer, call func(*peer)) { p.send(to, "answer", func() { call(to) }) }

// promised records a log position that another replica has acknowledged as durable.
func (p *peer) promised(by *peer, promise raft.Promise) {
	promise.Node, promise.ShardID, promise.ReplicaID = by.name, p.g.id, by.id
	all := p.n.promises
	for i := range all {
		if all[i].ShardID == promise.ShardID && all[i].ReplicaID == promise.ReplicaID {
			all[i] = promise.And(all[i])
			return
		}
	}
	p.n.promises = append(p.n.promises, promise)
}

// acknowledge sends the durable log position to the leader.
func (p *peer) acknowledge() {
	l := p.g.replica(p.leader)
	if l == nil || l == p {
		return
	}
	term, match, commit := p.disk.term, min(p.verified, p.disk.synced), p.commit
	p.tell(l, func(l *peer) { l.acked(p, term, match, commit) })
}

func (p *peer) acked(by *peer, term, match, commit uint64) {
	p.promised(by, raft.Promise{Term: term, Match: match})
	f := p.follower(by)
	if f == nil || term != p.disk.term {
		return
	}
	f.match, f.told = max(f.match, match), max(f.told, commit)
	if f.match+1 >= f.next {
		f.next, f.busy = f.match+1, false
	}
	p.advance()
	p.replicate(f)
}

// refused handles a rejected append by moving back in the follower's log.
func (p *peer) refused(by *peer, m *appendEntries, hint uint64) {
	f := p.follower(by)
	if f == nil || m.term != p.disk.term || m.prev+1 != f.next {
		return
	}
	f.next, f.busy = max(hint+1, f.match+1), false
	p.replicate(f)
}

func (p *peer) follower(of *peer) *follower {
	if !p.leading() {
		return nil
	}
	for _, f := range p.followers {
		if f.id == of.id {
			return f
		}
	}
	return nil
}

// advance moves the leader's commit index to what a majority has synced, if
// that is of its term.
func (p *peer) advance() {
	matches := []uint64{p.disk.synced}
	for _, f := range p.followers {
		if p.members.votes(f.id) {
			matches = append(matches, f.match)
		}
	}
	slices.Sort(matches)
	index := min(matches[(len(matches)-1)/2], p.disk.synced) // a leader processes responses only after its own sync
	if index <= p.commit || p.disk.termAt(index) != p.disk.term {
		return
	}
	p.commit = index
	p.apply()
	p.broadcast()
}

// apply applies committed entries. As in the real engine, they must also be in the local log.
func (p *peer) apply() {
	if p.applying || p.staging || !p.running || p.applied >= min(p.commit, p.disk.synced) {
		return
	}
	p.applying = true
	p.n.after(p.g.w.delay(time.Millisecond), p.event("apply"), func() {
		p.applying = false
		if !p.staging && p.running {
			p.applyUpTo(min(p.commit, p.disk.synced, p.applied+1+p.g.w.rng.Uint64N(16)))
		}
		p.apply()
	})
}

func (p *peer) applyUpTo(index uint64) {
	var entries []raft.Entry
	var changes []*change
	for i := p.applied + 1; i <= index; i++ {
		e := &p.disk.entries[i-p.disk.base-1]
		if e.cmd != nil {
			entries = append(entries, raft.Entry{Index: i, Cmd: e.cmd})
			p.lastCmd = i
		}
		if e.change != nil {
			changes = append(changes, e.change)
			p.members, p.disk.commit = p.members.after(e.change, i), max(p.disk.commit, i)
		}
	}
	p.applied = max(p.applied, index)
	if len(entries) > 0 {
		p.g.w.counts["entry applied"] += len(entries)
		if n := p.n; n.w.weather.tight {
			n.writing(func() { n.w.guarded(n, func() { p.sm.Apply(entries) }) })
		} else {
			p.sm.Apply(entries)
		}
	}
	if p.gone {
		return // power was lost during apply
	}
	p.g.w.clients.keyed.applied(p)
	p.g.w.clients.subscribers.applied(p)
	p.changed(changes)
}

// readIndex returns nil if this replica leads, a majority confirms that now, and all committed
// entries are applied.
func (p *peer) readIndex() error {
	if !p.leading() || p.disk.termAt(p.commit) != p.disk.term || !p.g.reachesMajority(p) || p.applied < p.commit {
		return raft.ErrNotReady
	}
	return nil
}

// compact compacts the log up to index, but may retain entries for followers.
func (p *peer) compact(index uint64) {
	keep := p.g.w.rng.Uint64N(12)
	target := min(index-min(index, keep), p.disk.checkpoint, p.applied)
	if p.leading() && p.g.w.rng.IntN(2) == 0 {
		for _, f := range p.followers {
			target = min(target, f.match)
		}
	}
	if p.applied > p.disk.snap.Index {
		p.disk.snap = wal.SnapshotRecord{Index: p.applied, StateIndex: p.lastCmd}
	}
	if target <= p.disk.base || p.g.retains {
		return
	}
	p.g.w.counts["log compacted"]++
	term := p.disk.termAt(target)
	p.disk.members = p.disk.membersAt(target)
	p.disk.entries = slices.Clone(p.disk.entries[target-p.disk.base:])
	p.disk.base, p.disk.baseTerm = target, term
}

// start opens the state machine and joins the group.
func (p *peer) start(sm raft.StateMachine, campaign bool) {
	w := p.g.w
	p.sm = sm
	p.n.after(w.delay(20*time.Millisecond), p.event("apply"), func() {
		if p.gone {
			return
		}
		applied, err := sm.Open(nil)
		if err != nil {
			panic(err)
		}
		p.applied, p.running = applied, true
		p.commit, p.lastCmd = max(applied, p.disk.base, p.disk.commit), applied
		p.members = p.disk.membersAt(max(applied, p.disk.base))
		p.verified = p.commit
		if snap := p.disk.snap; snap.Installed && snap.Index > applied {
			if p.disk.image == nil {
				w.failf("shard %d: %s: hollow voter: the state ends at %d, its snapshot is of %d", p.g.id, p.n.name, applied, snap.Index)
				return
			}
			p.install()
		}
		p.apply()
		if campaign && p.disk.term == 0 {
			p.g.elect(p)
		}
		p.n.leaderChanged(p.info())
	})
}

// crash ends a replica with its process. Some or all unsynced entries are lost.
func (p *peer) crash() {
	unsynced := p.disk.last() - p.disk.synced
	if unsynced > 0 {
		p.disk.cut(p.disk.synced + p.g.w.rng.Uint64N(unsynced+1))
		p.disk.synced = p.disk.last()
	}
	p.running, p.gone = false, true
}

// stop stops a replica gracefully.
func (p *peer) stop() {
	if p.running {
		p.leave()
	}
	p.crash()
	delete(p.n.shards, p.g.id)
	if err := p.sm.Close(); err != nil && !p.n.cut {
		panic(err)
	}
}
