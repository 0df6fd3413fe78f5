package commit

import (
	"sync"
	"sync/atomic"
	"time"

	"chronik/protocol/batch"
)

// Origin names where a producer writes to as its client sees it: a topic and the
// number of a partition, in whatever shard that is.
type Origin struct {
	Topic     [16]byte
	Partition int32
}

// Missed remembers which batches of idempotent producers this node has refused and
// will be sent again. What was on its way behind such a batch must not be appended
// before it. The state machine sees to that once it knows the producer; of one that it
// does not know it takes any first sequence, since it may have forgotten it (KIP-360).
// All methods are goroutine-safe, and cost one load while nothing was refused.
type Missed struct {
	now   func() time.Time
	count atomic.Int32
	mu    sync.Mutex // guards the rest
	first map[missedKey]missedBatch
	until time.Time // none is expected any more from then on
}

type missedKey struct {
	at       Origin
	producer int64
}

// missedBatch is the first refused batch of a producer.
type missedBatch struct {
	sequence int32
	epoch    int16
	until    time.Time
}

const (
	// missedFor is how long a refused batch is expected again: clients give up after
	// two minutes (delivery.timeout.ms).
	missedFor = 2 * time.Minute
	// behindFor is how long what was on its way behind a refused batch may take to arrive.
	behindFor = 10 * time.Second
	// maxMissed bounds the batches that are remembered, each of which takes about 100 bytes.
	maxMissed = 1 << 16
)

// NewMissed returns a memory that goes by a clock.
func NewMissed(now func() time.Time) *Missed {
	return &Missed{now: now, first: make(map[missedKey]missedBatch)}
}

// Note takes in that a batch was refused and will come again.
func (m *Missed) Note(at Origin, b batch.Batch) {
	if len(b) < batch.HeaderSize || b.ProducerID() < 0 || b.BaseSequence() < 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, key := m.now(), missedKey{at, b.ProducerID()}
	if old, ok := m.first[key]; ok && old.epoch == b.ProducerEpoch() && old.sequence < b.BaseSequence() && now.Before(old.until) {
		return
	}
	if len(m.first) >= maxMissed {
		m.forget(now)
	}
	m.until = now.Add(missedFor)
	m.first[key] = missedBatch{sequence: b.BaseSequence(), epoch: b.ProducerEpoch(), until: m.until}
	m.count.Store(int32(len(m.first))) //nolint:gosec // at most maxMissed
}

// forget makes room for many: what is not expected any more goes, or else anything.
func (m *Missed) forget(now time.Time) {
	for key, b := range m.first {
		if !now.Before(b.until) {
			delete(m.first, key)
		}
	}
	for key := range m.first {
		if len(m.first) < maxMissed*3/4 {
			return
		}
		delete(m.first, key)
	}
}

// end forgets all once nothing is expected any more: who gave up would cost each batch a
// lock for ever. The lock is held.
func (m *Missed) end() {
	if !m.now().Before(m.until) {
		clear(m.first)
		m.count.Store(0)
	}
}

// Appended takes in that a batch was appended, so that it is not expected any more.
func (m *Missed) Appended(at Origin, b batch.Batch) {
	if m.count.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end()
	key := missedKey{at, b.ProducerID()}
	if old, ok := m.first[key]; ok && (old.epoch != b.ProducerEpoch() || old.sequence <= b.BaseSequence()) {
		delete(m.first, key)
		m.count.Store(int32(len(m.first))) //nolint:gosec // at most maxMissed
	}
}

// Before tells if an earlier batch of the same producer is expected again.
func (m *Missed) Before(at Origin, b batch.Batch) bool { return m.before(at, b, 0) }

// Behind tells if a batch was on its way behind one that was refused just now: its client did
// nothing wrong, and sends both again.
func (m *Missed) Behind(at Origin, b batch.Batch) bool { return m.before(at, b, missedFor-behindFor) }

// before tells if an earlier batch is expected for longer than left.
func (m *Missed) before(at Origin, b batch.Batch, left time.Duration) bool {
	if m == nil || m.count.Load() == 0 || b.BaseSequence() <= 0 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end()
	old, ok := m.first[missedKey{at, b.ProducerID()}]
	return ok && old.epoch == b.ProducerEpoch() && old.sequence < b.BaseSequence() && m.now().Add(left).Before(old.until)
}
