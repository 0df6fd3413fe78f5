package shardfsm

import (
	"slices"

	"chronik/cluster/entry"
)

// applyOpen makes a partition writable (R6). The reconciler proposes it until it sees the
// partition, so every repetition succeeds. An Open with a state completes an import (R17).
func (m *Machine) applyOpen(o entry.Open, res *ItemResult) {
	res.Partition = o.Partition
	if p := m.parts[o.Partition]; p != nil {
		m.reopen(p, o, res)
		return
	}
	if t, closed := m.tombs[o.Partition]; closed && o.EpochBase <= t.epochBase {
		res.Code = CodeClosed
		return
	}
	if len(o.State) > 0 { // a state without imported records
		res.Code = CodeInvalidState
		return
	}
	delete(m.tombs, o.Partition)
	p := &partition{id: o.Partition, next: o.StartOffset, logStart: o.StartOffset, epochBase: o.EpochBase}
	m.insert(p)
	m.changed(p, res)
}

// reopen handles an Open of an existing partition. A higher epoch base comes from a recovery (R20);
// an equal one is a repetition.
func (m *Machine) reopen(p *partition, o entry.Open, res *ItemResult) {
	switch {
	case o.EpochBase < p.epochBase:
		res.Code = CodeStaleEpochBase
	case p.importing:
		m.arrive(p, o, res)
	case o.EpochBase > p.epochBase:
		p.epochBase = o.EpochBase
		m.changed(p, res)
	}
}

// applyClose forgets a partition and tombstones its id (R6).
func (m *Machine) applyClose(c entry.Close, res *ItemResult) {
	res.Partition = c.Partition
	p := m.parts[c.Partition]
	if p != nil && c.EpochBase < p.epochBase {
		res.Code = CodeStaleEpochBase
		return
	}
	t, closed := m.tombs[c.Partition]
	if closed && t.epochBase >= c.EpochBase {
		return
	}
	m.tombs[c.Partition] = tomb{epochBase: c.EpochBase, day: m.day()}
	res.Changed = true
	if p == nil {
		return
	}
	m.countSealed(p, false)
	delete(m.parts, c.Partition)
	i, _ := slices.BinarySearch(m.ids, c.Partition)
	m.ids = slices.Delete(m.ids, i, i+1)
	if !p.dirty {
		m.dirty = append(m.dirty, p.id)
	}
}

func (m *Machine) insert(p *partition) {
	m.parts[p.id] = p
	i, _ := slices.BinarySearch(m.ids, p.id)
	m.ids = slices.Insert(m.ids, i, p.id)
}

// applySeal seals or unseals a partition (R17). The epoch base must match the assignment's, so that
// a late proposal cannot affect a later assignment. Items left over from an earlier move do not
// affect a later move.
func (m *Machine) applySeal(s entry.Seal, sealed bool, res *ItemResult) {
	p := m.lookup(s.Partition, res)
	switch {
	case p == nil:
	case p.importing:
		res.Code = CodeImporting
	case p.epochBase != s.EpochBase:
		res.Code = CodeStaleEpochBase
	case p.sealed && (s.For < p.sealedFor || !sealed && s.For != p.sealedFor):
		res.Code = CodeSealed
	case p.sealed != sealed || sealed && p.sealedFor != s.For:
		m.countSealed(p, sealed)
		p.sealed, p.sealedFor = sealed, s.For
		if !sealed {
			p.sealedFor = 0
		}
		m.changed(p, res)
	}
}

// countSealed updates the count of sealed partitions before p's flag changes.
func (m *Machine) countSealed(p *partition, sealed bool) {
	if p.sealed {
		m.sealed--
	}
	if sealed {
		m.sealed++
	}
}

// applyAdvance moves a log start. Lower offsets than the current one are
// repetitions.
func (m *Machine) applyAdvance(a entry.AdvanceLogStart, res *ItemResult) {
	p := m.writable(a.Partition, res)
	switch {
	case p == nil:
	case a.Offset > p.next:
		res.Code = CodeOffsetOutOfRange
	case a.Offset > p.logStart:
		p.advance(a.Offset)
		m.changed(p, res)
	}
}

// applyExpire removes idle producers. A producer that wrote after the leader chose the limit is
// newer than the limit and stays.
func (m *Machine) applyExpire(e entry.ExpireProducers, res *ItemResult) {
	if e.Partition != 0 {
		if p := m.writable(e.Partition, res); p != nil {
			m.expire(p, e.BeforeMs, res)
		}
		return
	}
	for _, id := range m.ids {
		if p := m.parts[id]; !p.sealed {
			m.expire(p, e.BeforeMs, res)
		}
	}
}

// IdleLimit returns the limit for a shard-wide ExpireProducers item, or false if the item would
// change nothing. The limit is beforeMs. If more than keep producers would remain, it is raised, up
// to latestMs, so that the longest idle producers expire first.
func (m *Machine) IdleLimit(beforeMs, latestMs int64, keep int) (int64, bool) {
	const steps = 64
	step := (latestMs-beforeMs)/steps + 1
	var silent [steps]int // expirable producers, by time of last write
	idle, stay := 0, 0
	for _, id := range m.ids {
		p := m.parts[id]
		if p.sealed || p.producers == nil {
			continue
		}
		for _, s := range p.producers.states {
			switch {
			case s.isIdle(beforeMs):
				idle++
				continue
			case s.isIdle(latestMs):
				silent[(s.lastMs-beforeMs)/step]++
			}
			stay++
		}
	}
	limit := beforeMs
	for i := 0; i < steps && stay > keep; i++ {
		idle, stay = idle+silent[i], stay-silent[i]
		limit = min(beforeMs+int64(i+1)*step, latestMs)
	}
	return limit, idle > 0
}

func (m *Machine) expire(p *partition, beforeMs int64, res *ItemResult) {
	if p.producers == nil || p.producers.expire(beforeMs) == 0 {
		return
	}
	if len(p.producers.ids) == 0 {
		p.producers = nil
	}
	m.changed(p, res)
}

// applyLevel raises the feature level (R5). Levels that this binary does not support never get
// here: they halt the machine, because continuing would diverge from replicas that support them.
func (m *Machine) applyLevel(level uint32, res *ItemResult) {
	switch {
	case level < m.level:
		res.Code = CodeStaleLevel
	case level > m.level:
		dated := m.level >= tombsLevel
		m.level, res.Changed = level, true
		if !dated && level >= tombsLevel {
			m.dateTombs()
		}
	}
}
