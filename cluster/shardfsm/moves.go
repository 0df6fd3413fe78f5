package shardfsm

import (
	"math"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// A partition gets a new id when it moves between shards (R17). The destination shard creates it
// with Prepare and receives its batches with Import, through its own Raft log, so every replica
// stores them like any other batch. The source shard seals the partition, which freezes its state.
// An Open with that state makes the new partition writable if all batches have arrived.

// applyPrepare creates a partition that accepts imports. Repetitions succeed until it is open.
func (m *Machine) applyPrepare(o entry.Prepare, res *ItemResult) {
	res.Partition = o.Partition
	p := m.parts[o.Partition]
	switch t, closed := m.tombs[o.Partition]; {
	case p != nil && !p.importing:
		res.Code = CodeNotImporting
	case p != nil && o.EpochBase < p.epochBase:
		res.Code = CodeStaleEpochBase
	case p != nil && o.EpochBase > p.epochBase:
		p.epochBase = o.EpochBase
		m.changed(p, res)
	case p != nil:
	case closed && o.EpochBase <= t.epochBase:
		res.Code = CodeClosed
	default:
		delete(m.tombs, o.Partition)
		p = &partition{
			id: o.Partition, next: o.StartOffset, logStart: o.StartOffset, epochBase: o.EpochBase, importing: true,
		}
		m.insert(p)
		m.changed(p, res)
	}
}

// applyImport appends the next batch of an importing partition. A batch that is already present is
// a duplicate.
func (m *Machine) applyImport(im entry.Import, res *ItemResult) {
	p := m.lookup(im.Partition, res)
	if p == nil {
		return
	}
	b := batch.Batch(im.Batch)
	switch {
	case !p.importing:
		res.Code = CodeNotImporting
	case !movable(b):
		res.Code = CodeInvalidBatch
	case b.NextOffset() <= p.next:
		res.Code, res.BaseOffset = CodeDuplicate, b.BaseOffset()
	case b.BaseOffset() != p.next:
		res.Code = CodeOffsetOutOfRange
	case len(p.epochs) > 0 && b.LeaderEpoch() < p.epochs[len(p.epochs)-1].Epoch:
		res.Code = CodeInvalidBatch
	default:
		res.BaseOffset, res.LeaderEpoch, res.Batch = p.next, b.LeaderEpoch(), im.Batch
		p.noteEpoch(b.LeaderEpoch())
		p.next = b.NextOffset()
		m.changed(p, res)
	}
}

// movable reports whether b is one batch as stored in a log. The proposer has checked it; this
// check only ensures that replicas agree on any input.
func movable(b batch.Batch) bool {
	return len(b) >= batch.HeaderSize && b.Magic() == batchMagic && b.Size() == len(b) && b.LastOffsetDelta() >= 0 &&
		b.BaseOffset() >= 0 && b.BaseOffset() <= math.MaxInt64-1-int64(b.LastOffsetDelta()) && b.LeaderEpoch() >= 0
}

// arrive makes a fully imported partition writable and gives it the state sealed by the source
// shard. Its leader epochs must not decrease (R2).
func (m *Machine) arrive(p *partition, o entry.Open, res *ItemResult) {
	if len(o.State) == 0 {
		res.Code = CodeImporting
		return
	}
	moved, err := decodePartition(o.State)
	switch {
	case err != nil || moved.id != o.Partition || !moved.sealed || moved.logStart < p.logStart || o.StartOffset > moved.next:
		res.Code = CodeInvalidState
		return
	case moved.next != p.next:
		res.Code = CodeOffsetOutOfRange
		return
	}
	if o.StartOffset > moved.logStart {
		moved.advance(o.StartOffset)
	}
	if n := len(moved.epochs); n > 0 && moved.epochs[n-1].Epoch > leaderEpoch(o.EpochBase, m.pos.Term) {
		res.Code = CodeStaleEpochBase
		return
	}
	moved.epochBase, moved.sealed, moved.sealedFor, moved.dirty = o.EpochBase, false, 0, p.dirty
	*p = *moved
	m.changed(p, res)
}

// EncodeMoved appends the record of a sealed partition to dst, under its id in the destination
// shard, for use as Open.State. It returns false unless the partition is sealed for that id.
func (m *Machine) EncodeMoved(dst []byte, id, as uint64) ([]byte, bool) {
	p := m.parts[id]
	if p == nil || !p.sealed || p.sealedFor != as {
		return dst, false
	}
	moved := *p
	moved.id = as
	return encodePartition(dst, &moved), true
}

// Sealed is a partition that waits for its move.
type Sealed struct {
	ID        uint64
	For       uint64 // see entry.Seal
	EpochBase int32
}

// AppendSealed appends the sealed partitions to dst, by id. If there are any it
// looks at all partitions.
func (m *Machine) AppendSealed(dst []Sealed) []Sealed {
	if m.sealed == 0 {
		return dst
	}
	for _, id := range m.ids {
		if p := m.parts[id]; p.sealed {
			dst = append(dst, Sealed{ID: id, For: p.sealedFor, EpochBase: p.epochBase})
		}
	}
	return dst
}
