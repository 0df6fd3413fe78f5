package shardfsm

import (
	"math"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// noTimestamp is the append time of batches that keep their create time.
const noTimestamp int64 = -1

// batchMagic is the only record batch format we store.
const batchMagic = 2

// applyAppend assigns offsets to one batch, or rejects it.
func (m *Machine) applyAppend(a *entry.Append, res *ItemResult) {
	p := m.writable(a.Partition, res)
	if p == nil {
		return
	}
	b := batch.Batch(a.Batch)
	if !wellFormed(b) || p.next > math.MaxInt64-1-int64(b.LastOffsetDelta()) {
		res.Code = CodeInvalidBatch
		return
	}
	s := p.producer(b.ProducerID())
	code, seen := m.judge(s, b, a)
	if code != CodeOK {
		res.Code = code
		if seen != nil {
			res.BaseOffset, res.AppendTimeMs = seen.base, seen.appendMs
		}
		return
	}
	res.BaseOffset = p.next
	if b.TimestampType() == batch.LogAppendTime {
		res.AppendTimeMs = max(b.MaxTimestamp(), noTimestamp)
	}
	if b.ProducerID() >= 0 {
		m.noteProducer(p, b, res.AppendTimeMs)
	}
	p.noteEpoch(res.LeaderEpoch)
	p.next += int64(b.LastOffsetDelta()) + 1
	res.Batch = a.Batch
	m.changed(p, res)
}

// noteProducer records a batch that is about to be appended at p.next.
func (m *Machine) noteProducer(p *partition, b batch.Batch, appendMs int64) {
	id := b.ProducerID()
	s := p.ensureProducer(id, b.ProducerEpoch())
	s.setEpoch(b.ProducerEpoch())
	s.lastMs = m.timeMs
	if b.BaseSequence() != noSequence {
		s.remember(seenBatch{
			base: p.next, appendMs: appendMs,
			lastSeq: b.LastSequence(), delta: b.LastOffsetDelta(),
		})
	}
	if b.IsTransactional() && s.txn().first == noOffset {
		p.beginTxn(id, s, m.timeMs)
	}
}

// wellFormed reports whether b is one data batch with a valid header. The leader has validated the
// batch and the log has a checksum, so this check only ensures that replicas agree on any input.
func wellFormed(b batch.Batch) bool {
	if len(b) < batch.HeaderSize || b.Magic() != batchMagic || b.Size() != len(b) ||
		b.LastOffsetDelta() < 0 || b.IsControl() {
		return false
	}
	if b.ProducerID() < 0 {
		return !b.IsTransactional()
	}
	return b.ProducerEpoch() >= 0 && b.BaseSequence() >= noSequence
}

// judge decides by Kafka's rules (KIP-98, KIP-360, KIP-890) whether a batch may be appended,
// without changing anything. s is the producer's state, or nil. For a duplicate it also returns the
// original batch's metadata.
func (m *Machine) judge(s *producer, b batch.Batch, a *entry.Append) (Code, *seenBatch) {
	switch {
	case b.ProducerID() < 0:
		return CodeOK, nil
	case s == nil:
		return judgeUnknown(b, a.Flags, a.Guard), nil
	case b.ProducerEpoch() < s.epoch:
		return CodeInvalidProducerEpoch, nil
	case b.ProducerEpoch() > s.epoch && b.IsTransactional() && s.txn().first != noOffset && m.level >= TxnLevel:
		return CodeTransactionEnding, nil
	}
	if b.BaseSequence() != noSequence {
		if code, seen := judgeSequence(s, b); code != CodeOK {
			return code, seen
		}
	}
	switch {
	case s.txn().first != noOffset && !b.IsTransactional():
		return CodeInvalidTxnState, nil
	case s.txn().first == noOffset && b.IsTransactional() && a.Flags&entry.FlagGuard != 0 && a.Guard != m.guard(s.txn()):
		return CodeVerificationStale, nil
	}
	return CodeOK, nil
}

// judgeUnknown validates a batch from a producer without state. The producer is new or its state
// has expired, so any sequence may come first (KIP-360).
func judgeUnknown(b batch.Batch, flags entry.AppendFlags, guard uint64) Code {
	if flags&entry.FlagStrictSequence != 0 && b.BaseSequence() > 0 {
		return CodeOutOfOrderSequence
	}
	if b.IsTransactional() && flags&entry.FlagGuard != 0 && guard != 0 {
		return CodeVerificationStale
	}
	return CodeOK
}

func judgeSequence(s *producer, b batch.Batch) (Code, *seenBatch) {
	last := int32(noSequence) // a new epoch begins at 0
	if b.ProducerEpoch() == s.epoch {
		if seen := s.find(b.BaseSequence(), b.LastSequence()); seen != nil {
			return CodeDuplicate, seen
		}
		last = s.lastSequence()
	}
	if !follows(last, b.BaseSequence()) {
		return CodeOutOfOrderSequence, nil
	}
	return CodeOK, nil
}
