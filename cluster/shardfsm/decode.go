package shardfsm

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"chronik/cluster/entry"
)

// RecordVersionError reports that a record was written by a newer binary.
type RecordVersionError struct {
	Record  string // "shard" or "partition"
	Version uint8
	Max     uint8
}

// Error names the record and both versions.
func (e *RecordVersionError) Error() string {
	return fmt.Sprintf("%s record has version %d, this binary supports up to %d", e.Record, e.Version, e.Max)
}

// RecordError reports that a record's bytes are corrupt.
type RecordError struct {
	Record string // "shard" or "partition"
	Err    error
}

// Error names the record and the cause.
func (e *RecordError) Error() string { return fmt.Sprintf("%s record: %v", e.Record, e.Err) }

// Unwrap returns the cause: [ErrInconsistent] or one of package entry's.
func (e *RecordError) Unwrap() error { return e.Err }

// ErrInconsistent reports that a record's inconsistent values.
var ErrInconsistent = errors.New("inconsistent values")

// Restore replaces the machine's state with an encoded one: the record from EncodeShard and the
// records from EncodePartition for every open partition, in any order. Key 0 is skipped, so a
// checkpoint's records can be passed directly. Nothing is dirty afterwards.
//
// Errors are *[RecordVersionError] and *[LevelError], which require a newer binary, and
// *[RecordError] for corruption. On error the machine is unchanged. The records are not retained.
func (m *Machine) Restore(shard []byte, partitions iter.Seq2[uint64, []byte]) error {
	fresh, count, err := decodeShard(shard, m.max)
	if err != nil {
		return err
	}
	if fresh.shardID != m.shardID {
		return &RecordError{Record: "shard", Err: fmt.Errorf("belongs to shard %d, want %d: %w", fresh.shardID, m.shardID, ErrInconsistent)}
	}
	fresh.parts = make(map[uint64]*partition, min(count, restoreHint))
	fresh.ids = make([]uint64, 0, min(count, restoreHint))
	for id, record := range partitions {
		if id == 0 {
			continue
		}
		p, err := decodePartition(record)
		if err != nil {
			return fmt.Errorf("partition %d: %w", id, err)
		}
		if _, closed := fresh.tombs[id]; closed || p.id != id || fresh.parts[id] != nil {
			return &RecordError{Record: "partition", Err: fmt.Errorf("partition %d stored under key %d: %w", p.id, id, ErrInconsistent)}
		}
		fresh.parts[id] = p
		if p.sealed {
			fresh.sealed++
		}
		fresh.ids = append(fresh.ids, id)
	}
	if len(fresh.ids) != count {
		return &RecordError{Record: "shard", Err: fmt.Errorf("%d partition records, want %d: %w", len(fresh.ids), count, ErrInconsistent)}
	}
	slices.Sort(fresh.ids)
	*m = *fresh
	return nil
}

// restoreHint bounds what is preallocated based on an unverified count.
const restoreHint = 1 << 16

func decodeShard(record []byte, limit uint32) (m *Machine, partitions int, err error) {
	r := entry.NewReader(record)
	v := r.U8()
	if v > shardRecordVersion {
		return nil, 0, &RecordVersionError{Record: "shard", Version: v, Max: shardRecordVersion}
	} else if v == 0 {
		r.Fail(entry.ErrRange)
	}
	m = NewUpTo(r.Uvarint(), limit)
	m.level = uint32(r.UpTo(math.MaxUint32))
	m.applied = r.Uvarint()
	m.pos = Position{Term: r.UpTo(math.MaxInt32), Run: uint32(r.UpTo(math.MaxUint32)), Seq: r.Uvarint()}
	m.timeMs = r.Int64()
	m.chain = chain(r.U64())
	partitions = int(r.UpTo(math.MaxInt32))
	id := uint64(0)
	for range r.Count(2) {
		step := r.Uvarint()
		if step == 0 || id+step < id {
			r.Fail(ErrInconsistent)
		}
		id += step
		t := tomb{epochBase: r.Int32()}
		if v > 1 {
			t.day = r.Int32()
		}
		m.tombs[id] = t
	}
	if r.Len() > 0 {
		r.Fail(entry.ErrTrailing)
	}
	if err := r.Err(); err != nil {
		return nil, 0, &RecordError{Record: "shard", Err: err}
	}
	if m.level > limit {
		return nil, 0, &LevelError{Level: m.level, Max: limit}
	}
	if m.level == 0 {
		return nil, 0, &RecordError{Record: "shard", Err: ErrInconsistent}
	}
	return m, partitions, nil
}

