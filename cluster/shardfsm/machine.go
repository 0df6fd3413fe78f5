package shardfsm

import (
	"fmt"
	"math"
	"slices"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
	"chronik/wal/invariant"
)

// Levels of behaviour (rule R5). A change of what Apply does gets the next
// number and applies only from the SetLevel that names it.
const (
	// FirstLevel is where every shard begins.
	FirstLevel uint32 = 1
	// MaxLevel is the highest level that this program supports. Until a release has it,
	// every further change belongs to it.
	MaxLevel uint32 = 4
)

// LevelError says that a shard's level is above what this program supports.
type LevelError struct {
	Level uint32 // the shard's
	Max   uint32 // this program's
}

// Error names both levels.
func (e *LevelError) Error() string {
	return fmt.Sprintf("shard is at feature level %d, this binary supports up to %d: use a newer chronik", e.Level, e.Max)
}

// Machine is the state of one data shard. See the package comment for who may
// use it.
type Machine struct {
	shardID uint64
	level   uint32
	max     uint32 // the highest level it follows
	applied uint64 // Raft index of the last entry given to Apply
	pos     Position
	timeMs  int64 // the largest leader time seen (rule R5)
	chain   chain

	parts  map[uint64]*partition
	ids    []uint64        // keys of parts, ascending
	tombs  map[uint64]tomb // closed ids (rule R6)
	sealed int             // how many are sealed
	dirty  []uint64        // ids changed since the last TakeDirty; may hold an id twice
	halted error
}

// New returns the machine of a shard that has applied nothing.
func New(shardID uint64) *Machine { return NewUpTo(shardID, MaxLevel) }

// NewUpTo is New for a program that supports the levels up to max. Programs use
// New; tests plant older and newer ones.
func NewUpTo(shardID uint64, max uint32) *Machine {
	return &Machine{
		shardID: shardID, level: FirstLevel, max: max,
		parts: make(map[uint64]*partition), tombs: make(map[uint64]tomb),
	}
}

// ShardID returns the shard's id.
func (m *Machine) ShardID() uint64 { return m.shardID }

// Level returns the shard's behaviour level.
func (m *Machine) Level() uint32 { return m.level }

// Applied returns the Raft index of the last entry given to Apply.
func (m *Machine) Applied() uint64 { return m.applied }

// Position returns the last applied position (rule R1).
func (m *Machine) Position() Position { return m.pos }

// TimeMs returns the machine's time: the largest leader time it has seen, in
// milliseconds since 1970.
func (m *Machine) TimeMs() int64 { return m.timeMs }

// Len returns the number of open partitions.
func (m *Machine) Len() int { return len(m.ids) }

// IDs returns the ids of the open partitions, ascending. The slice is valid
// until the next Apply.
func (m *Machine) IDs() []uint64 { return m.ids }

// Partition returns a view of an open partition, false if there is none.
func (m *Machine) Partition(id uint64) (Partition, bool) {
	p := m.parts[id]
	return Partition{p: p, term: m.pos.Term}, p != nil
}

// Apply applies the entry cmd at a Raft index and describes the outcome in out,
// which is reused. Indexes ascend; those of entries that are not the shard's
// (configuration changes) are left out on every replica alike. cmd is neither
// changed nor kept, but out aliases it.
//
// Apply never fails: whatever it cannot apply it refuses as a whole, on every
// replica in the same way. The one exception is Halted, see there.
func (m *Machine) Apply(index uint64, cmd []byte, out *Result) {
	invariant.Check(index > m.applied, "apply index does not ascend")
	out.reset()
	if m.halted != nil {
		out.Outcome, out.Err = Halted, m.halted
		return
	}
	e, err := entry.Parse(cmd)
	if err == nil && e.Version > entry.VersionForLevel(m.level) {
		err = &entry.VersionError{Version: e.Version, Max: entry.VersionForLevel(m.level)}
	}
	if err != nil {
		m.applied = index
		out.Outcome, out.Err = Invalid, err
		m.chain.entry(index, out)
		return
	}
	out.Term, out.Run, out.Seq = e.Term, e.Run, e.Seq
	if e.Level() > m.max && m.follows(&e) {
		m.halted = &LevelError{Level: e.Level(), Max: m.max}
		out.Outcome, out.Err = Halted, m.halted
		return
	}
	m.applied = index
	if !m.admit(&e, out) {
		out.Outcome = Refused
		m.chain.entry(index, out)
		return
	}
	m.advanceTime(e.TimeMs)
	out.markerMs = m.markerTime(e.TimeMs)
	m.chain.entry(index, out)
	m.applyItems(&e, out)
}

// admit decides by R1 if an entry may apply and moves the position if so.
func (m *Machine) admit(e *entry.Entry, out *Result) bool {
	at := Position{Term: e.Term, Run: e.Run, Seq: e.Seq}
	if e.IsFence() {
		if at.Seq != 0 || !m.pos.before(at) || at.Term == 0 || at.Term > math.MaxInt32 {
			return false
		}
		out.Fenced, out.Previous, out.TimeMs = true, m.pos, m.timeMs
		m.pos = at
		return true
	}
	if !m.follows(e) {
		return false
	}
	m.pos = at
	return true
}

// follows tells if an entry is the next one of the current run.
func (m *Machine) follows(e *entry.Entry) bool {
	return e.Term != 0 && e.Term == m.pos.Term && e.Run == m.pos.Run && e.Seq == m.pos.Seq+1
}

