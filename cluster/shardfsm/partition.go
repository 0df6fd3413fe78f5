package shardfsm

import (
	"iter"
	"slices"
	"sort"

	"chronik/protocol/batch"
)

// EpochStart is the first offset written in a leader epoch (KIP-101). A row
// exists only for epochs that wrote something (R8).
type EpochStart struct {
	Epoch int32
	Start int64
}

// partition is the state of one partition. An idle one is about 100 bytes plus
// its place in the machine's index.
type partition struct {
	id        uint64
	next      int64 // the next record's offset
	logStart  int64
	epochs    []EpochStart // never changed in place, only extended or replaced
	producers *producerTable
	txns      *txnTable
	sealedFor uint64 // the id in the destination shard, while it is sealed
	epochBase int32
	sealed    bool
	importing bool // moving here: neither readable nor writable
	dirty     bool
}

// lastStable returns the offset below which every transaction is decided: the
// first offset of the oldest open one, or the end.
func (p *partition) lastStable() int64 {
	if p.txns == nil || len(p.txns.open) == 0 {
		return p.next
	}
	return max(p.txns.open[0].first, p.logStart)
}

// noteEpoch records the epoch of the batch that is about to be appended.
func (p *partition) noteEpoch(epoch int32) {
	n := len(p.epochs)
	if n > 0 && p.epochs[n-1].Epoch >= epoch {
		return
	}
	if n > 0 && p.epochs[n-1].Start == p.next { // all of that epoch's records are gone
		p.epochs = slices.Clone(p.epochs[:n-1])
	}
	p.epochs = append(p.epochs, EpochStart{Epoch: epoch, Start: p.next})
}

// advance moves the log start and drops the state that only the removed records needed. Producers
// stay: removing one would admit its duplicates (KIP-360).
func (p *partition) advance(offset int64) {
	p.logStart = offset
	p.txns.trim(offset)
	covering := sort.Search(len(p.epochs), func(i int) bool { return p.epochs[i].Start > offset }) - 1
	if covering < 0 || covering == 0 && p.epochs[0].Start == offset {
		return
	}
	rows := make([]EpochStart, len(p.epochs)-covering)
	copy(rows, p.epochs[covering:])
	rows[0].Start = offset
	p.epochs = rows
}

// producer returns the state of a producer id, nil if there is none.
func (p *partition) producer(id int64) *producer { return p.producers.get(id) }

// ensureProducer returns the state of a producer id and adds it if need be.
func (p *partition) ensureProducer(id int64, epoch int16) *producer {
	if s := p.producers.get(id); s != nil {
		return s
	}
	if p.producers == nil {
		p.producers = &producerTable{}
	}
	s := newProducer(epoch)
	p.producers.put(id, s)
	return s
}

// Partition is a read-only view of a partition's current state. It is valid on
// the apply goroutine until the next Apply.
type Partition struct {
	p    *partition
	term uint64
}

// ID returns the partition's id.
func (v Partition) ID() uint64 { return v.p.id }

// NextOffset returns the offset that the next record gets.
func (v Partition) NextOffset() int64 { return v.p.next }

// LogStart returns the first offset that clients may read.
func (v Partition) LogStart() int64 { return v.p.logStart }

// LastStable returns the last stable offset (KIP-98): every record below it
// belongs to no transaction or to a decided one.
func (v Partition) LastStable() int64 { return v.p.lastStable() }

// EpochBase returns the epoch base of the partition's assignment.
func (v Partition) EpochBase() int32 { return v.p.epochBase }

// LeaderEpoch returns the epoch of batches appended now (R2).
func (v Partition) LeaderEpoch() int32 { return leaderEpoch(v.p.epochBase, v.term) }

// Sealed reports whether the partition waits for its move (R17).
func (v Partition) Sealed() bool { return v.p.sealed }

// Importing reports whether the partition has not arrived here yet (R17).
func (v Partition) Importing() bool { return v.p.importing }

// Epochs returns the epoch starts, oldest first. The slice never changes and
// may be shared with readers on other goroutines.
func (v Partition) Epochs() []EpochStart { return slices.Clip(v.p.epochs) }

// Aborted returns the aborted transactions that still have records, ordered by
// their markers' offsets. The slice never changes and may be shared with
// readers on other goroutines; see [batch.AbortedIn].
func (v Partition) Aborted() []AbortedTxn {
	if v.p.txns == nil {
		return nil
	}
	return slices.Clip(v.p.txns.aborted)
}

// Forgotten returns the offset below which [Partition.Aborted] lacks transactions, 0 if it
// lacks none; see [entry.ForgetAborted].
func (v Partition) Forgotten() int64 { return v.p.txns.forgottenBelow() }

// AbortedIn appends to dst the aborted transactions with records in
// [from, to), as a read-committed fetch must name them.
func (v Partition) AbortedIn(dst []AbortedTxn, from, to int64) []AbortedTxn {
	return batch.AbortedIn(dst, v.Aborted(), from, to)
}

// ProducerInfo describes a producer in a partition (DescribeProducers, KIP-664).
type ProducerInfo struct {
	ID               int64
	Epoch            int16
	LastSequence     int32 // -1 if the epoch has written nothing
	LastTimestampMs  int64 // machine time of the last write
	CoordinatorEpoch int32 // -1 before the first marker
	LastOrdinal      uint64
	LastMarkerEnd    int64 // offset after the last marker, 0 before the first; the guard of a verified batch (R23)
	TxnFirstOffset   int64 // -1 if no transaction is open
	TxnStartMs       int64 // machine time; meaningful while one is open
}

// Producer returns the state of a producer id. The leader uses it to check for an open transaction
// before verifying one (R23).
func (v Partition) Producer(id int64) (ProducerInfo, bool) {
	s := v.p.producer(id)
	if s == nil {
		return ProducerInfo{ID: id, LastSequence: noSequence, CoordinatorEpoch: -1, TxnFirstOffset: noOffset}, false
	}
	return s.info(id), true
}

// Producers iterates over the known producers in the order of their ids.
func (v Partition) Producers() iter.Seq[ProducerInfo] {
	return func(yield func(ProducerInfo) bool) {
		if v.p.producers == nil {
			return
		}
		for i, id := range v.p.producers.ids {
			if !yield(v.p.producers.states[i].info(id)) {
				return
			}
		}
	}
}

// OldestTxn returns the producer of the oldest open transaction and the
// machine time at which it began; false if none is open.
func (v Partition) OldestTxn() (producerID, startMs int64, ok bool) {
	if v.p.txns == nil || len(v.p.txns.open) == 0 {
		return 0, 0, false
	}
	id := v.p.txns.open[0].producerID
	return id, v.p.producer(id).txn().startMs, true
}

func (p *producer) info(id int64) ProducerInfo {
	txn := p.txn()
	return ProducerInfo{
		ID: id, Epoch: p.epoch, LastSequence: p.lastSequence(), LastTimestampMs: p.lastMs,
		CoordinatorEpoch: txn.coordEpoch, LastOrdinal: txn.ordinal, LastMarkerEnd: txn.marker,
		TxnFirstOffset: txn.first, TxnStartMs: txn.startMs,
	}
}