// decodePartition reads a partition record and checks everything that the
// machine later relies on, so that damage cannot become a panic.
func decodePartition(record []byte) (*partition, error) {
	r := entry.NewReader(record)
	version := r.U8()
	if version > partitionRecordVersion {
		return nil, &RecordVersionError{Record: "partition", Version: version, Max: partitionRecordVersion}
	} else if version == 0 {
		r.Fail(entry.ErrRange)
	}
	flags := r.U8()
	p := &partition{sealed: flags&partitionSealed != 0, importing: flags&partitionImporting != 0, id: r.Uvarint()}
	if flags&partitionNamed != 0 {
		p.sealedFor = r.Uvarint()
		demand(&r, p.sealedFor != 0 && p.sealed)
	}
	p.epochBase, p.logStart = r.Int32(), r.Int64()
	p.next = p.logStart + int64(r.UpTo(uint64(math.MaxInt64-p.logStart)))
	demand(&r, flags&^(partitionSealed|partitionImporting|partitionNamed|partitionForgot) == 0 && p.id != 0 && (!p.sealed || !p.importing))
	decodeEpochs(&r, p)
	decodeAborted(&r, p)
	if flags&partitionForgot != 0 {
		decodeForgotten(&r, p)
	}
	decodeProducers(&r, p, version)
	demand(&r, version == 1 || p.producers.marked())
	if r.Len() > 0 {
		r.Fail(entry.ErrTrailing)
	}
	if err := r.Err(); err != nil {
		return nil, &RecordError{Record: "partition", Err: err}
	}
	return p, nil
}

func demand(r *entry.Reader, ok bool) {
	if !ok {
		r.Fail(ErrInconsistent)
	}
}

func decodeEpochs(r *entry.Reader, p *partition) {
	n := r.Count(2)
	if n == 0 {
		return
	}
	p.epochs = make([]EpochStart, 0, n)
	var row EpochStart
	for i := range n {
		epoch, start := r.UpTo(uint64(math.MaxInt32-row.Epoch)), r.UpTo(uint64(p.next-row.Start))
		demand(r, i == 0 || epoch > 0 && start > 0)
		row = EpochStart{Epoch: row.Epoch + int32(epoch), Start: row.Start + int64(start)}
		demand(r, row.Start >= p.logStart)
		p.epochs = append(p.epochs, row)
	}
}

func decodeAborted(r *entry.Reader, p *partition) {
	n := r.Count(4)
	if n == 0 {
		return
	}
	p.txns = &txnTable{aborted: make([]AbortedTxn, 0, n)}
	marker := int64(0)
	for i := range n {
		step := int64(r.UpTo(uint64(p.next - marker)))
		marker += step
		back := int64(r.UpTo(uint64(marker)))
		row := AbortedTxn{FirstOffset: marker - back, LastOffset: marker, ProducerID: r.Int64(), LastStable: r.Int64()}
		demand(r, back > 0 && (i == 0 || step > 0) && marker >= p.logStart && marker < p.next && row.LastStable <= marker+1)
		p.txns.aborted = append(p.txns.aborted, row)
	}
}

func decodeForgotten(r *entry.Reader, p *partition) {
	if p.txns == nil {
		p.txns = &txnTable{}
	}
	p.txns.forgotten = int64(r.UpTo(uint64(p.next)))
	demand(r, p.txns.forgotten > p.logStart && p.txns.endedBelow(p.txns.forgotten) == 0)
}

// producerRecordMin is the shortest encoding of a producer in bytes.
const producerRecordMin = 7

const producerChunk = 32

func decodeProducers(r *entry.Reader, p *partition, version byte) {
	n := r.Count(producerRecordMin)
	if n == 0 {
		return
	}
	t := &producerTable{ids: make([]int64, 0, n), states: make([]*producer, 0, n)}
	var chunk []producer // allocated in small chunks, so that one state does not pin the memory of all
	id := int64(0)
	for i := range n {
		step := int64(r.UpTo(uint64(math.MaxInt64 - id)))
		demand(r, i == 0 || step > 0)
		id += step
		if len(chunk) == 0 {
			chunk = make([]producer, min(n-i, producerChunk))
		}
		s := &chunk[0]
		chunk = chunk[1:]
		decodeProducer(r, p, s, version)
		t.ids, t.states = append(t.ids, id), append(t.states, s)
		if first := s.txn().first; first != noOffset {
			if p.txns == nil {
				p.txns = &txnTable{}
			}
			p.txns.open = append(p.txns.open, openTxn{first: first, producerID: id})
		}
	}
	p.producers = t
	if p.txns == nil {
		return
	}
	slices.SortFunc(p.txns.open, func(a, b openTxn) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(p.txns.open); i++ {
		demand(r, p.txns.open[i-1].first != p.txns.open[i].first)
	}
}

func decodeProducer(r *entry.Reader, p *partition, s *producer, version byte) {
	s.epoch = r.Int16()
	txn := producerTxn{coordEpoch: int32(r.UpTo(math.MaxInt32+1) - 1), ordinal: r.Uvarint()}
	if version > 1 {
		txn.marker = int64(r.UpTo(uint64(p.next)))
	}
	s.lastMs = r.Int64()
	txn.first = int64(r.UpTo(uint64(p.next))) - 1
	if txn.first != noOffset {
		txn.startMs = r.Int64()
	}
	if txn != noTxn {
		*s.ownTxn() = txn
	}
	for i := range int(r.UpTo(batchesKept)) {
		var b seenBatch
		b.lastSeq, b.delta, b.base = r.Int32(), r.Int32(), r.Int64()
		b.appendMs = int64(r.UpTo(1<<63) - 1)
		demand(r, b.base <= p.next-1-int64(b.delta))
		demand(r, i == 0 || follows(s.last.lastSeq, b.firstSeq()))
		s.remember(b)
	}
}