func (m *Machine) applyItems(e *entry.Entry, out *Result) {
	out.Items = slices.Grow(out.Items, e.Len())
	for it := e.Items(); it.Next(); {
		out.Items = append(out.Items, ItemResult{Kind: it.Kind(), BaseOffset: noOffset, AppendTimeMs: noTimestamp})
		res := &out.Items[len(out.Items)-1]
		m.applyItem(&it, out, res)
		if p := m.parts[res.Partition]; p != nil {
			res.NextOffset, res.LogStart, res.LastStable = p.next, p.logStart, p.lastStable()
			if res.Kind != entry.KindImport { // whose batch keeps its own
				res.LeaderEpoch = m.leaderEpoch(p)
			}
		}
		m.chain.item(res)
	}
}

func (m *Machine) applyItem(it *entry.Iterator, out *Result, res *ItemResult) {
	switch it.Kind() {
	case entry.KindAppend:
		m.applyAppend(it.Append(), res)
	case entry.KindFence:
		res.Changed = true
	case entry.KindOpen:
		m.applyOpen(it.Open(), res)
	case entry.KindClose:
		m.applyClose(it.Close(), res)
	case entry.KindAdvanceLogStart:
		m.applyAdvance(it.AdvanceLogStart(), res)
	case entry.KindExpireProducers:
		m.applyExpire(it.ExpireProducers(), res)
	case entry.KindSeal:
		s := it.Seal()
		m.applySeal(s, true, res)
	case entry.KindUnseal:
		m.applySeal(entry.Seal(it.Unseal()), false, res)
	case entry.KindMarker:
		mk := it.Marker()
		m.applyMarker(&mk, out, res)
	case entry.KindForgetAborted:
		m.applyForget(it.ForgetAborted(), res)
	case entry.KindPrepare:
		m.applyPrepare(it.Prepare(), res)
	case entry.KindImport:
		m.applyImport(it.Import(), res)
	case entry.KindSetLevel:
		m.applyLevel(it.SetLevel().Level, res)
	}
}

// lookup returns an open partition, or nil with the reason in res.
func (m *Machine) lookup(id uint64, res *ItemResult) *partition {
	res.Partition = id
	p := m.parts[id]
	if p == nil {
		res.Code = CodeUnknownPartition
		if _, closed := m.tombs[id]; closed {
			res.Code = CodeClosed
		}
	}
	return p
}

// writable is lookup for items that a partition on its way refuses. It sets the
// leader epoch for what is about to be appended.
func (m *Machine) writable(id uint64, res *ItemResult) *partition {
	p := m.lookup(id, res)
	switch {
	case p == nil:
		return nil
	case p.sealed:
		res.Code = CodeSealed
		return nil
	case p.importing:
		res.Code = CodeImporting
		return nil
	}
	res.LeaderEpoch = m.leaderEpoch(p)
	return p
}

// changed notes that an item changed a partition.
func (m *Machine) changed(p *partition, res *ItemResult) {
	res.Changed = true
	m.markDirty(p)
}

func (m *Machine) markDirty(p *partition) {
	if !p.dirty {
		p.dirty = true
		m.dirty = append(m.dirty, p.id)
	}
}

// TakeDirty appends to dst the ids of the partitions that changed since the
// last call, ascending and without repetition, and forgets them. An id that is
// no longer open (see [Machine.Partition]) was closed: its checkpoint record
// becomes a deletion. The caller encodes the partitions before the next Apply.
// If the checkpoint is not written in the end, the next one must be full.
func (m *Machine) TakeDirty(dst []uint64) []uint64 {
	slices.Sort(m.dirty)
	m.dirty = slices.Compact(m.dirty)
	for _, id := range m.dirty {
		if p := m.parts[id]; p != nil {
			p.dirty = false
		}
	}
	dst = append(dst, m.dirty...)
	m.dirty = m.dirty[:0]
	return dst
}

func (m *Machine) leaderEpoch(p *partition) int32 { return leaderEpoch(p.epochBase, m.pos.Term) }

// leaderEpoch is R2. It stays at the largest epoch instead of wrapping; the
// fence bounds terms and metafsm the epoch bases, so that this is not reached.
func leaderEpoch(base int32, term uint64) int32 {
	return int32(min(int64(base)+int64(min(term, math.MaxInt32)), math.MaxInt32))
}

// untimedMarkersLevel is the level from which an entry without a time writes markers without one.
const untimedMarkersLevel = 3

// markerTime returns the timestamp of an entry's markers. An entry has no time while its leader
// doubts the clock after a boot. The machine's time may be days old then, and retention would
// date the marker's segment by it.
func (m *Machine) markerTime(entryMs int64) int64 {
	if entryMs == 0 && m.level >= untimedMarkersLevel {
		return 0
	}
	return m.timeMs
}

// controlBatch builds a transaction marker in the result's arena. Its bytes
// depend on the item and the machine's time alone, so replicas agree on them.
func (m *Machine) controlBatch(out *Result, mk *entry.Marker, base int64, epoch int32) []byte {
	start := len(out.arena)
	out.arena = batch.AppendMarker(out.arena, batch.Marker{
		ProducerID: mk.ProducerID, ProducerEpoch: mk.ProducerEpoch,
		CoordinatorEpoch: mk.CoordinatorEpoch, Commit: mk.Commit, TimestampMs: out.markerMs,
	})
	b := batch.Batch(out.arena[start:len(out.arena):len(out.arena)])
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(epoch)
	return b
}
