package shardfsm

import (
	"math"
	"slices"
)

// batchesKept is the number of recent batches per producer that are checked for duplicates. Kafka
// clients keep at most five requests in flight.
const batchesKept = 5

// ProducerBytes is the approximate memory used by a producer that has written once.
const ProducerBytes = 66

// noSequence is the base sequence of batches without one: those that a
// coordinator writes into a transaction.
const noSequence = -1

// noOffset stands for "no such offset".
const noOffset int64 = -1

// seenBatch is the retained metadata of an applied batch.
type seenBatch struct {
	base     int64 // first offset
	appendMs int64 // see ItemResult.AppendTimeMs
	lastSeq  int32
	delta    int32 // last offset - first offset; the same for sequences
}

func (b seenBatch) firstSeq() int32 { return sequenceBefore(b.lastSeq, b.delta) }

// producer is the state of one producer id in one partition. It takes 48 bytes for a producer that
// has written a single batch, as many short-lived ones do, and 112 more for others.
type producer struct {
	lastMs int64 // machine time of the last write
	last   seenBatch
	more   *producerMore // nil until there is something in it
	epoch  int16
	count  uint8 // of kept batches, the last one included
}

type producerMore struct {
	earlier [batchesKept - 1]seenBatch // the kept batches before the last one, oldest first
	txn     *producerTxn               // nil until there was a transaction
}

// producerTxn is a producer's transaction state.
type producerTxn struct {
	first      int64 // first offset of the open transaction, noOffset if none
	startMs    int64 // machine time when it was opened
	ordinal    uint64
	marker     int64 // end of the last marker, 0 before the first and below TxnLevel
	coordEpoch int32 // of the coordinator of the last marker, -1 before the first
}

var noTxn = producerTxn{first: noOffset, coordEpoch: -1}

func newProducer(epoch int16) *producer { return &producer{epoch: epoch} }

// txn returns the producer's transaction state for reading.
func (p *producer) txn() *producerTxn {
	if p.more == nil || p.more.txn == nil {
		return &noTxn
	}
	return p.more.txn
}

// own returns the producer's optional state for writing, allocating it if needed.
func (p *producer) own() *producerMore {
	if p.more == nil {
		p.more = &producerMore{}
	}
	return p.more
}

// ownTxn returns the producer's transaction state for writing.
func (p *producer) ownTxn() *producerTxn {
	m := p.own()
	if m.txn == nil {
		m.txn = new(noTxn)
	}
	return m.txn
}

// batch returns the i-th kept batch, 0 being the oldest.
func (p *producer) batch(i int) *seenBatch {
	if i == int(p.count)-1 {
		return &p.last
	}
	return &p.more.earlier[i]
}

// lastSequence returns the sequence of the producer's last record, noSequence
// if its epoch has not written any.
func (p *producer) lastSequence() int32 {
	if p.count == 0 {
		return noSequence
	}
	return p.last.lastSeq
}

// find returns the kept batch with exactly these sequences, or nil.
func (p *producer) find(firstSeq, lastSeq int32) *seenBatch {
	for i := int(p.count) - 1; i >= 0; i-- {
		if b := p.batch(i); b.lastSeq == lastSeq && b.firstSeq() == firstSeq {
			return b
		}
	}
	return nil
}

func (p *producer) remember(b seenBatch) {
	if p.count > 0 {
		m := p.own()
		if p.count == batchesKept {
			copy(m.earlier[:], m.earlier[1:])
			p.count--
		}
		m.earlier[p.count-1] = p.last
	}
	p.last = b
	p.count++
}

// setEpoch moves the producer to an epoch; a new one begins without batches.
func (p *producer) setEpoch(epoch int16) {
	if p.epoch != epoch {
		p.epoch, p.count, p.last = epoch, 0, seenBatch{}
		if p.more != nil {
			p.more.earlier = [batchesKept - 1]seenBatch{}
		}
	}
}

// sequenceBefore returns the sequence n before seq, the inverse of
// batch.AddSequence: sequences wrap from the largest int32 to 0 (KIP-98).
func sequenceBefore(seq, n int32) int32 {
	return int32((int64(seq) - int64(n)) & math.MaxInt32)
}

// follows reports whether next is the sequence right after last. noSequence is
// followed by 0.
func follows(last, next int32) bool {
	if last == math.MaxInt32 {
		return next == 0
	}
	return next == last+1
}

// producerTable holds a partition's producers in the order of their ids. Ids
// are handed out ascending, so that insertions happen near the end; lookups
// search a dense array of ids.
type producerTable struct {
	ids    []int64
	states []*producer
}

func (t *producerTable) get(id int64) *producer {
	if t == nil {
		return nil
	}
	if i, ok := slices.BinarySearch(t.ids, id); ok {
		return t.states[i]
	}
	return nil
}

// put adds a producer that is not in the table.
func (t *producerTable) put(id int64, p *producer) {
	i, _ := slices.BinarySearch(t.ids, id)
	t.ids = slices.Insert(t.ids, i, id)
	t.states = slices.Insert(t.states, i, p)
}

// isIdle reports whether expire with that limit would remove the producer.
func (p *producer) isIdle(beforeMs int64) bool {
	return p.lastMs < beforeMs && p.txn().first == noOffset
}

// expire removes the producers that have no open transaction and last wrote
// before the given machine time; it returns how many.
func (t *producerTable) expire(beforeMs int64) int {
	kept := 0
	for i, p := range t.states {
		if p.isIdle(beforeMs) {
			continue
		}
		t.ids[kept], t.states[kept] = t.ids[i], p
		kept++
	}
	removed := len(t.ids) - kept
	clear(t.states[kept:])
	t.ids, t.states = t.ids[:kept], t.states[:kept]
	if removed > kept { // most were removed: free their memory
		t.ids, t.states = slices.Clone(t.ids), slices.Clone(t.states)
	}
	return removed
}

// marked reports whether some producer's last marker is known.
func (t *producerTable) marked() bool {
	return t != nil && slices.ContainsFunc(t.states, func(p *producer) bool { return p.txn().marker != 0 })
}
