package leaders

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Leader is the announced leader of a shard.
type Leader struct {
	NodeID int32  // broker id
	Term   uint64 // Raft term
	// resigned is set if the node no longer announces the shard and no successor is known.
	resigned bool
}

// Table holds the announced leaders. The zero value is an empty table. All methods are
// goroutine-safe; Leader takes no lock.
type Table struct {
	mu      sync.Mutex // one writer at a time
	leaders atomic.Pointer[map[uint64]Leader]

	self       int32               // guarded by mu: this node's id, once its condition is known
	own        map[uint64]uint64   // guarded by mu: shards led here, with their terms
	led        map[uint64]uint64   // guarded by mu: last term in which each shard was led here
	meta       metaLed             // guarded by mu
	ownOff     []Offline           // guarded by mu
	heard      map[int32]time.Time // guarded by mu: when each node's last announcement came
	payload    atomic.Pointer[[]byte]
	offline    atomic.Pointer[map[int32][]Offline] // by node, this one too
	conditions atomic.Pointer[healthByNode]        // likewise
	changed    chan struct{}                       // guarded by mu: closed at the next change; nil without waiters
}

// Offline is a partition that a node's replica cannot serve because its files are corrupt.
// Partition 0 means the whole shard: the replica's state has diverged from the others.
type Offline struct{ Shard, Partition uint64 }

// offlineMax limits the partitions that are listed individually; beyond it, whole shards are
// listed. It is half of a heartbeat's capacity, which leaves space for the shards led here.
const offlineMax = 2048

// SetOffline records the partitions that this node cannot serve.
func (t *Table) SetOffline(nodeID int32, rows []Offline) {
	if len(rows) > offlineMax {
		shards := make(map[uint64]struct{})
		for _, r := range rows {
			shards[r.Shard] = struct{}{}
		}
		rows = rows[:0:0]
		for s := range shards {
			rows = append(rows, Offline{Shard: s})
		}
	}
	rows = slices.Clone(rows)
	slices.SortFunc(rows, compareOffline)
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Equal(rows, t.ownOff) {
		return
	}
	t.ownOff = rows
	t.setOffline(nodeID, rows)
	t.payload.Store(nil)
}

func compareOffline(a, b Offline) int {
	return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Partition, b.Partition))
}

// setOffline replaces a node's rows, which are sorted. The caller holds mu.
func (t *Table) setOffline(node int32, rows []Offline) {
	var old map[int32][]Offline
	if p := t.offline.Load(); p != nil {
		old = *p
	}
	if slices.Equal(old[node], rows) {
		return
	}
	next := make(map[int32][]Offline, len(old)+1)
	maps.Copy(next, old)
	next[node] = rows
	if len(rows) == 0 {
		delete(next, node)
	}
	t.offline.Store(&next)
}

// OfflineOn returns what a node cannot serve of a shard. The caller must not
// change it. It takes no lock.
func (t *Table) OfflineOn(node int32, shard uint64) []Offline {
	m := t.offline.Load()
	if m == nil {
		return nil
	}
	rows := (*m)[node]
	from, _ := slices.BinarySearchFunc(rows, Offline{Shard: shard}, compareOffline)
	to, _ := slices.BinarySearchFunc(rows, Offline{Shard: shard + 1}, compareOffline)
	return rows[from:to]
}

// Serves reports whether a node's replica of a shard can serve a partition, according to the latest
// announcement.
func (t *Table) Serves(node int32, shard, partition uint64) bool {
	rows := t.OfflineOn(node, shard)
	return len(rows) == 0 || !slices.Contains(rows, Offline{Shard: shard}) && !slices.Contains(rows, Offline{shard, partition})
}

// Changed returns a channel that is closed when the leadership of any shard changes on any node.
// Call it before reading the table, so that no change is missed.
func (t *Table) Changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = make(chan struct{})
	}
	return t.changed
}

// notify wakes the waiters on Changed. The caller holds mu.
func (t *Table) notify() {
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}

// Leader returns the last announced leader of a shard.
func (t *Table) Leader(shardID uint64) (Leader, bool) {
	m := t.leaders.Load()
	if m == nil {
		return Leader{}, false
	}
	l, ok := (*m)[shardID]
	return l, ok
}

