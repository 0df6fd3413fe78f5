package shardfsm

import (
	"maps"
	"math"
	"slices"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// refBatch is one batch in the reference's log: it keeps whole logs and finds
// everything by reading them.
type refBatch struct {
	base, end  int64
	epoch      int32
	pid        int64
	pepoch     int16
	seq        int32
	txn        bool
	marker     bool
	commit     bool
	coordEpoch int32
	ordinal    uint64
	restarts   bool // the ordinals before this marker do not count
	ms         int64
	stable     int64 // last stable offset right after a marker
	dated      bool  // the marker was written from level 2 on
}

type refPartition struct {
	epochBase       int32
	sealed          bool
	sealedFor       uint64
	importing       bool
	logStart, first int64
	log             []refBatch
	forgotten       map[int64]int // producers expired: their batches up to this index do not count
	rowsFrom        int64         // aborted transactions that end below it are not listed
}

type reference struct {
	pos   Position
	level uint32
	ms    int64
	parts map[uint64]*refPartition
	tombs map[uint64]int32
	// states are sealed partitions as they were when their state was taken.
	states map[string]*refPartition
}

func newReference() *reference {
	return &reference{level: FirstLevel, parts: map[uint64]*refPartition{}, tombs: map[uint64]int32{}, states: map[string]*refPartition{}}
}

func (p *refPartition) next() int64 {
	if len(p.log) == 0 {
		return p.first
	}
	return p.log[len(p.log)-1].end
}

// of returns the batches that still count for a producer, oldest first.
func (p *refPartition) of(pid int64) (batches []refBatch) {
	for i, b := range p.log {
		if b.pid == pid && i >= p.forgotten[pid] {
			batches = append(batches, b)
		}
	}
	return batches
}

func (p *refPartition) openTxn(pid int64) int64 {
	first := int64(-1)
	for _, b := range p.of(pid) {
		switch {
		case b.marker:
			first = -1
		case b.txn && first < 0:
			first = b.base
		}
	}
	return first
}

func (p *refPartition) pids() []int64 {
	set := map[int64]bool{}
	for _, b := range p.log {
		if b.pid >= 0 && len(p.of(b.pid)) > 0 {
			set[b.pid] = true
		}
	}
	return slices.Sorted(maps.Keys(set))
}

func (p *refPartition) lastStable() int64 {
	stable := p.next()
	for _, pid := range p.pids() {
		if first := p.openTxn(pid); first >= 0 {
			stable = min(stable, max(first, p.logStart))
		}
	}
	return stable
}

// epochs returns where each epoch begins, from the records that are left.
func (p *refPartition) epochs() (rows []EpochStart) {
	for _, b := range p.log {
		if len(rows) == 0 || rows[len(rows)-1].Epoch != b.epoch {
			rows = append(rows, EpochStart{b.epoch, b.base})
		}
	}
	for len(rows) > 1 && rows[1].Start <= p.logStart {
		rows = rows[1:]
	}
	if len(rows) > 0 {
		rows[0].Start = max(rows[0].Start, p.logStart)
	}
	return rows
}

// aborted reads the aborted transactions off the log.
func (p *refPartition) aborted() (rows []AbortedTxn) {
	open := map[int64]int64{}
	for _, b := range p.log {
		first, isOpen := open[b.pid]
		switch {
		case b.marker && isOpen:
			delete(open, b.pid)
			if !b.commit && b.base >= p.logStart {
				rows = append(rows, AbortedTxn{ProducerID: b.pid, FirstOffset: first, LastOffset: b.base, LastStable: b.stable})
			}
		case b.txn && !b.marker && !isOpen:
			open[b.pid] = b.base
		}
	}
	return rows
}

func refIncrement(seq int32, n int64) int32 {
	return int32((int64(seq) + n) % (math.MaxInt32 + 1))
}

// append is R4 read naively: returns the code and the base offset.
func (r *reference) append(id uint64, a entry.Append) (Code, int64) {
	b := batch.Batch(a.Batch)
	p, code := r.writable(id)
	if code != CodeOK {
		return code, -1
	}
	n := int64(b.NumRecords())
	if b.ProducerID() >= 0 {
		all := p.of(b.ProducerID())
		if r.level >= 2 && len(all) > 0 && b.IsTransactional() && b.ProducerEpoch() > all[len(all)-1].pepoch && p.openTxn(b.ProducerID()) >= 0 {
			return CodeTransactionEnding, -1
		}
		if code, base := p.judge(b, n); code != CodeOK {
			return code, base
		}
		if a.Flags&entry.FlagGuard != 0 && b.IsTransactional() && p.openTxn(b.ProducerID()) < 0 && a.Guard != r.lastMarker(all) {
			return CodeVerificationStale, -1
		}
	}
	p.log = append(p.log, refBatch{
		base: p.next(), end: p.next() + n, epoch: p.epochBase + int32(r.pos.Term), pid: b.ProducerID(),
		pepoch: b.ProducerEpoch(), seq: b.BaseSequence(), txn: b.IsTransactional(), ms: r.ms,
	})
	return CodeOK, p.next() - n
}

// lastMarker is what a verification names: the end of the producer's last marker, or its
// highest ordinal at level 1.
func (r *reference) lastMarker(all []refBatch) (guard uint64) {
	for _, b := range all {
		switch {
		case b.marker && r.level >= 2 && b.dated:
			guard = uint64(b.end)
		case b.marker && r.level < 2:
			guard = max(guard, b.ordinal)
		}
	}
	return guard
}

func (p *refPartition) judge(b batch.Batch, n int64) (Code, int64) {
	all := p.of(b.ProducerID())
	if len(all) == 0 {
		return CodeOK, 0
	}
	epoch := all[len(all)-1].pepoch
	if b.ProducerEpoch() < epoch {
		return CodeInvalidProducerEpoch, -1
	}
	var data []refBatch // of this epoch
	for _, e := range all {
		if e.pepoch == b.ProducerEpoch() && !e.marker {
			data = append(data, e)
		}
	}
	for _, e := range data[max(0, len(data)-5):] {
		if e.seq == b.BaseSequence() && e.end-e.base == n {
			return CodeDuplicate, e.base
		}
	}
	want := int32(0)
	if len(data) > 0 {
		last := data[len(data)-1]
		want = refIncrement(last.seq, last.end-last.base)
	}
	if b.BaseSequence() != want {
		return CodeOutOfOrderSequence, -1
	}
	if p.openTxn(b.ProducerID()) >= 0 && !b.IsTransactional() {
		return CodeInvalidTxnState, -1
	}
	return CodeOK, 0
}

func (r *reference) marker(mk entry.Marker) (Code, int64) {
	p, code := r.writable(mk.Partition)
	if code != CodeOK {
		return code, -1
	}
	all := p.of(mk.ProducerID)
	epoch, coordinator, ordinal := int16(-1), int32(-1), uint64(0)
	for _, b := range all {
		epoch = b.pepoch
		if b.restarts {
			ordinal = 0
		}
		if b.marker {
			coordinator, ordinal = b.coordEpoch, max(ordinal, b.ordinal)
		}
	}
	restarts := r.level >= 3 && mk.Ordinal > 0 && mk.CoordinatorEpoch > coordinator
	switch {
	case mk.Ordinal > 0 && mk.Ordinal <= ordinal && !restarts:
		return CodeDuplicate, -1
	case mk.ProducerEpoch < epoch:
		return CodeInvalidProducerEpoch, -1
	case mk.CoordinatorEpoch < coordinator:
		return CodeCoordinatorFenced, -1
	}
	base := p.next()
	p.log = append(p.log, refBatch{
		base: base, end: base + 1, epoch: p.epochBase + int32(r.pos.Term), pid: mk.ProducerID, pepoch: mk.ProducerEpoch, seq: -1,
		txn: true, marker: true, commit: mk.Commit, coordEpoch: mk.CoordinatorEpoch, ordinal: mk.Ordinal, restarts: restarts, ms: r.ms,
	})
	p.log[len(p.log)-1].stable, p.log[len(p.log)-1].dated = p.lastStable(), r.level >= 2
	return CodeOK, base
}

func (r *reference) find(id uint64) (*refPartition, Code) {
	if p := r.parts[id]; p != nil {
		return p, CodeOK
	}
	if _, closed := r.tombs[id]; closed {
		return nil, CodeClosed
	}
	return nil, CodeUnknownPartition
}

func (r *reference) writable(id uint64) (*refPartition, Code) {
	p, code := r.find(id)
	switch {
	case p != nil && p.sealed:
		return nil, CodeSealed
	case p != nil && p.importing:
		return nil, CodeImporting
	}
	return p, code
}

func (r *reference) open(o entry.Open) Code {
	if p := r.parts[o.Partition]; p != nil {
		switch {
		case o.EpochBase < p.epochBase:
			return CodeStaleEpochBase
		case p.importing && len(o.State) == 0:
			return CodeImporting
		case p.importing:
			return r.arrive(p, o)
		}
		p.epochBase = o.EpochBase
		return CodeOK
	}
	if closed, ok := r.tombs[o.Partition]; ok && closed >= o.EpochBase {
		return CodeClosed
	}
	if len(o.State) > 0 {
		return CodeInvalidState
	}
	delete(r.tombs, o.Partition)
	r.parts[o.Partition] = &refPartition{
		epochBase: o.EpochBase, logStart: o.StartOffset, first: o.StartOffset, forgotten: map[int64]int{},
	}
	return CodeOK
}

func (r *reference) close(c entry.Close) Code {
	if p := r.parts[c.Partition]; p != nil && p.epochBase > c.EpochBase {
		return CodeStaleEpochBase
	}
	delete(r.parts, c.Partition)
	r.tombs[c.Partition] = max(r.tombs[c.Partition], c.EpochBase)
	return CodeOK
}

func (r *reference) seal(s entry.Seal, sealed bool) Code {
	p, code := r.find(s.Partition)
	switch {
	case p == nil:
		return code
	case p.importing:
		return CodeImporting
	case p.epochBase != s.EpochBase:
		return CodeStaleEpochBase
	case p.sealed && sealed && s.For < p.sealedFor, p.sealed && !sealed && s.For != p.sealedFor:
		return CodeSealed
	}
	p.sealed, p.sealedFor = sealed, s.For
	return CodeOK
}

func (r *reference) prepare(o entry.Prepare) Code {
	if p := r.parts[o.Partition]; p != nil {
		switch {
		case !p.importing:
			return CodeNotImporting
		case o.EpochBase < p.epochBase:
			return CodeStaleEpochBase
		}
		p.epochBase = o.EpochBase
		return CodeOK
	}
	if closed, ok := r.tombs[o.Partition]; ok && closed >= o.EpochBase {
		return CodeClosed
	}
	delete(r.tombs, o.Partition)
	r.parts[o.Partition] = &refPartition{
		epochBase: o.EpochBase, logStart: o.StartOffset, first: o.StartOffset, forgotten: map[int64]int{}, importing: true,
	}
	return CodeOK
}

// imports takes a batch over: nothing of its producer counts before the open.
func (r *reference) imports(im entry.Import) (Code, int64) {
	p, code := r.find(im.Partition)
	b := batch.Batch(im.Batch)
	switch {
	case p == nil:
		return code, -1
	case !p.importing:
		return CodeNotImporting, -1
	case b.NextOffset() <= p.next():
		return CodeDuplicate, b.BaseOffset()
	case b.BaseOffset() != p.next():
		return CodeOffsetOutOfRange, -1
	case len(p.log) > 0 && p.log[len(p.log)-1].epoch > b.LeaderEpoch():
		return CodeInvalidBatch, -1
	}
	p.log = append(p.log, refBatch{base: b.BaseOffset(), end: b.NextOffset(), epoch: b.LeaderEpoch(), pid: -1})
	return CodeOK, b.BaseOffset()
}

// arrive gives a partition the history of the one that was sealed when the state
// was taken, which the model keeps by the state's bytes.
func (r *reference) arrive(p *refPartition, o entry.Open) Code {
	was := r.states[string(o.State)]
	start := max(was.logStart, o.StartOffset)
	switch {
	case was.sealedFor != o.Partition, was.logStart < p.logStart, o.StartOffset > was.next():
		return CodeInvalidState
	case was.next() != p.next():
		return CodeOffsetOutOfRange
	case len(was.log) > 0 && was.log[len(was.log)-1].epoch > o.EpochBase+int32(r.pos.Term):
		return CodeStaleEpochBase
	}
	moved := was.clone()
	moved.epochBase, moved.sealed, moved.sealedFor, moved.logStart = o.EpochBase, false, 0, start
	r.parts[o.Partition] = moved
	return CodeOK
}

func (p *refPartition) clone() *refPartition {
	c := *p
	c.log, c.forgotten = slices.Clone(p.log), maps.Clone(p.forgotten)
	return &c
}

func (r *reference) advance(a entry.AdvanceLogStart) Code {
	p, code := r.writable(a.Partition)
	if code != CodeOK {
		return code
	}
	if a.Offset > p.next() {
		return CodeOffsetOutOfRange
	}
	p.logStart = max(p.logStart, a.Offset)
	return CodeOK
}

func (r *reference) forget(f entry.ForgetAborted) (Code, int64) {
	p, code := r.writable(f.Partition)
	if code != CodeOK {
		return code, -1
	}
	if r.level < TxnLevel {
		return CodeStaleLevel, -1
	}
	from := int64(-1)
	for _, row := range p.aborted() {
		if row.LastOffset >= p.rowsFrom && row.LastOffset < f.Below {
			p.rowsFrom = row.LastOffset + 1
			from = p.rowsFrom
		}
	}
	return CodeOK, from
}

func (r *reference) expire(e entry.ExpireProducers) Code {
	p, code := r.writable(e.Partition)
	if code != CodeOK {
		return code
	}
	for _, pid := range p.pids() {
		all := p.of(pid)
		if all[len(all)-1].ms < e.BeforeMs && p.openTxn(pid) < 0 {
			p.forgotten[pid] = len(p.log)
		}
	}
	return CodeOK
}
