package bench

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// missingMax bounds the missing numbers that a verifier remembers per lane. Beyond it a problem may
// be misclassified, but is still detected.
const missingMax = 1 << 16

// ledger records the acknowledgements of a run. A lane is a pair of client and partition, and its
// records are numbered consecutively from 0. A few words per lane therefore describe any number of
// records.
type ledger struct {
	run        uint32
	clients    int
	partitions int
	// offsets is set if acknowledgements carry offsets, which they do not with acks=0.
	offsets bool
	// retries is set if the producers are not idempotent, so that their own retries may duplicate
	// and reorder records.
	retries bool
	lanes   []ackedLane
}

// orMaybeRetries is appended to errors that may not be the broker's fault.
const orMaybeRetries = "; the producers are not idempotent, so their retries may be the cause"

// ackedLane is owned by the goroutine that delivers the partition's outcomes, except for sent,
// which the client's sender owns.
type ackedLane struct {
	sent   uint64
	acked  uint64
	failed uint64
	last   int64  // offset; -1: none
	fold   uint64 // of the offsets, in order
}

func newLedger(run uint32, clients, partitions int, offsets bool) *ledger {
	l := &ledger{run: run, clients: clients, partitions: partitions, offsets: offsets, lanes: make([]ackedLane, clients*partitions)}
	for i := range l.lanes {
		l.lanes[i].last = -1
	}
	return l
}

func (l *ledger) lane(client int, partition int32) *ackedLane {
	return &l.lanes[client*l.partitions+int(partition)]
}

// ack records the acknowledgement of consecutive records. It fails unless their offsets are higher
// than the lane's previous one.
func (l *ledger) ack(client int, partition int32, offset int64, records int) error {
	lane := l.lane(client, partition)
	lane.acked += uint64(records)
	if !l.offsets {
		return nil
	}
	if offset <= lane.last {
		err := fmt.Errorf("partition %d: acknowledged at offset %d after offset %d", partition, offset, lane.last)
		if l.retries {
			err = fmt.Errorf("%w%s", err, orMaybeRetries)
		}
		return err
	}
	lane.last = offset + int64(records) - 1
	for ; offset <= lane.last; offset++ {
		lane.fold = foldOffset(lane.fold, offset)
	}
	return nil
}

// acked returns the number of acknowledged records. No producer may run.
func (l *ledger) acked() int64 {
	n := uint64(0)
	for i := range l.lanes {
		n += l.lanes[i].acked
	}
	return int64(n)
}

// foldOffset adds an offset to a hash over a sequence of them (FNV-1a by words).
func foldOffset(fold uint64, offset int64) uint64 {
	return (fold ^ uint64(offset)) * 1099511628211
}

// problems counts what is wrong with the records that were read.
type problems struct {
	lost, duplicated, reordered, corrupt, foreign int64
	first                                         error
}

func (p *problems) note(counter *int64, format string, a ...any) {
	*counter++
	if p.first == nil {
		p.first = fmt.Errorf(format, a...)
	}
}

func (p *problems) add(o problems) {
	p.lost += o.lost
	p.duplicated += o.duplicated
	p.reordered += o.reordered
	p.corrupt += o.corrupt
	p.foreign += o.foreign
	if p.first == nil {
		p.first = o.first
	}
}

// err summarizes the problems, or returns nil if there are none.
func (p *problems) err() error {
	var all []string
	for _, c := range []struct {
		n    int64
		what string
	}{
		{p.lost, "lost"},
		{p.duplicated, "duplicated"},
		{p.reordered, "out of order"},
		{p.corrupt, "corrupt"},
		{p.foreign, "foreign"},
	} {
		if c.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", c.n, c.what))
		}
	}
	if len(all) == 0 {
		if p.first != nil {
			return fmt.Errorf("read-back: %w", p.first)
		}
		return nil
	}
	return fmt.Errorf("read-back verification failed: %s; first error: %w", strings.Join(all, ", "), p.first)
}

// verifier checks the records read by one reader, or by several that share the partitions.
type verifier struct {
	ledger *ledger
	// alone is set if only this run writes to the topic. A record that appears to be foreign is
	// then a corrupt one of ours.
	alone bool
	parts []readPartition
}

// readPartition is what was read of one partition.
type readPartition struct {
	mu       sync.Mutex // a partition has one reader; the lock is for reached
	next     int64      // lowest offset that may come next
	records  int64      // ours
	lanes    []readLane
	problems problems
}

