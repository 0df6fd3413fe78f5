package shardfsm

import (
	"slices"
	"sort"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// TxnLevel is the feature level from which transactions are supported: a transaction starts only
// after the previous one has its marker, and any marker invalidates a verification.
const TxnLevel = 2

// ordinalsLevel is the level from which ordinals are compared only within a coordinator epoch.
const ordinalsLevel = 3

// AbortedTxn is one row of a transaction index (KIP-98).
type AbortedTxn = batch.AbortedTxn

// guard returns the guard value that a verified batch must carry (R23).
func (m *Machine) guard(t *producerTxn) uint64 {
	if m.level < TxnLevel {
		return t.ordinal
	}
	return uint64(t.marker)
}

// openTxn is an undecided transaction.
type openTxn struct {
	first      int64
	producerID int64
}

// txnTable holds a partition's transactions. A nil table has none.
type txnTable struct {
	open    []openTxn    // by first offset
	aborted []AbortedTxn // by marker offset; never changed in place, only extended or replaced
	// forgotten is the offset below which markers have no rows even though they are above the log
	// start; 0 if there are none.
	forgotten int64
}

func (t *txnTable) forgottenBelow() int64 {
	if t == nil {
		return 0
	}
	return t.forgotten
}

// trim drops what only records below the log start needed.
func (t *txnTable) trim(logStart int64) {
	if t == nil {
		return
	}
	t.drop(logStart)
	if t.forgotten <= logStart {
		t.forgotten = 0
	}
}

// drop drops the aborted transactions that end below an offset.
func (t *txnTable) drop(below int64) {
	gone := t.endedBelow(below)
	switch {
	case gone == len(t.aborted):
		t.aborted = nil
	case gone > len(t.aborted)/2:
		t.aborted = slices.Clone(t.aborted[gone:])
	default:
		t.aborted = t.aborted[gone:]
	}
}

// endedBelow returns how many aborted transactions end below an offset.
func (t *txnTable) endedBelow(offset int64) int {
	return sort.Search(len(t.aborted), func(i int) bool { return t.aborted[i].LastOffset >= offset })
}

// applyForget drops the rows of aborted transactions whose records compaction has removed.
// Nothing else would: the log start of a compacted partition stays where it is.
func (m *Machine) applyForget(f entry.ForgetAborted, res *ItemResult) {
	p := m.writable(f.Partition, res)
	switch {
	case p == nil:
	case m.level < TxnLevel:
		res.Code = CodeStaleLevel
	case p.txns != nil && p.txns.endedBelow(f.Below) > 0:
		t := p.txns
		t.forgotten = t.aborted[t.endedBelow(f.Below)-1].LastOffset + 1
		t.drop(t.forgotten)
		res.BaseOffset = t.forgotten
		m.changed(p, res)
	}
}

func (p *partition) beginTxn(producerID int64, s *producer, nowMs int64) {
	if p.txns == nil {
		p.txns = &txnTable{}
	}
	txn := s.ownTxn()
	txn.first, txn.startMs = p.next, nowMs
	p.txns.open = append(p.txns.open, openTxn{first: p.next, producerID: producerID})
}

// endTxn decides the producer's open transaction by the marker at offset
// marker, which has been counted in p.next already. It returns the row of an
// aborted one.
func (p *partition) endTxn(producerID int64, s *producer, marker int64, commit bool) (row AbortedTxn, aborted bool) {
	txn := s.ownTxn()
	first := txn.first
	txn.first, txn.startMs = noOffset, 0
	i := sort.Search(len(p.txns.open), func(i int) bool { return p.txns.open[i].first >= first })
	p.txns.open = slices.Delete(p.txns.open, i, i+1)
	if commit {
		return AbortedTxn{}, false
	}
	row = AbortedTxn{ProducerID: producerID, FirstOffset: first, LastOffset: marker, LastStable: p.lastStable()}
	p.txns.aborted = append(p.txns.aborted, row)
	return row, true
}

// restartsOrdinals reports whether a marker is the first that a producer gets here from a newer
// coordinator. Its ordinal may be lower than the last one, because recover-shard can shorten the
// coordinator's log. It cannot be a late duplicate: a coordinator lets the next transaction begin
// only after one of its own markers has applied in each partition.
func (m *Machine) restartsOrdinals(s *producer, mk *entry.Marker) bool {
	return m.level >= ordinalsLevel && mk.Ordinal != 0 && mk.CoordinatorEpoch > s.txn().coordEpoch
}

// judgeMarker decides about a marker without changing anything. R22: an equal
// or lower ordinal was applied before and must not end a later transaction.
func (m *Machine) judgeMarker(s *producer, mk *entry.Marker) Code {
	switch {
	case s == nil:
		return CodeOK
	case mk.Ordinal != 0 && mk.Ordinal <= s.txn().ordinal && !m.restartsOrdinals(s, mk):
		return CodeDuplicate
	case mk.ProducerEpoch < s.epoch:
		return CodeInvalidProducerEpoch
	case mk.CoordinatorEpoch < s.txn().coordEpoch:
		return CodeCoordinatorFenced
	default:
		return CodeOK
	}
}

// applyMarker ends a transaction. Like Kafka it writes the marker even if the
// producer has no open transaction here, so that its epoch is fenced.
func (m *Machine) applyMarker(mk *entry.Marker, out *Result, res *ItemResult) {
	p := m.writable(mk.Partition, res)
	if p == nil {
		return
	}
	if res.Code = m.judgeMarker(p.producer(mk.ProducerID), mk); res.Code != CodeOK {
		return
	}
	s := p.ensureProducer(mk.ProducerID, mk.ProducerEpoch)
	base := p.next
	res.Batch = m.controlBatch(out, mk, base, res.LeaderEpoch)
	p.noteEpoch(res.LeaderEpoch)
	p.next++
	s.setEpoch(mk.ProducerEpoch)
	s.lastMs = m.timeMs
	txn := s.ownTxn()
	if m.restartsOrdinals(s, mk) {
		txn.ordinal = 0
	}
	txn.coordEpoch, txn.ordinal = mk.CoordinatorEpoch, max(txn.ordinal, mk.Ordinal)
	if m.level >= TxnLevel {
		txn.marker = p.next
	}
	if txn.first != noOffset {
		if row, aborted := p.endTxn(mk.ProducerID, s, base, mk.Commit); aborted {
			out.Aborted = append(out.Aborted, AbortedRow{Partition: p.id, AbortedTxn: row})
		}
	}
	res.BaseOffset, res.AppendTimeMs = base, m.timeMs
	m.changed(p, res)
}