// Known returns the announced leader of a locally hosted shard whose replica knows nothing newer
// than term. That replica may be cut off from a leader that other nodes can reach. It returns false
// if no leader was announced since that term, or the leader is unreachable.
func (t *Table) Known(self int32, shardID, term uint64) (Leader, bool) {
	l, ok := t.Leader(shardID)
	if !ok || l.resigned || l.Term < term || l.NodeID == self {
		return Leader{}, false
	}
	return l, t.Reaches(self, l.NodeID)
}

// Reaches reports whether this node has a link to another node, directly or through a third. It
// takes no lock.
func (t *Table) Reaches(self, node int32) bool {
	return !slices.Contains(t.health()[self].Unreached, node) || t.Via(self, node) != 0
}

// LastTerm returns the latest term in which a shard had a leader, here or elsewhere, as
// far as this node knows; 0 if it knows of none.
func (t *Table) LastTerm(shardID uint64) uint64 {
	l, _ := t.Leader(shardID)
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(l.Term, t.led[shardID])
}

// SetOwn records whether this node leads a shard in a term. It is called at every role change of a
// local replica.
func (t *Table) SetOwn(shardID, term uint64, leads bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.own == nil {
		t.own = make(map[uint64]uint64)
	}
	if leads {
		t.own[shardID] = term
		if t.led == nil {
			t.led = make(map[uint64]uint64)
		}
		t.led[shardID] = term
	} else {
		delete(t.own, shardID)
	}
	t.payload.Store(nil)
	t.notify()
}

// SetMeta records the term in which this node leads the metadata shard, or 0 if it does not. The
// shard is announced like the others, but [Table.Own] omits it because it has no partitions.
func (t *Table) SetMeta(shardID, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := (metaLed{shardID, term}); t.meta != m {
		t.meta = m
		t.payload.Store(nil)
	}
}

type metaLed struct{ shard, term uint64 }

// Own returns the shards that this node leads.
func (t *Table) Own() []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.own))
}

