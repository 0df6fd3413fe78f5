package commit

import (
	"sync"
	"sync/atomic"
	"time"

	"chronik/protocol/batch"
)

// Origin identifies a partition as a client sees it: by topic and partition index, regardless of
// its shard.
type Origin struct {
	Topic     [16]byte
	Partition int32
}

// Missed tracks batches of idempotent producers that this node rejected and that the client will
// retry. Batches pipelined behind such a batch must not be appended before it. The state machine
// enforces this for known producers, but accepts any first sequence from an unknown one, because
// its state may have expired (KIP-360). All methods are goroutine-safe and cost one atomic load
// while no batch is tracked.
type Missed struct {
	now   func() time.Time
	count atomic.Int32
	mu    sync.Mutex // guards the rest
	first map[missedKey]missedBatch
	until time.Time // when the last tracked batch expires
}

type missedKey struct {
	at       Origin
	producer int64
}

// missedBatch is the first rejected batch of a producer.
type missedBatch struct {
	sequence int32
	epoch    int16
	until    time.Time
}

const (
	// missedFor is how long the retry of a rejected batch is expected. Clients stop retrying after
	// two minutes (delivery.timeout.ms).
	missedFor = 2 * time.Minute
	// behindFor is how long batches pipelined behind a rejected batch may take to arrive.
	behindFor = 10 * time.Second
	// maxMissed bounds the batches that are remembered, each of which takes about 100 bytes.
	maxMissed = 1 << 16
)

// NewMissed returns an empty tracker that uses the given clock.
func NewMissed(now func() time.Time) *Missed {
	return &Missed{now: now, first: make(map[missedKey]missedBatch)}
}

// Note records that a batch was rejected and will be retried.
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

// forget evicts expired batches, then arbitrary ones, until the map is less than 3/4 full.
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

// end clears the map once all batches have expired. Otherwise a client that never retried would
// make every later batch take the lock. The caller holds mu.
func (m *Missed) end() {
	if !m.now().Before(m.until) {
		clear(m.first)
		m.count.Store(0)
	}
}

// Appended records that a batch was appended, so its retry is no longer expected.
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

// Before reports whether the retry of an earlier batch of the same producer is expected.
func (m *Missed) Before(at Origin, b batch.Batch) bool { return m.before(at, b, 0) }

// Behind reports whether a batch was pipelined behind one that was just rejected. Its client is not
// at fault and will retry both.
func (m *Missed) Behind(at Origin, b batch.Batch) bool { return m.before(at, b, missedFor-behindFor) }

// before reports whether an earlier batch is expected and expires more than left from now.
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