type readLane struct {
	next    uint64
	fold    uint64
	missing map[uint64]struct{} // numbers below next that were not read
}

// newVerifier returns a verifier for readers that begin at the offsets of start,
// or at 0.
func newVerifier(l *ledger, alone bool, start map[int32]int64) *verifier {
	v := &verifier{ledger: l, alone: alone, parts: make([]readPartition, l.partitions)}
	for i := range v.parts {
		v.parts[i].next = start[int32(i)]
		v.parts[i].lanes = make([]readLane, l.clients)
	}
	return v
}

// read checks the next record of a partition. ours is false for a corrupt or foreign record, and
// due is then invalid.
func (v *verifier) read(partition int32, offset int64, key, value []byte) (due time.Duration, ours bool) {
	p := &v.parts[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if offset < p.next {
		p.problems.note(&p.problems.reordered, "partition %d: offset %d was read after offset %d", partition, offset, p.next-1)
	}
	p.next = max(p.next, offset+1)
	h, intact := openRecord(key, value)
	switch {
	case !intact && (v.alone || h.run == v.ledger.run):
		p.problems.note(&p.problems.corrupt, "partition %d, offset %d: the content is not what was sent", partition, offset)
		return 0, false
	case h.run != v.ledger.run || int(h.client) >= v.ledger.clients:
		if v.alone {
			p.problems.note(&p.problems.foreign, "partition %d, offset %d: a record of another run", partition, offset)
		}
		return 0, false
	}
	p.records++
	lane := &p.lanes[h.client]
	lane.fold = foldOffset(lane.fold, offset)
	if h.number == lane.next {
		lane.next++
		return h.due, true
	}
	v.outOfPlace(p, lane, partition, offset, h)
	return h.due, true
}

// outOfPlace handles a number that is not the next one.
func (v *verifier) outOfPlace(p *readPartition, lane *readLane, partition int32, offset int64, h header) {
	if h.number > lane.next {
		if lane.missing == nil {
			lane.missing = make(map[uint64]struct{})
		}
		for n := lane.next; n < h.number && len(lane.missing) < missingMax; n++ {
			lane.missing[n] = struct{}{}
		}
		lane.next = h.number + 1
		return
	}
	if _, gap := lane.missing[h.number]; gap {
		delete(lane.missing, h.number)
		p.problems.note(&p.problems.reordered, "partition %d, offset %d: record %d of client %d comes after record %d", partition, offset, h.number, h.client, lane.next-1)
		return
	}
	p.problems.note(&p.problems.duplicated, "partition %d, offset %d: record %d of client %d was read before", partition, offset, h.number, h.client)
}

// finish compares what was read with what was acknowledged. No producer and no
// reader may run.
func (v *verifier) finish() error {
	var all problems
	for i := range v.parts {
		p := &v.parts[i]
		all.add(p.problems)
		for client := range p.lanes {
			all.add(v.finishLane(client, int32(i), &p.lanes[client]))
		}
	}
	err := all.err()
	if v.ledger.retries && all.duplicated+all.reordered > 0 {
		err = fmt.Errorf("%w%s", err, orMaybeRetries)
	}
	return err
}

// finishLane returns the problems of a lane that only the ledger reveals.
func (v *verifier) finishLane(client int, partition int32, lane *readLane) problems {
	var found problems
	acked := v.ledger.lane(client, partition)
	lost := int64(len(lane.missing))
	first := acked.acked
	for n := range lane.missing {
		first = min(first, n)
	}
	if acked.acked > lane.next {
		lost += int64(acked.acked - lane.next)
		first = min(first, lane.next)
	}
	if lost > 0 {
		found.note(&found.lost, "partition %d: record %d of client %d was acknowledged but is missing", partition, first, client)
		found.lost = lost
		return found
	}
	if v.ledger.offsets && acked.failed == 0 && acked.acked == lane.next && acked.fold != lane.fold && v.parts[partition].problems.first == nil {
		found.first = fmt.Errorf("partition %d: records of client %d are not at the offsets that were acknowledged", partition, client)
	}
	return found
}

// reached reports whether every partition has been read to its end.
func (v *verifier) reached(ends map[int32]int64) bool {
	for i := range v.parts {
		p := &v.parts[i]
		p.mu.Lock()
		there := p.next >= ends[int32(i)]
		p.mu.Unlock()
		if !there {
			return false
		}
	}
	return true
}
