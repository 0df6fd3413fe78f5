package shardfsm

import (
	"fmt"
	"math"
	"slices"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
	"chronik/wal/invariant"
)

// Feature levels (R5). A change to the behavior of Apply gets the next level and takes effect only
// after the SetLevel item for it.
const (
	// FirstLevel is where every shard begins.
	FirstLevel uint32 = 1
	// MaxLevel is the highest level that this binary supports. Until it is released, further
	// changes join this level.
	MaxLevel uint32 = 5
)

// LevelError reports that a shard's level is above what this binary supports.
type LevelError struct {
	Level uint32 // the shard's
	Max   uint32 // this binary's
}

// Error names both levels.
func (e *LevelError) Error() string {
	return fmt.Sprintf("shard is at feature level %d, this binary supports up to %d: use a newer chronik", e.Level, e.Max)
}

// Machine is the state of one data shard. See the package comment for concurrency rules.
type Machine struct {
	shardID uint64
	level   uint32
	max     uint32 // the highest level it supports
	applied uint64 // Raft index of the last entry given to Apply
	pos     Position
	timeMs  int64 // the largest leader time seen (R5)
	chain   chain

	parts  map[uint64]*partition
	ids    []uint64        // keys of parts, ascending
	tombs  map[uint64]tomb // closed ids (R6)
	sealed int             // how many are sealed
	dirty  []uint64        // ids changed since the last TakeDirty; may hold an id twice
	halted error
}

// New returns the machine of a shard that has applied nothing.
func New(shardID uint64) *Machine { return NewUpTo(shardID, MaxLevel) }

// NewUpTo is like New, with support for levels up to max only. Tests use it to simulate older and
// newer binaries.
func NewUpTo(shardID uint64, max uint32) *Machine {
	return &Machine{
		shardID: shardID, level: FirstLevel, max: max,
		parts: make(map[uint64]*partition), tombs: make(map[uint64]tomb),
	}
}

// ShardID returns the shard's id.
func (m *Machine) ShardID() uint64 { return m.shardID }

// Level returns the shard's feature level.
func (m *Machine) Level() uint32 { return m.level }

// Applied returns the Raft index of the last entry given to Apply.
func (m *Machine) Applied() uint64 { return m.applied }

// Position returns the last applied position (R1).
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

// Apply applies the entry cmd at a Raft index and stores the outcome in out, which is reused.
// Indexes must ascend; every replica skips the same non-command entries (configuration changes).
// cmd is neither modified nor retained, but out aliases it.
//
// Apply never fails. It rejects an entry that it cannot apply as a whole, identically on every
// replica. The one exception is [Halted].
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

// admit reports whether an entry may be applied (R1) and, if so, advances the position.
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

// follows reports whether an entry is the next one of the current run.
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
			if res.Kind != entry.KindImport { // an imported batch keeps its own epoch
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

// writable is like lookup, but rejects sealed and importing partitions. It sets the leader epoch
// for the coming append.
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

// leaderEpoch implements R2. It saturates instead of wrapping. Fences bound the term and metafsm
// bounds the epoch base, so the limit is not reached.
func leaderEpoch(base int32, term uint64) int32 {
	return int32(min(int64(base)+int64(min(term, math.MaxInt32)), math.MaxInt32))
}

// untimedMarkersLevel is the level from which an entry without a time writes markers without one.
const untimedMarkersLevel = 3

// markerTime returns the timestamp of an entry's markers. An entry has no time while its leader
// does not trust the clock after a boot. The machine's time may then be days old, and retention
// would date the marker's segment by it.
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
