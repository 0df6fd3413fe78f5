package history

import "sync"

// Resurrected is a record that a tombstone or DeleteRecords had removed and that is readable again.
const Resurrected Kind = "resurrected"

// Keyed is the history of partitions whose records are overwritten, deleted, trimmed and written
// in transactions. It is the model that replicas and backups are compared with. All methods are
// goroutine-safe.
type Keyed struct {
	mu     sync.Mutex
	clock  int64 // orders outcomes and backups
	logs   map[Partition]*keyedLog
	writes []*write // by Seq - 1
	counts KeyedCounts
}

// KeyedCounts shows how much a run has exercised.
type KeyedCounts struct {
	Writes int `json:"writes"`
	// Compacted counts committed records that a replica no longer had; Expired counts the
	// tombstones among them that were the last record of their key.
	Compacted int `json:"compacted"`
	Expired   int `json:"expired_tombstones"`
	Trims     int `json:"trims"`
	Reads     int `json:"replica_reads"`
	Backups   int `json:"backups"`
}

// KeyedTopic is the part of a topic's configuration that the model depends on.
type KeyedTopic struct {
	Compacted     bool
	LogAppendTime bool
}

// Record is a keyed record as it was sent or read.
type Record struct {
	ID        Value
	Offset    int64
	Key       string
	Tombstone bool
	Timestamp int64 // in ms; -1 for none
}

type keyedLog struct {
	KeyedTopic
	writes []*write // in the order sent
	// The log start is at least trimAcked and at most trimTried.
	trimAcked, trimTried int64
}

// unknownOffset is the offset of a write that was neither acknowledged nor read.
const unknownOffset = -1

type write struct {
	Record
	partition Partition
	unit      *Unit
	trimmed   int64 // the acknowledged log start when the write was sent
	stamped   bool  // Timestamp is what readers must get
	compacted bool  // a replica no longer had it
}

// Unit is a set of writes with one outcome: a transaction, or one non-transactional record.
type Unit struct {
	k       *Keyed
	outcome Outcome
	// requested and committed are the times at which the outcome became InDoubt and Committed.
	requested, committed int64
}

// keyedProducer is the producer in the IDs of keyed records, which are numbered together.
const keyedProducer = 1

// NewKeyed returns an empty history of the given partitions.
func NewKeyed(partitions map[Partition]KeyedTopic) *Keyed {
	k := &Keyed{logs: make(map[Partition]*keyedLog)}
	for p, t := range partitions {
		k.logs[p] = &keyedLog{KeyedTopic: t}
	}
	return k
}

// Now returns a logical time after all events so far and before all later ones.
func (k *Keyed) Now() int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.tick()
}

func (k *Keyed) tick() int64 {
	k.clock++
	return k.clock
}

// Begin starts a unit. It counts as aborted until [Unit.Ended] says otherwise.
func (k *Keyed) Begin() *Unit { return &Unit{k: k} }

// Sent records that r is about to be sent and returns its ID. The ID and Offset of r are ignored.
func (u *Unit) Sent(p Partition, r Record) Value {
	k := u.k
	k.mu.Lock()
	defer k.mu.Unlock()
	log := k.logs[p]
	r.ID, r.Offset = Value{Producer: keyedProducer, Seq: int64(len(k.writes)) + 1}, unknownOffset
	w := &write{Record: r, partition: p, unit: u, trimmed: log.trimAcked, stamped: !log.LogAppendTime}
	k.writes, log.writes = append(k.writes, w), append(log.writes, w)
	return r.ID
}

// Ended records the outcome. It must be InDoubt before the commit or the non-transactional record
// is sent.
func (u *Unit) Ended(o Outcome) {
	u.k.mu.Lock()
	defer u.k.mu.Unlock()
	u.end(o)
}

func (u *Unit) end(o Outcome) {
	if o <= u.outcome {
		return
	}
	now := u.k.tick()
	if u.outcome == Aborted {
		u.requested = now
	}
	if u.outcome = o; o == Committed {
		u.committed = now
	}
}

// Acked records the offset at which a record was acknowledged.
func (k *Keyed) Acked(id Value, offset int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.writes[id.Seq-1].Offset = offset
}

// Trim records that DeleteRecords is about to be sent. The caller calls acked if it succeeds.
func (k *Keyed) Trim(p Partition, offset int64) (acked func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	log := k.logs[p]
	log.trimTried = max(log.trimTried, offset)
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		log.trimAcked = max(log.trimAcked, offset)
		k.counts.Trims++
	}
}

// End returns the offset after the last committed record, which every replica must reach.
func (k *Keyed) End(p Partition) (end int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range k.logs[p].writes {
		if w.unit.outcome == Committed {
			end = max(end, w.Offset+1)
		}
	}
	return end
}

// Counts returns the counts so far.
func (k *Keyed) Counts() KeyedCounts {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.counts
	c.Writes = len(k.writes)
	return c
}