// Announcement returns what to tell the other nodes. The caller must not change
// it. A node without an id names nothing: who heard that node 0 leads in a term
// would not believe another node later.
//
//	0           1                 5
//	+-----------+-----------------+--------------------------+
//	| version 1 | node id, i32    | shard u64, term u64, ... |
//	+-----------+-----------------+--------------------------+
//
// Integers are little-endian. A newer version only appends; the version stays 1
// as long as this part is the same. A row whose shard has its highest bit set
// names a partition that the node cannot serve, instead of a term.
//
// If the bit below is set, too, the rest is a node and a shard of 31 bits each. Programs
// that do not know these rows take them for partitions of shards that do not exist:
//
//	node, shard  that node leads the shard in the term: passed on for those who do not reach it
//	node, 0      the sender has no link to that node
//	0, 0         what the sender leads waits for it, in milliseconds instead of the term
func (t *Table) Announcement(nodeID int32) []byte {
	if nodeID == 0 {
		return []byte{announcementVersion, 0, 0, 0, 0}
	}
	if p := t.payload.Load(); p != nil {
		return *p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	b := binary.LittleEndian.AppendUint32([]byte{announcementVersion}, uint32(nodeID))
	row := func(what, value uint64) {
		b = binary.LittleEndian.AppendUint64(b, what)
		b = binary.LittleEndian.AppendUint64(b, value)
	}
	for shard, term := range t.own {
		row(shard, term)
	}
	if t.meta.term != 0 {
		row(t.meta.shard, t.meta.term)
	}
	for _, r := range t.ownOff {
		row(r.Shard|offlineBit, r.Partition)
	}
	if own, ok := t.health()[nodeID]; ok {
		row(newsBits, uint64(own.Delay.Milliseconds()))
		for _, peer := range own.Unreached[:min(len(own.Unreached), unreachedMax)] {
			row(newsBits|uint64(peer)<<nodeShift, 0)
		}
		t.passOn(nodeID, own.Unreached, row)
	}
	t.payload.Store(&b)
	return b
}

// passOn adds rows for the leaders on other nodes that this node can reach. The caller holds mu.
func (t *Table) passOn(self int32, unreached []int32, row func(what, value uint64)) {
	p := t.leaders.Load()
	if p == nil {
		return
	}
	left := passedMax
	for shard, l := range *p {
		if left > 0 && shard <= shardMask && !l.resigned && l.NodeID != self && !slices.Contains(unreached, l.NodeID) {
			row(newsBits|uint64(l.NodeID)<<nodeShift|shard, l.Term)
			left--
		}
	}
}

const (
	announcementVersion = 1
	headerBytes         = 5
	rowBytes            = 16
	offlineBit          = 1 << 63
	newsBits            = offlineBit | 1<<62
	nodeShift           = 31
	shardMask           = 1<<nodeShift - 1
	// Some rows are left out if there are too many: a heartbeat has room for 4096.
	unreachedMax = 512
	passedMax    = 512
)

var errMalformed = errors.New("leader announcement is malformed")

// Heard processes another node's announcement and reports whether a leader has changed. It ignores
// announcements of nodes without an ID.
func (t *Table) Heard(b []byte, now time.Time) (news bool, err error) {
	if len(b) < headerBytes || b[0] != announcementVersion || (len(b)-headerBytes)%rowBytes != 0 {
		return false, errMalformed
	}
	node := int32(binary.LittleEndian.Uint32(b[1:]))
	if node == 0 {
		return false, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var found claims
	if p := t.leaders.Load(); p != nil {
		found.old = *p
	}
	var offline []Offline
	var leads []uint64
	var condition *Condition
	for rows := b[headerBytes:]; len(rows) > 0; rows = rows[rowBytes:] {
		what, value := binary.LittleEndian.Uint64(rows), binary.LittleEndian.Uint64(rows[8:])
		about, shard := int32(what>>nodeShift&shardMask), what&shardMask
		switch {
		case what&offlineBit == 0:
			found.add(what, Leader{NodeID: node, Term: value})
			leads = append(leads, what)
		case what&newsBits != newsBits:
			offline = append(offline, Offline{Shard: what &^ offlineBit, Partition: value})
		case about == 0:
			condition = &Condition{Delay: time.Duration(min(value, delayMax)) * time.Millisecond}
		case shard == 0:
			if condition != nil { // its row precedes these
				condition.Unreached = append(condition.Unreached, about)
			}
		case about != t.self: // this node knows its own shards better
			found.add(shard, Leader{NodeID: about, Term: value})
		}
	}
	slices.SortFunc(offline, compareOffline)
	t.setOffline(node, offline)
	t.heardCondition(node, condition, now)
	found.resign(node, leads)
	if found.next == nil {
		return false, nil
	}
	t.leaders.Store(&found.next)
	t.payload.Store(nil) // this node relays the change
	t.notify()
	return true, nil
}

// delayMax caps an announced delay, in milliseconds.
const delayMax = 1 << 32

// claims collects the leader changes of one announcement.
type claims struct{ old, next map[uint64]Leader }

func (c *claims) get(shard uint64) (Leader, bool) {
	if c.next != nil {
		l, ok := c.next[shard] // it may be named twice
		return l, ok
	}
	l, ok := c.old[shard]
	return l, ok
}

func (c *claims) set(shard uint64, l Leader) {
	if c.next == nil {
		c.next = make(map[uint64]Leader, len(c.old)+1)
		maps.Copy(c.next, c.old)
	}
	c.next[shard] = l
}

func (c *claims) add(shard uint64, l Leader) {
	if known, ok := c.get(shard); !ok || known.Term < l.Term {
		c.set(shard, l)
	}
}

// resign marks the shards that a node no longer lists in leads.
func (c *claims) resign(node int32, leads []uint64) {
	slices.Sort(leads)
	for shard, l := range c.old {
		_, still := slices.BinarySearch(leads, shard)
		if now, _ := c.get(shard); now == l && l.NodeID == node && l.resigned == still {
			l.resigned = !still
			c.set(shard, l)
		}
	}
}

// Terms returns the latest terms in which the shards had a leader, here or elsewhere, as
// far as this node knows.
func (t *Table) Terms() map[uint64]uint64 {
	out := make(map[uint64]uint64)
	if m := t.leaders.Load(); m != nil {
		for shard, l := range *m {
			out[shard] = l.Term
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for shard, term := range t.own {
		out[shard] = max(out[shard], term)
	}
	return out
}
